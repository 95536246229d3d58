/** Chooses the records that a move copies, and takes the deleted text out of them. The new readers must not get it. */
import { isLeftOut } from "../../documents/content.js";
import { type Entry, Joiner, PART_BYTES } from "../../documents/message.js";
import { Redaction } from "../../documents/redaction.js";
import type { LaneStore, Snapshot } from "../records/archive.js";
import { isEdit, lackedBy, updateKey } from "../records/lacked-edits.js";
import { recordsOf } from "../records/read-lane.js";
import { splitByDigest } from "./copy-snapshot.js";

/** A snapshot without deletions replaces no record, so that the copy keeps their signatures and any edit that it lacks. */
export function hasDeletions({ entries }: Snapshot): boolean {
  const joiner = new Joiner();
  // A Yjs update ends with its deletions. Its last byte is zero only if it has none.
  return entries.some((entry) => joiner.take(...entry)?.at(-1));
}

/** The edits among `records` whose Yjs ids the document in `target` lacks. */
export async function editsLackedBy(target: LaneStore, records: Entry[]): Promise<Entry[]> {
  const index = await target.index();
  const snapshot = await target.snapshot(index);
  const { batches } = await target.batches(index, "");
  const present = [...(snapshot?.entries ?? []), ...recordsOf(target, batches)];
  return lackedBy(present, records).filter(isEdit);
}

/** A snapshot's entries, without its edits if the target has them all. Members may replace a snapshot while a move is repeated. */
export async function unlessCopied(target: LaneStore, entries: Entry[]): Promise<Entry[]> {
  if (!entries.some(isEdit) || (await editsLackedBy(target, entries)).length > 0) return entries;
  return entries.filter((entry) => !isEdit(entry));
}

/**
 * Returns each list of one document's entries without the content that any of them deletes. The result is deterministic.
 * An update may have its parts in several lists. The parts of an unfinished update are left out, because no reader shows them.
 */
export async function withoutDeleted(lists: Entry[][]): Promise<Entry[][]> {
  const joiner = new Joiner();
  /** By the entry that ends the update. */
  const updates = new Map<Entry, { bytes: Uint8Array; hasOneAuthor: boolean }>();
  for (const entry of lists.flat()) {
    const bytes = isLeftOut(entry) ? null : joiner.take(...entry);
    if (bytes) updates.set(entry, { bytes, hasOneAuthor: joiner.author === (entry[2]?.author ?? null) });
  }
  const redaction = new Redaction([...updates.values()].map(({ bytes }) => bytes));
  const unchanged = new Set<Entry | string>();
  const replacements = new Map<Entry, Entry[]>();
  for (const [entry, { bytes, hasOneAuthor }] of updates) {
    const redacted = redaction.apply(bytes);
    if (redacted === bytes) unchanged.add(updateKey(entry));
    else replacements.set(entry, await replace(entry, redacted, hasOneAuthor));
  }
  const isKept = (entry: Entry): boolean => !isEdit(entry) || isLeftOut(entry) || unchanged.has(updateKey(entry));
  return lists.map((list) => list.flatMap((entry) => replacements.get(entry) ?? (isKept(entry) ? [entry] : [])));
}

async function replace([, atMs, signed]: Entry, update: Uint8Array, hasOneAuthor: boolean): Promise<Entry[]> {
  const payloads = await splitByDigest(update, PART_BYTES);
  if (!signed || !hasOneAuthor) return payloads.map((payload) => [payload, atMs]);
  // With one id, all parts but the first would count as repeats.
  return payloads.map((payload, index) => [payload, atMs, { ...signed, messageId: `${signed.messageId}/${index}` }]);
}
