/** Finds the records of a document that its snapshot does not replace. */
import type { Batch, PlaceKey } from "../../cbqs/store/types.js";
import { earlier } from "../../common/place.js";
import { updatesOf } from "../../documents/content.js";
import { IdSet } from "../../documents/id-set.js";
import { decode, type Entry, Joiner, PART, UPDATE } from "../../documents/message.js";
import { readMarks } from "../../documents/proof-mark.js";
import type { LaneStore, Snapshot } from "./archive.js";
import { recordsOf } from "./read-lane.js";

/**
 * The records that a copy of `snapshot` needs too. A place decides only for the snapshot's proven part.
 * Its unproven part may lack edits that the index hid, and a migration puts it before edits that it already has.
 */
export function recordsBeside(snapshot: Snapshot, source: LaneStore, batches: Batch[]): Entry[] {
  const provenPlace = provenThrough(snapshot);
  const others = batches.filter(({ end }) => end.place > provenPlace);
  return lackedBy(snapshot.entries, recordsOf(source, others));
}

/** The end of a snapshot's proven part. */
export function provenThrough({ entries, end }: Snapshot): PlaceKey {
  const { unproven } = readMarks(entries);
  return unproven ? earlier(end.place, unproven.after?.place ?? "") : end.place;
}

/** Those of `records` that add to a snapshot. The snapshot may have the first parts of an update. */
export function lackedBy(snapshot: Entry[], records: Entry[]): Entry[] {
  const ids = new IdSet(updatesOf(snapshot));
  const joiner = new Joiner();
  const lacked = new Set<Entry | string>();
  for (const entry of snapshot) joiner.take(...entry);
  for (const entry of records) {
    const update = joiner.take(...entry);
    if (update && !ids.covers(update)) lacked.add(updateKey(entry));
  }
  return records.filter((entry) => !isEdit(entry) || lacked.has(updateKey(entry)));
}

export function isEdit([payload]: Entry): boolean {
  return payload[0] === UPDATE || payload[0] === PART;
}

/** All parts of one update have the same key. */
export function updateKey(entry: Entry): Entry | string {
  const message = decode(entry[0]);
  if (message?.kind !== PART) return entry;
  const [id, , count] = message.numbers;
  return `${id}/${count}`;
}
