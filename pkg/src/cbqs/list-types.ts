/**
 * A list between the worker and its page (`crate/remuda/src/lists/`).
 *
 * 1. The worker offers items and entries of the outbox. The page parses them, and keeps each under a handle.
 * 2. The page's verdicts say which are invalid, and which message a change names.
 * 3. The worker's views say which handles the list shows.
 */
import type { PlaceKey } from "../common/place.js";
import type { PackedPage } from "./item-page.js";
import type { ReadPlan } from "./reader-types.js";
import type { OutboxEntry, SubscriptionSpec } from "./types.js";

export interface ListPlan extends ReadPlan {
  /** The subscription of its one lane. */
  spec: SubscriptionSpec;
  acceptsGaps: boolean;
  /** A hole hides the erasure orders in it. Only an owner's facts announce them otherwise. */
  mayLeap: boolean;
  /** The stored item after which it starts. A list without this and without `last` asks the page. */
  after?: bigint | undefined;
  startsAtItem?: boolean;
  /** Whether it continues a reader of a replaced stream. */
  hasCarriedNumbers?: boolean;
  /** Present if it shows the user's unsent messages. */
  user?: { author: string | null; isOwner: boolean } | undefined;
  /** It opens around this position, with `before` and `later` messages. */
  around?: string | undefined;
  before?: number;
  later?: number;
  /** That of the list in the worker before. */
  restartMark?: string | null | undefined;
  /** The last record of that list. A list that starts at an item fails unless the record still has its number. */
  latestItem?: bigint | undefined;
  latestId?: string | undefined;
  /** It reads only the last message. */
  preview?: PreviewPlan | undefined;
}

/** The last places of a lane and of its companion, by the provider's word. */
export interface PreviewPlan {
  end: PlaceKey;
  companionEnd: PlaceKey;
  mayFetch: boolean;
}

/** An entry of the outbox. It has no `content` if the device lacks its key. */
export interface OwnRow {
  outbox: OutboxEntry;
  content?: Uint8Array;
  fingerprint?: number;
  createdAtMs?: number;
}

/** Its elements have consecutive handles. */
export type Offer = { firstHandle: number; isOfChanges: boolean } & ({ page: PackedPage } | { own: OwnRow[] });

/** A plain message needs none. A change has the `id` and the `author` of its message. */
export interface Verdict {
  /** The index in its offer. */
  at: number;
  isInvalid?: true;
  id?: string;
  author?: string | null;
  /** Whether it is an edit that `parse` accepts. */
  hasData?: boolean;
  reaction?: string;
  isOn?: boolean;
}

/** The users who have given a message the same reaction, in the order in which they did. */
export interface Reaction {
  reaction: string;
  users: readonly string[];
}

/** The parts of an entry that do not come from its own record. */
export interface Extras {
  handle: number;
  /** The number of earlier entries with its key. */
  twins: number;
  /** The handle of the edit that gives its data. */
  edit: number | null;
  /** The handle of its change that is not confirmed. */
  open: number | null;
  /** The position of the last hidden record that directly follows it. */
  hidden: string | null;
  reactions: Reaction[];
}

/** The change of a list since its last view. */
export interface View {
  /** The list has lost `dropped` entries at its start, and has `added` after the next `kept`. */
  dropped: number;
  kept: number;
  added: Uint32Array;
  extras: Extras[];
  /** Each is null if it is unchanged. */
  skipped: Uint32Array | null;
  unreadable: Uint32Array | null;
  erased: [handle: number, atMs: bigint][];
  /** The worker names these handles no more. */
  released: Uint32Array;
  /** Where a list that replaces this one must start. */
  restartMark: string | null;
  isCaughtUp: boolean;
  /** Whether it has passed `through`, and has the changes that it can get. */
  isComplete: boolean;
  hasEarlier: boolean;
  hasLater: boolean;
  /** Whether it has the stored messages, their stored changes and the outbox. */
  hasReadStored: boolean;
  /** Whether the device had no record of the lane. */
  isNew: boolean;
  /** Whether stored records have brought it back to the `restartMark` of its plan. */
  isRestored: boolean;
  /** Whether it has dropped its oldest messages. */
  hasDropped: boolean;
  /** Whether it has found a new change of an erased message. */
  hasOrphans: boolean;
}

export interface ListUpdate {
  id: number;
  view: View | null;
  offers: Offer[];
}

/** The calls of the worker for one list. */
export interface ListPage {
  /** Returns the verdicts on each offer. */
  update(update: ListUpdate): Verdict[][];
  /** The place `count` records after another, by the provider's word. */
  seek(after: PlaceKey, count: number): Promise<PlaceKey>;
  /** As `Host::carry` in Rust. */
  carry(key: string, start: bigint | null): Promise<bigint | null>;
}
