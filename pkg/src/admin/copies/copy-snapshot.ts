/** Carries the snapshot of a lane into another stream. It needs no Yjs, and never stands in for a copied record. */

import type { StoreClient } from "../../cbqs/page/store/client.js";
import { historyWithheld } from "../../cbqs/page/store/replay.js";
import type { Batch } from "../../cbqs/store/types.js";
import { isTable } from "../../documents/author-table.js";
import { pack } from "../../documents/content.js";
import { markAfter } from "../../documents/coverage.js";
import { decode, type Entry, encode, PART, PART_BYTES, split, UPDATE } from "../../documents/message.js";
import { markEntries, type ProofState, readMarks, UNPROVEN } from "../../documents/proof-mark.js";
import { adminError } from "../base/error.js";
import type { LaneStore, Snapshot } from "../records/archive.js";
import { type Copy, tableRecords } from "../records/copy-authors.js";
import { isEqual } from "../records/copy-lanes.js";
import { recordsOf } from "../records/read-lane.js";

/** The Yjs update that changes nothing. A snapshot must have an update. */
export const EMPTY_UPDATE: Uint8Array = encode(UPDATE, [], Uint8Array.of(0, 0));

/** The updates of a snapshot as records without an author, after its table of authors. The result is deterministic. */
export async function snapshotRecords(entries: Entry[], hasAuthors: boolean, partBytes = PART_BYTES): Promise<Copy[]> {
  const payloads: Uint8Array[] = [];
  for (const [payload] of entries) {
    const message = decode(payload);
    if (message?.kind === PART) payloads.push(payload);
    if (message?.kind !== UPDATE || isEqual(payload, EMPTY_UPDATE)) continue;
    payloads.push(...(await splitByDigest(message.bytes, partBytes)));
  }
  const tables = hasAuthors ? entries.filter(isTable).flatMap(([payload]) => tableRecords(payload, partBytes)) : [];
  return [...tables, ...payloads.map((payload) => ({ payload, signAs: null }))];
}

/** Splits an update into records in the same way each time. */
export async function splitByDigest(update: Uint8Array, partBytes: number): Promise<Uint8Array[]> {
  const digest = await crypto.subtle.digest("SHA-256", new Uint8Array(encode(UPDATE, [], update)));
  return split(update, partBytes, new DataView(digest).getUint32(0));
}

/** The marks that a copy inherits. The target's checkpoints can never prove what the source's have not. */
export function marksOf(source: Snapshot | null, mark: ProofState): Entry[] {
  return [...markEntries(mark), ...(source?.entries.filter(acceptsGap) ?? [])];
}

/** This mark lets readers accept a gap. */
function acceptsGap([payload, atMs]: Entry): boolean {
  return atMs === 0 && payload[0] === 255;
}

/** The oldest retained batch of a stream, with its records of `lanes`. */
export async function firstBatch(client: StoreClient, lanes: string[] | "all"): Promise<Batch> {
  const batches: Batch[] = [];
  await client.replay({ lanes, after: null, through: "", onBatch: (batch) => batches.push(batch) });
  if (!batches[0]) throw historyWithheld();
  return batches[0];
}

/**
 * Makes the lane have a snapshot with `marks`, which may include tables of authors.
 * A lane without a snapshot gets `content` at the stream's `first` batch.
 * It does not move the snapshot forward, because the records in a snapshot lose their authors.
 */
export async function ensureSnapshot(
  target: LaneStore,
  content: Entry[],
  marks: Entry[],
  first: () => Promise<Batch>,
): Promise<void> {
  const hasMarks = (snapshot: Snapshot | null): boolean =>
    snapshot !== null &&
    (readMarks(snapshot.entries).isUnprovable || !readMarks(marks).isUnprovable) &&
    (snapshot.entries.some(acceptsGap) || !marks.some(acceptsGap));
  const index = await target.index();
  const current = await target.snapshot(index);
  if (hasMarks(current) && !marks.some(isTable)) return;
  if (current) await target.publishCopy(pack([...current.entries, ...marks]), current.end);
  else {
    const batch = await first();
    const mark = markAfter(null, batch);
    const archived = mark ? [] : (await target.batches(index, "", batch.end.place)).batches;
    const own = { ...batch, records: batch.records.filter(({ lane }) => lane === target.lane) };
    const covered = [...recordsOf(target, [...archived, own]), ...markEntries(mark ?? UNPROVEN)];
    await target.publishCopy(pack([[EMPTY_UPDATE, 0], ...content, ...covered, ...marks]), batch.end);
  }
  if (!hasMarks(await target.snapshot(await target.index())))
    throw adminError("admin/not-stored", `another snapshot of lane ${target.lane} has replaced the copy's`);
}
