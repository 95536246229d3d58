/**
 * Two writers under one Yjs id. Yjs keeps whichever content arrives first, and silently ignores the other.
 * These functions find such a conflict, and move the later content to an unused id.
 */
import * as Y from "yjs";
import { encodeRanges, type Range } from "./footprint.js";
import { encodeStruct } from "./rewrite.js";
import { merge } from "./updates.js";

/**
 * The first id at which `update` has other content than `doc`. `isForeign` decides for content that `doc` has deleted.
 * The result is the same before and after Yjs has collected that content.
 * With `isLost`, another device may have sent an item again without a neighbour that it refused. That is no conflict.
 */
export function findConflict(
  doc: Y.Doc,
  update: Uint8Array,
  isForeign?: (id: Y.ID) => boolean,
  isLost = false,
): Y.ID | null {
  for (const item of Y.decodeUpdate(update).structs) {
    if (!(item instanceof Y.Item)) continue;
    const { client } = item.id;
    const end = Math.min(item.id.clock + item.length, Y.getState(doc.store, client));
    for (let { clock } = item.id; clock < end; ) {
      const id = Y.createID(client, clock);
      const known: Y.Item | Y.GC = Y.getItem(doc.store, id);
      const count = Math.min(end, known.id.clock + known.length) - clock;
      const hasPosition = known instanceof Y.Item && !(known.parent as Y.AbstractType<unknown>)._item?.deleted;
      if (hasPosition && !(isLost && lacksNeighbour(doc, item)) && !isSamePosition(doc, item, known, clock)) return id;
      if (hasContent(item)) {
        const same = hasContent(known) ? sameLength(item, known, clock, count) : isForeign?.(id) ? 0 : count;
        if (same < count) return Y.createID(client, clock + same);
      }
      clock += count;
    }
  }
  return null;
}

function lacksNeighbour({ store }: Y.Doc, { origin, rightOrigin }: Y.Item): boolean {
  return [origin, rightOrigin].some((id) => id && id.clock >= Y.getState(store, id.client));
}

function hasContent(struct: Y.Item | Y.GC): struct is Y.Item {
  return struct instanceof Y.Item && !struct.deleted && !(struct.content instanceof Y.ContentDeleted);
}

/** `item` is decoded. It names its parent only if it has no neighbours. */
function isSamePosition(doc: Y.Doc, item: Y.Item, known: Y.Item, clock: number): boolean {
  const originOf = ({ id, origin }: Y.Item): Y.ID | null =>
    clock > id.clock ? Y.createID(id.client, clock - 1) : origin;
  if (!Y.compareIDs(originOf(item), originOf(known)) || !Y.compareIDs(item.rightOrigin, known.rightOrigin))
    return false;
  const [parent, type] = [item.parent as Y.ID | string | null, known.parent as Y.AbstractType<unknown>];
  if (parent === null) return true;
  const isSame =
    typeof parent === "string" ? doc.share.get(parent) === type : Y.compareIDs(parent, type._item?.id ?? null);
  return isSame && item.parentSub === known.parentSub;
}

/** How many of `count` elements from `clock` on are equal. */
function sameLength(one: Y.Item, other: Y.Item, clock: number, count: number): number {
  const elementOf = ({ id, content }: Y.Item, index: number): string => {
    const at = clock + index - id.clock;
    if (content instanceof Y.ContentString) return content.str[at] as string;
    const encoder = new Y.UpdateEncoderV1();
    (content instanceof Y.ContentAny ? new Y.ContentAny([content.arr[at]]) : content).write(encoder, 0);
    return `${content.getRef()} ${encoder.toUint8Array()}`;
  };
  for (let index = 0; index < count; index++) {
    const [first, second] = [elementOf(one, index), elementOf(other, index)];
    // Yjs replaces both halves of a surrogate pair that it splits.
    if (first !== second && !/^(\ufffd[\ud800-\udfff]|[\ud800-\udfff]\ufffd)$/.test(first + second))
      return index > 0 && /[\udc00-\udfff]/.test(first) ? index - 1 : index;
  }
  return count;
}

/** Gives the clocks of one client, starting at `from`, to the client `to`. */
export class Move {
  constructor(
    readonly from: Y.ID,
    readonly to: number,
  ) {}

  /** Returns `update` itself if it has none of these ids. */
  update(update: Uint8Array): Uint8Array {
    const { structs, ds } = Y.decodeUpdate(update);
    const [{ from, to }, parts] = [this, [] as Uint8Array[]];
    let isChanged = false;
    const deletions: Range[] = [];
    for (const struct of structs) {
      if (struct instanceof Y.Skip) continue;
      const { client, clock } = struct.id;
      const isMoved = client === from.client && clock + struct.length > from.clock;
      // The document has the part before `from`.
      const offset = isMoved ? Math.max(0, from.clock - clock) : 0;
      isChanged = this.#relink(struct) || isMoved || isChanged;
      parts.push(encodeStruct(struct, offset, this.#id(Y.createID(client, clock + offset))));
    }
    for (const [client, ranges] of ds.clients) {
      for (const { clock, len } of ranges) {
        const kept = client === from.client ? Math.max(0, Math.min(len, from.clock - clock)) : len;
        if (kept > 0) deletions.push([client, clock, clock + kept]);
        if (kept < len) deletions.push([to, clock + kept - from.clock, clock + len - from.clock]);
        isChanged ||= kept < len;
      }
    }
    return isChanged ? merge([...parts, encodeRanges(deletions)]) : update;
  }

  /** Changes the ids in place, so that editors keep their text and their bindings. */
  document(doc: Y.Doc, origin: unknown): void {
    const [{ clients }, { from, to }] = [doc.store, this];
    const move = (transaction: Y.Transaction): void => {
      const structs = clients.get(from.client) as (Y.Item | Y.GC)[];
      const moved = structs.splice(structs.indexOf(Y.getItemCleanStart(transaction, from)));
      for (const struct of moved) struct.id = this.#id(struct.id);
      clients.set(to, moved);
      if (structs.length === 0) clients.delete(from.client);
      transaction.beforeState.set(from.client, from.clock);
      for (const all of clients.values()) for (const struct of all) this.#relink(struct);
    };
    if (doc.clientID === from.client) doc.clientID = new Y.Doc().clientID;
    Y.transact(doc, move, origin, false);
  }

  #id(id: Y.ID): Y.ID {
    const { client, clock } = this.from;
    return id.client === client && id.clock >= clock ? Y.createID(this.to, id.clock - clock) : id;
  }

  /** Returns whether the struct referred to a moved id. */
  #relink(struct: Y.Item | Y.GC): boolean {
    let isChanged = false;
    for (const name of ["origin", "rightOrigin", "parent"] as const) {
      const id = (struct as Y.Item)[name];
      if (!(id instanceof Y.ID) || this.#id(id) === id) continue;
      (struct as Y.Item)[name] = this.#id(id);
      isChanged = true;
    }
    return isChanged;
  }
}
