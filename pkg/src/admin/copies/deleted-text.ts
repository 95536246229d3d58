/** Chooses the records that a move copies. Those before a snapshot would show its deleted text to the new readers. */
import type { Batch } from "../../cbqs/store/types.js";
import { updatesOf } from "../../documents/content.js";
import { IdSet } from "../../documents/id-set.js";
import { decode, type Entry, Joiner, PART, UPDATE } from "../../documents/message.js";
import { readMarks } from "../../documents/proof-mark.js";
import type { LaneStore, Snapshot } from "../records/archive.js";
import { recordsOf } from "../records/read-lane.js";

/** A snapshot without deletions replaces no record, so that the copy keeps their signatures and any edit that it lacks. */
export function hasDeletions({ entries }: Snapshot): boolean {
  const joiner = new Joiner();
  // A Yjs update ends with its deletions. Its last byte is zero only if it has none.
  return entries.some((entry) => joiner.take(...entry)?.at(-1));
}

/**
 * The records that a copy of `snapshot` needs too: all later ones, and those that its unproven part lacks.
 * The snapshot's author took that part from the provider's index, which may have left edits out.
 */
export function recordsBeside(snapshot: Snapshot, source: LaneStore, batches: Batch[]): Entry[] {
  const { place } = snapshot.end;
  const laterBatches = batches.filter(({ end }) => end.place > place);
  const later = recordsOf(source, laterBatches);
  const { unproven } = readMarks(snapshot.entries);
  if (!unproven) return later;

  const provenPlace = unproven.after?.place ?? "";
  const unprovenBatches = batches.filter(({ end }) => end.place > provenPlace && end.place <= place);
  return [...lackedBy(snapshot.entries, recordsOf(source, unprovenBatches), later), ...later];
}

/** Those of `records` that add to a snapshot. The parts of an update may start in the snapshot, or end in `later`. */
export function lackedBy(snapshot: Entry[], records: Entry[], later: Entry[]): Entry[] {
  const ids = new IdSet(updatesOf(snapshot));
  const joiner = new Joiner();
  const lacked = new Set<Entry | string>();
  for (const entry of snapshot) joiner.take(...entry);
  for (const entry of [...records, ...later]) {
    const update = joiner.take(...entry);
    if (update && !ids.covers(update)) lacked.add(updateKey(entry));
  }
  return records.filter((entry) => !isEdit(entry) || lacked.has(updateKey(entry)));
}

function isEdit([payload]: Entry): boolean {
  return payload[0] === UPDATE || payload[0] === PART;
}

/** All parts of one update have the same key. */
function updateKey(entry: Entry): Entry | string {
  const message = decode(entry[0]);
  if (message?.kind !== PART) return entry;
  const [id, , count] = message.numbers;
  return `${id}/${count}`;
}
