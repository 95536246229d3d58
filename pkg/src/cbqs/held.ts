/** Held entries of the outbox, as the worker lists and changes them. `crate/position/src/outbox/hold.rs` has the rules. */
import type { Hold } from "./session.js";
import type { AppendEvent, AppendRecord, DurableAppend, OutboxEntry } from "./types.js";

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
  /** The date in its author's envelope. */
  signedAtMs?: bigint | undefined;
}

export type HeldAction = "keep" | "release" | "set-aside" | "discard";

export interface HeldDecision extends Pick<OutboxEntry, "entry" | "messageId">, Pick<AppendRecord, "failure"> {
  action: HeldAction;
  /** The content to sign and seal for the client's stream. */
  record?: AppendRecord & { createdAtMs: bigint };
  /** The record that the stream already has. */
  copy?: DurableAppend | null | undefined;
}

export interface Decided {
  hasChanged: boolean;
  /** For the entries that have ended. */
  events: AppendEvent[];
}

/** Whether a client lists what `page` holds. A confirmed client does not start to, because that may be another user's. */
export function listsPage(own: Hold | undefined, { page, reason }: EntryHold): boolean {
  if (!page || page === own?.page) return true;
  if (!own?.isActive) return reason !== "set-aside" && Boolean(own?.listed.has(page));
  if (!own.hidden.includes(page)) own.listed.add(page);
  return own.listed.has(page);
}
