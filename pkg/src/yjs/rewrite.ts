/** Takes refused content out of an update, and frees the rest from its ties to that content. */
import * as Y from "yjs";
import type { Footprint } from "../documents/row-store.js";
import { decodeRanges, encodeRanges, type Range, rangesOf } from "./footprint.js";
import { merge } from "./updates.js";

type Struct = Y.Item | Y.GC;
type Position = Pick<Y.Item, "origin" | "rightOrigin" | "parent" | "parentSub">;

/**
 * Divides an update by a footprint. Insertions that `accepted` has stay in `rest`.
 * A client's clocks have no holes, so `part` also gets the later insertions of each client in the footprint.
 */
export function divide(
  update: Uint8Array,
  footprint: Footprint,
  accepted: Y.Doc,
): { part: Uint8Array; rest: Uint8Array } {
  const cuts = new Map<number, number>();
  for (const [client, from, to] of decodeRanges(footprint.inserted)) {
    const known = Y.getState(accepted.store, client);
    if (to > known) cuts.set(client, Math.min(Math.max(from, known), cuts.get(client) ?? Infinity));
  }
  const part: Uint8Array[] = [];
  const rest: Uint8Array[] = [];
  const { structs, ds } = Y.decodeUpdate(update);
  for (const struct of withoutSkips(structs)) {
    const kept = (cuts.get(struct.id.client) ?? Infinity) - struct.id.clock;
    if (kept < struct.length) part.push(encodeStruct(struct, Math.max(0, kept)));
    if (kept > 0) rest.push(encodeStruct(truncate(struct, kept)));
  }
  const cutOff = [...cuts].map(([client, from]): Range => [client, from, Infinity]);
  const deletions = subtract(rangesOf(ds), [...decodeRanges(footprint.deleted), ...cutOff]);
  return {
    part: merge([...part, encodeRanges(subtract(rangesOf(ds), deletions))]),
    rest: merge([...rest, encodeRanges(deletions)]),
  };
}

/** The insertions of an update that a document lacks. */
export class MissingContent {
  readonly #structs = new Map<number, Struct[]>();
  #count = 0;

  constructor(update: Uint8Array, accepted: Y.Doc) {
    for (const struct of Y.decodeUpdate(Y.diffUpdate(update, Y.encodeStateVector(accepted))).structs) {
      if (!this.#structs.has(struct.id.client)) this.#structs.set(struct.id.client, []);
      this.#structs.get(struct.id.client)?.push(struct as Struct);
      this.#count += 1;
    }
  }

  /**
   * Yjs holds an insertion back until its neighbours arrive. This gives it the nearest neighbours that are not missing.
   * An insertion inside a missing shared type has no other place, and would hold back all later edits of its client.
   * It ends as one inside a deleted type does.
   */
  detach(update: Uint8Array): Uint8Array {
    const { structs, ds } = Y.decodeUpdate(update);
    const missing = withoutSkips([...this.#structs.values()].flat());
    const ranges = missing.map(({ id, length }): Range => [id.client, id.clock, id.clock + length]);
    const deletions = subtract(rangesOf(ds), ranges);
    const isTied = (struct: Struct): struct is Y.Item => struct instanceof Y.Item && this.#isTied(struct);
    if (!withoutSkips(structs).some(isTied) && subtract(rangesOf(ds), deletions).length === 0) return update;
    const insertions = withoutSkips(structs).map((struct) =>
      encodeStruct(isTied(struct) ? this.#freed(struct) : struct),
    );
    return merge([...insertions, encodeRanges(deletions)]);
  }

  #isTied({ origin, rightOrigin, parent }: Position): boolean {
    return [origin, rightOrigin, parent].some((id) => this.#find(id));
  }

  #freed(item: Y.Item): Struct {
    let position = positionOf(item);
    // Crafted items can name each other in a circle.
    for (let steps = 2 * this.#count; this.#isTied(position); steps--) {
      const side = this.#find(position.origin) ? "origin" : "rightOrigin";
      const neighbour = this.#find(position[side]);
      if (!(neighbour instanceof Y.Item) || steps === 0) return new Y.GC(item.id, item.length);
      position[side] = neighbour[side];
      // Only an item without neighbours names its parent.
      if (!position.origin && !position.rightOrigin) position = positionOf(neighbour);
    }
    return Object.assign(item, position);
  }

  #find(id: unknown): Struct | undefined {
    if (!(id instanceof Y.ID)) return undefined;
    const structs = this.#structs.get(id.client) ?? [];
    const first = structs[0];
    const last = structs.at(-1);
    if (!first || !last || id.clock < first.id.clock || id.clock >= last.id.clock + last.length) return undefined;
    const struct = structs[Y.findIndexSS(structs, id.clock)];
    return struct instanceof Y.Skip ? undefined : struct;
  }
}

function positionOf({ origin, rightOrigin, parent, parentSub }: Y.Item): Position {
  return { origin, rightOrigin, parent, parentSub };
}

function withoutSkips(structs: Y.AbstractStruct[]): Struct[] {
  return structs.filter((struct): struct is Struct => !(struct instanceof Y.Skip));
}

function truncate(struct: Struct, length: number): Struct {
  if (length >= struct.length) return struct;
  if (struct instanceof Y.Item) struct.content.splice(length);
  struct.length = length;
  return struct;
}

/** An update that has one struct from `offset` on, under the id `id`. */
export function encodeStruct(
  struct: Struct,
  offset = 0,
  id: Y.ID = Y.createID(struct.id.client, struct.id.clock + offset),
): Uint8Array {
  const encoder = new Y.UpdateEncoderV1();
  for (const number of [1, 1, id.client, id.clock]) encoder.writeLen(number);
  struct.write(encoder, offset);
  encoder.writeLen(0);
  return encoder.toUint8Array();
}

/** The clocks of `ranges` that are not in `removed`. */
function subtract(ranges: Range[], removed: Range[]): Range[] {
  const edgesOf = (list: Range[], side: "kept" | "removed") =>
    list.flatMap(([client, from, to]) => [
      { client, clock: from, side, step: 1 },
      { client, clock: to, side, step: -1 },
    ]);
  const edges = [...edgesOf(ranges, "kept"), ...edgesOf(removed, "removed")];
  edges.sort((one, other) => one.client - other.client || one.clock - other.clock);
  const open = { kept: 0, removed: 0 };
  return edges.flatMap(({ client, clock, side, step }, index): Range[] => {
    open[side] += step;
    const end = edges[index + 1]?.clock ?? clock;
    return open.kept > 0 && open.removed === 0 && clock < end ? [[client, clock, end]] : [];
  });
}
