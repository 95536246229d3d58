/** Held entries of the outbox, as the worker lists and changes them. `crate/position/src/outbox/hold.rs` has the rules. */
import type { Hold } from "./page/session.js";
import type { AppendEvent, DataKey, OutboxEntry } from "./types.js";

export interface EntryHold {
  reason: "behind" | "unconfirmed" | "set-aside" | "moved" | "uncertain";
  /** The unconfirmed page that has made the entry. */
  page: string | null;
  /** The stream for which the entry is sealed. */
  streamId: string;
}

export interface ListedEntry extends OutboxEntry {
  hold?: EntryHold;
}

export interface HeldEntry extends OutboxEntry {
  hold: EntryHold;
}

export type HeldAction = "keep" | "release" | "set-aside" | "discard";

/** A replaced stream, as this device last knew it. */
export interface FormerStream {
  streamId: string;
  /** Null for an unencrypted stream. */
  dataKeys: DataKey[] | null;
  hasAuthors: boolean;
  /** The names of the lanes to which the user has appended. */
  laneNames: string[];
  /** Those of the current stream. */
  predecessors: { streamId: string; isCopiedById: boolean }[];
}

/** The result of the search for an entry's copy. Only the worker reads `found`. */
export interface SearchResult {
  entry: bigint;
  found: Uint8Array;
}

export interface Verdict extends Pick<OutboxEntry, "entry" | "messageId"> {
  /** Without it, the entry is released once it waits for nothing. */
  action?: HeldAction | undefined;
  found?: SearchResult["found"] | undefined;
}

/** `crate/remuda/src/succession/settle.rs` applies it. */
export interface Settlement {
  /** Ascending. Any other entry stays as it is. */
  verdicts: Verdict[];
  formers?: FormerStream[] | undefined;
  /** The endpoint has just given this client its keys, so a missing one will not come. */
  hasAllKeys?: boolean | undefined;
  /** Present on a stream with authors. */
  author?: { key: CryptoKey; certificateId: string };
}

/** A lane, with the `LastMove` of `crate/remuda/src/succession/search.rs`. */
export interface CopySearch {
  lane: string;
  class: "fast" | "standard";
  issuedAtMs: number | undefined;
  hasFloor: boolean | undefined;
  formerExpiredBeforeMs: number | null | undefined;
  formerNowMs: number | undefined;
}

export interface Decided {
  hasChanged: boolean;
  /** For the entries that have ended. */
  events: AppendEvent[];
}

/** Whether a client lists what `page` holds. A confirmed client does not start to, because that may be another user's. */
export function listsPage(own: Hold | undefined, { page, reason }: Omit<EntryHold, "streamId">): boolean {
  if (!page || page === own?.page) return true;
  if (!own?.isActive) return reason !== "set-aside" && Boolean(own?.listed.has(page));
  if (!own.hidden.includes(page)) own.listed.add(page);
  return own.listed.has(page);
}
