/** The item numbers that applications see. They differ from those of the store only after a change of stream. */
import type { ClientEvent } from "../events.js";
import type { AnySpec } from "../options.js";
import type { GapItem, Item } from "../types.js";

/** Converts the numbers of one subscription. */
export interface Shift {
  raise(stored: bigint): bigint;
  lower(item: bigint): bigint;
}

/** The numbers of one subscription. */
export interface Numbers {
  shift(): Promise<Shift>;
  /** The stored item after which a reader continues, and the gap that comes first. Null while that is not known. */
  resume(after: bigint): Promise<{ after: bigint; gap: GapItem | null } | null>;
  /** The gap for the records that a recovery has lost, for a reader of the `last` records after the stored item `start`. */
  gapBefore(start: bigint, last: number): Promise<GapItem | null>;
}

export interface CarriedNumbers extends Numbers {
  /** The stored items after one. */
  read(after: bigint, maxBytes: number): Promise<Item[]>;
  /** Call it after a pruning that has deleted `count` items. */
  pruned(count: bigint, through: bigint | undefined): Promise<void>;
  /** After a removal or a hydration, nothing is left to continue. */
  reset(): Promise<void>;
}

/** The numbers of a successor stream. */
export interface Numbering {
  of(key: string, spec: AnySpec): CarriedNumbers;
  raised<T extends object | null>(value: T): T;
  raisedEvent(event: ClientEvent): ClientEvent;
  /** Zero for an item from before the subscription's start. */
  lowered(item: bigint): bigint;
  /** A lane's name leads to the same lane in an earlier stream. */
  noteName(id: string, name: string): void;
}

export const NO_SHIFT: Shift = { raise: (stored) => stored, lower: (item) => item };

export const OWN_NUMBERS: Numbers = {
  shift: async () => NO_SHIFT,
  resume: async (after) => ({ after, gap: null }),
  gapBefore: async () => null,
};
