/**
 * Finds a reader's position of an earlier stream in the current one. A copy has the order and the message ids of its
 * original, so the reader passes the copies of the records that it has handled. The owner's signed map stands in for
 * records that it no longer stores. A provider's claim never makes it skip a record.
 */
import { evidenceOf, isAppended, isHole, isPlaced, placeOf } from "../../cbqs/messages/placed.js";
import type { Place } from "../../cbqs/snapshots.js";
import type { Boundary, GapItem, Item, LostRecord } from "../../cbqs/types.js";
import { type PlaceKey, placeKey } from "../../common/place.js";
import { type Moves, substituteId } from "./place-map.js";
import { placeBefore, type StoredItems } from "./stored-items.js";

/** How many handled items are compared by their ids. */
const WINDOW = 10_000n;
const LAST_PLACE = "f".repeat(32);

interface Known extends LostRecord {
  place: PlaceKey;
  isLost: boolean;
}

/** What a reader had done in the earlier stream. Places are that stream's. */
export interface Position {
  moves: Moves;
  /** Nothing through this place is owed to it. */
  place: PlaceKey;
  /** The latest records that it has handled. It has also handled everything through `floor`, and nothing else. */
  handled: Known[];
  floor: PlaceKey;
  /** The first stored record that it has not handled, and those of them that are lost. */
  next: Known | undefined;
  lost: Known[];
  /** Whether records may be missing that `lost` cannot name. */
  hasGap: boolean;
}

/** Where a reader continues: after an item of the store, and with a gap first if there is one. */
export interface Start {
  after: bigint;
  gap: Omit<GapItem, "item"> | null;
}

/** Reads the position after the item `through`. The stored items start after `first`. */
export async function readPosition(
  items: StoredItems,
  boundary: Boundary,
  moves: Moves,
  { first, through }: { first: bigint; through: bigint },
): Promise<Position> {
  for (let window = WINDOW; ; window *= 2n) {
    const from = through - window > first ? through - window : first;
    const position = await scan(items, boundary, moves, from, through);
    // The window must reach back to a record that has survived.
    if (from === first || !position.handled[0]?.isLost) return position;
  }
}

async function scan(items: StoredItems, boundary: Boundary, moves: Moves, from: bigint, through: bigint) {
  const end = endOf(boundary);
  const position: Position = { moves, place: end, handled: [], floor: "", next: undefined, lost: [], hasGap: false };
  let isWhole = !items.startsAtHead && from === 0n;
  let last = from;
  for (let page = await items.after(last); page.length > 0; page = await items.after(last)) {
    for (const item of page) {
      isWhole &&= item.item === last + 1n;
      last = item.item;
      if (item.kind === "transition") continue;
      if (item.kind === "gap" || item.kind === "snapshot") {
        if (last > through) position.hasGap = true;
        else [position.handled, isWhole] = [[], false];
      } else if (isAppended(item)) {
        const place = placeOf(item);
        const isLost = moves.isLost(place, evidenceOf(item));
        const known = { item: last, messageId: item.messageId, place, isLost };
        if (last <= through) position.handled.push(known);
        else position.next ??= known;
        if (last > through && isLost) position.lost.push(known);
      }
    }
  }
  isWhole &&= last === boundary.lastItem;
  const { handled, next } = position;
  if (next) position.place = placeBefore(next.place);
  if (!isWhole) position.floor = handled[0] ? placeBefore(handled[0].place) : position.place;
  if (isWhole && handled.length === 0) position.place = "";
  else position.hasGap ||= moves.hasExpiredAfter(position.place);
  // Every item was pruned. Only a fast stream's position has a digest, which shows whether its place was used again.
  if (last === from && boundary.lastItem > 0n)
    position.hasGap ||= boundary.checkpoint
      ? boundary.sequence !== null && moves.isLost(end, boundary.checkpoint)
      : moves.mayHaveLost;
  return position;
}

/** At the start of an epoch, a position has passed every place of the one before. */
function endOf({ brokerEpoch, sequence }: Boundary): PlaceKey {
  if (sequence !== null) return placeKey(brokerEpoch, sequence);
  return placeBefore(placeKey(brokerEpoch, 0));
}

/** How many records from before a subscription's own start the reader is owed. `isWhole` says that none has expired. */
export async function countEarlier(items: StoredItems, { moves, place, next }: Position) {
  const floor = moves.through(place);
  if (floor === undefined && !next) return { count: 0n, isWhole: false };
  for (let count = 0n; ; ) {
    const page = await items.before(1n - count);
    if (page.length === 0) return { count, isWhole: false };
    for (const item of page) {
      if (isPlaced(item) && placeOf(item) <= (floor ?? "")) return { count, isWhole: true };
      count += 1n;
      const isNext = isPlaced(item) && next && !next.isLost && item.messageId === next.messageId;
      if (isNext && (moves.at(next.place) ?? placeOf(item)) === placeOf(item)) return { count, isWhole: true };
    }
  }
}

/** Walks through the current stream's items as they are stored, until the first one that the reader has not handled. */
export class Search {
  /** The indexes in `handled`, by the ids that their copies may have. */
  readonly #indexes = new Map<string, number[]>();
  #matched = 0;
  /** The items before this place have expired or were pruned. */
  #horizon: PlaceKey | undefined;
  #last: Place | null = null;
  readonly #floor: PlaceKey;
  readonly #copiesEnd: PlaceKey;

  /** Without `isWhole`, records before the item `after` may have expired. */
  constructor(
    private readonly items: StoredItems,
    private readonly position: Position,
    private after: bigint,
    private readonly isWhole: boolean,
  ) {
    const { moves, handled, floor } = position;
    for (const [index, { messageId, place }] of handled.entries())
      for (const id of [messageId, substituteId(messageId, place)])
        this.#indexes.set(id, [...(this.#indexes.get(id) ?? []), index]);
    const mapped = handled.find(({ place, isLost }) => !isLost && moves.through(place) !== undefined);
    this.#floor = moves.through(floor) ?? (mapped && moves.through(mapped.place)) ?? "";
    this.#copiesEnd = moves.through(LAST_PLACE) ?? LAST_PLACE;
  }

  /** Returns null while it needs more items. Once the subscription has caught up, a gap does not wait for a record. */
  async advance(isCaughtUp: boolean): Promise<Start | null> {
    const { handled, lost, hasGap } = this.position;
    if (handled.length === 0 && this.#floor === "" && lost.length === 0 && !hasGap && !this.#finish().gap)
      return this.#finish();
    for (let page = await this.items.after(this.after); page.length > 0; page = await this.items.after(this.after)) {
      for (const item of page) {
        if (isHole(item)) {
          await this.items.fill(item.hole);
          break;
        }
        if (isPlaced(item)) this.#horizon ??= placeOf(item);
        const isHandled = this.#isHandled(item);
        this.after = isHandled ? item.item : item.item - 1n;
        if (!isHandled) return this.#finish(item);
        if (isPlaced(item)) this.#last = placeFields(item);
      }
    }
    const start = this.#finish();
    return isCaughtUp && start.gap ? start : null;
  }

  #isHandled(item: Item): boolean {
    if (item.kind === "snapshot") return false;
    if (item.kind === "gap") {
      const { moves, place } = this.position;
      return placeBefore(placeKey(item.before.brokerEpoch, item.before.sequence)) <= (moves.through(place) ?? "");
    }
    if (item.kind === "transition") return true;
    const place = placeOf(item);
    // The owner has created every lane anew.
    if (!isAppended(item)) return place <= this.#copiesEnd;
    const index = this.#indexes.get(item.messageId)?.find((index) => index >= this.#matched);
    if (index === undefined || place > this.#copiesEnd) return place <= this.#floor;
    this.#matched = index + 1;
    return true;
  }

  #finish(next?: Item): Start {
    const { moves, place, handled, hasGap } = this.position;
    const unmatched = handled.slice(this.#matched);
    const isMissing = (it: Known): boolean => it.isLost || (moves.at(it.place) ?? "") >= (this.#horizon ?? LAST_PLACE);
    const lost = [...unmatched.filter(isMissing), ...this.position.lost];
    const isMatched = handled.length > 0 && unmatched.length === 0;
    const isFound = isMatched || (moves.through(place) !== undefined && (this.isWhole || this.#matched > 0));
    if (isFound && !hasGap && lost.length === 0) return { after: this.after, gap: null };
    const { brokerEpoch = null, sequence = 0n } = this.#last ?? {};
    const before = next && isPlaced(next) ? placeFields(next) : { brokerEpoch, sequence: sequence + 1n };
    const named = lost.length > 0 && { lost: lost.map(({ item, messageId }) => ({ item, messageId })) };
    return { after: this.after, gap: { kind: "gap", after: this.#last, before, assurance: "none", ...named } };
  }
}

export function placeFields(record: { brokerEpoch?: bigint | null; sequence: bigint }): Place {
  return { brokerEpoch: record.brokerEpoch ?? null, sequence: record.sequence };
}
