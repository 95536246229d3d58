/** Finds the records that go with a message: its repeats, and its edits and reactions. Every one is verified. */
import { authorError } from "../../cbqs/author-error.js";
import { type Change, parseChange, type Target } from "../../cbqs/messages/change.js";
import { parseData, REFUSED_AUTHORSHIPS } from "../../cbqs/messages/message.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { Item, RecordItem, StandardRecordItem } from "../../cbqs/types.js";
import { companionOf, isCompanion } from "../../common/companion.js";
import { isEqual } from "./copy-lanes.js";
import { readToEnd } from "./read-records.js";

/** A record that a member or the owner has appended, and that is not erased. */
export type Appended = RecordItem | StandardRecordItem;

export interface ChangeRecord {
  record: Appended;
  change: Change;
}

/** Throws for a record whose author is not known yet, because the caller would overlook it. */
export function isLive(item: Item): item is Appended {
  if (!("record" in item) || item.record !== "application") return false;
  if (item.authorship === "unchecked" && item.payload) throw authorError("client/author-unchecked");
  return true;
}

/** Whether readers skip it. No change belongs to such a record. */
export function isRefused({ isRefused, authorship }: Appended): boolean {
  return Boolean(isRefused) || REFUSED_AUTHORSHIPS.includes(authorship);
}

/** Null for a record of another lane than a companion, and for one that is no change. */
export function changeIn({ lane, payload }: Appended): Change | null {
  const parsed = payload && isCompanion(lane) ? parseData(payload, parseChange) : null;
  return parsed && "data" in parsed ? parsed.data : null;
}

/** The records of a lane that have one of these message ids. */
export async function readWithIds(remuda: Remuda, lane: string, ids: ReadonlySet<string>): Promise<Appended[]> {
  const records: Appended[] = [];
  for await (const item of readToEnd(remuda, null, [lane]))
    if (isLive(item) && ids.has(item.messageId)) records.push(item);
  return records;
}

/** The changes of a lane's messages. It includes those that readers refuse, because they can have the same text. */
export async function readChanges(
  remuda: Remuda,
  lane: string,
  isWanted: (message: Target) => boolean,
): Promise<ChangeRecord[]> {
  const changes: ChangeRecord[] = [];
  for await (const record of readToEnd(remuda, null, [companionOf(lane)])) {
    if (!isLive(record)) continue;
    const change = changeIn(record);
    if (change && isWanted(change.message)) changes.push({ record, change });
  }
  return changes;
}

/** Any member can send another's id and content, so a repeat has the same author or none. */
export function isRepeatOf(message: Appended, other: Appended): boolean {
  if (other === message || other.messageId !== message.messageId || !message.payload) return false;
  const hasSameAuthor = !isRefused(message) && (other.author ?? null) === (message.author ?? null);
  return (hasSameAuthor || isRefused(other)) && isEqual(message.payload, other.payload ?? undefined);
}

/** Only the author's own edit can give a message a file. */
export function isOwnEdit({ record, change }: ChangeRecord): boolean {
  return "edit" in change && !isRefused(record) && (record.author ?? null) === change.message.author;
}
