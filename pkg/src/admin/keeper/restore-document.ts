/** The owner's recovery of a document from the history that the provider has kept. */

import * as Y from "yjs";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { storeClient } from "../../cbqs/page/store/client.js";
import type { Batch, Checkpoint, OpenedSnapshot, PlaceKey } from "../../cbqs/store/types.js";
import { type Abortable, abortable } from "../../common/abort.js";
import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { later } from "../../common/place.js";
import { Joiner, PART_BYTES, split } from "../../documents/message.js";
import type { ProofState } from "../../documents/proof-mark.js";
import { Replica } from "../../yjs/replica.js";
import { isUpdate } from "../../yjs/updates.js";
import { mapParallel } from "../base/each.js";
import { adminError } from "../base/error.js";
import { type DocumentName, findDocument, requireFast } from "../owner/documents.js";
import type { Owner } from "../owner/owner.js";
import { storeRequest } from "../owner/store-request.js";
import { TIMEOUT_MS } from "../provider/chain.js";
import { reopenLanes } from "../provider/operator.js";
import { LaneArchive } from "../records/archive.js";
import { readLane, recordsOf } from "../records/read-lane.js";
import { isLaneDeleted } from "../state/erasure-archive.js";
import { migrationOf } from "../state/life-cycle.js";
import type { StreamAdmin } from "../streams/stream.js";
import { addBatches, covers, isContent, MergedHistory } from "./merged-history.js";

/** The header of a part, and the tag of an encrypted payload. */
const PART_OVERHEAD_BYTES = 13 + 16;
/** Each of them must be durable within the time limit. */
const PARTS_IN_FLIGHT = 8;

/** A kept snapshot or record that was left out. */
export interface Unreadable {
  kind: "snapshot" | "record";
  /** When the provider stored it, in milliseconds since 1970. */
  atMs: number;
  /** The error code that a reader gets. */
  code: string;
}

/** The result of `restoreDocument`: the data that was merged, and whether content may be lost. */
export interface RestoredDocument {
  /** The document's lane. */
  lane: string;
  /** The lanes that were closed, and take records again. */
  reopened: string[];
  /** How many kept snapshots were merged. */
  snapshots: number;
  /** How many kept records were merged. */
  records: number;
  /** The size of the update that was appended. Zero if the history shows that no member lacks anything that is kept. */
  appendedBytes: number;
  unreadable: Unreadable[];
  /** True if content may be lost: records are gone that no complete, readable snapshot covers. */
  hasGap: boolean;
}

/**
 * Brings back a closed or overwritten document. It reopens the lanes, merges every kept snapshot and record that
 * verifies, appends the content that members may lack, and publishes a snapshot. Later edits stay, deletions included.
 *
 * It needs Remuda's provider and its operator token. If it throws, call it again.
 * Throws `admin/no-document`, `admin/refused` for a deleted document, and `admin/not-stored`.
 */
export function restoreDocument(
  stream: StreamAdmin,
  document: DocumentName,
  options: Abortable = {},
): Promise<RestoredDocument> {
  return abortable(options, async () => {
    const { owner, state } = await checkStream(stream).selected();
    const { stream: record } = await owner.read();
    requireFast(record);
    if (migrationOf((await state.load()).life)) throw adminError("admin/migrating");
    return owner.withClient(async (remuda) => {
      const { lane, existing } = await findDocument(owner, remuda, document);
      if (await isLaneDeleted(state, await state.load(), lane))
        throw adminError("admin/refused", `The lane ${lane} was deleted. Use another name.`);
      await reopenLanes(
        owner,
        existing.map((entry) => entry.lane),
      );
      const reopened = existing.filter(({ status }) => status === "closed").map((entry) => entry.lane);
      const partBytes = Math.max(1, Math.min(PART_BYTES, record.config.maxMessageBytes - PART_OVERHEAD_BYTES));
      return { lane, reopened, ...(await restore(remuda, archiveOf(owner, remuda, lane), partBytes)) };
    });
  });
}

/**
 * Reads a document as it was at a time, in milliseconds since 1970, and changes nothing. Use it to copy out content that
 * a member has deleted. `hasGap` is true if history from before that time may be gone. Throws `admin/no-document`.
 */
export function readDocumentAt(
  stream: StreamAdmin,
  document: DocumentName,
  atMs: number,
  options: Abortable = {},
): Promise<{ doc: Y.Doc; unreadable: Unreadable[]; hasGap: boolean }> {
  return abortable(options, async () => {
    const { owner } = await checkStream(stream).selected();
    if (!Number.isFinite(atMs)) throw invalid("atMs", "milliseconds since 1970", atMs);
    requireFast((await owner.read()).stream);
    return owner.withClient(async (remuda) => {
      const { lane } = await findDocument(owner, remuda, document);
      const { whole, unreadable, hasGap } = await readHistory(archiveOf(owner, remuda, lane), atMs);
      return { doc: whole.doc, unreadable, hasGap };
    });
  });
}

function archiveOf(owner: Owner, remuda: Remuda, lane: string): LaneArchive {
  return new LaneArchive(storeClient(remuda), lane, (route, body) => storeRequest(owner, remuda, route, body));
}

function checkStream(stream: StreamAdmin): StreamAdmin {
  if (!stream?.owner) throw invalid("stream", "the result of `openStream` or `createStream`", stream);
  return stream;
}

type Summary = Omit<RestoredDocument, "lane" | "reopened">;

interface KeptHistory extends Omit<Summary, "appendedBytes"> {
  whole: Replica;
  /** The update that gives every reader the whole document; null if none lacks anything. */
  missing: Uint8Array | null;
  /** The checkpoint through which the records were read. */
  end: Checkpoint | null;
  /** How far those records are proven to be all. */
  mark: ProofState;
}

async function restore(remuda: Remuda, archive: LaneArchive, partBytes: number): Promise<Summary> {
  const { whole, missing, end: readThrough, mark, ...summary } = await readHistory(archive);
  if (summary.snapshots + summary.records + summary.unreadable.length === 0 && !summary.hasGap)
    return { ...summary, appendedBytes: 0 };
  const restored = Y.snapshot(whole.doc);
  const parts = missing ? split(missing, partBytes) : [];
  await mapParallel(parts, PARTS_IN_FLIGHT, (part) => appendDurably(remuda, archive.lane, part));
  // The snapshot must also hold the edits that members have made meanwhile.
  const { checkpoint: end } = await archive.index();
  const { batches, expired } = await readLane(archive, end, null, readThrough);
  if (!end || expired > (readThrough?.place ?? ""))
    throw adminError("admin/not-stored", "its newest records expired while it was read");
  addBatches(whole, batches);
  // The kept snapshots may be of any history, so readers prove the result themselves.
  whole.coverage.distrust();
  // Members may not get the old edits. The result has every record that the owner has read, so its proof holds for those.
  if (readThrough && !mark.isUnprovable && !summary.hasGap) whole.coverage.continueFrom(mark, readThrough);
  // If the snapshot admits a gap, members who have more of the document append it.
  await archive.publish(whole.encode(summary.hasGap), end);
  const file = await archive.file();
  if (!file) throw RemudaError.client("client/snapshot-store", "it lacks the restored snapshot; try again");
  const current = await openSnapshot(archive, file);
  if (typeof current === "string" || !covers(Y.snapshot(readerOf(current).doc), restored))
    throw adminError("admin/not-stored", "a member has replaced the restored snapshot");
  return { ...summary, appendedBytes: missing?.length ?? 0 };
}

async function readHistory(archive: LaneArchive, untilMs = Infinity): Promise<KeptHistory> {
  // The snapshots are read first, so none is ahead of the records.
  const versions = await archive.keptFiles(untilMs);
  const { checkpoint: end } = await archive.index();
  const { batches: all, expired, mark } = await readLane(archive, end, null);
  // It throws for a record that only lacks its key, and so is not damaged.
  recordsOf(archive, all);
  const batches = all.filter(({ committedAtMs }) => committedAtMs <= untilMs);
  const history = new MergedHistory(batches);
  const refusal = history.whole.admit(recordsOf(archive, batches));
  if (refusal) throw refusal;
  const { records, unreadable, lastSealed } = checkRecords(batches);
  let snapshots = 0;
  let current: OpenedSnapshot | null = null;
  for (const [index, version] of versions.entries()) {
    // An upload deletes its member's previous snapshot, which leaves a gap in the numbers.
    const previous = versions[index - 1];
    if (previous && version.number > previous.number + 1) history.noteDeleted(version.place);
    const snapshot = await openSnapshot(archive, version.file, history);
    current = typeof snapshot === "string" ? null : snapshot;
    if (typeof snapshot === "string") {
      unreadable.push({ kind: "snapshot", atMs: version.storedAtMs, code: snapshot });
    } else {
      history.addSnapshot(snapshot.content, snapshot.end);
      snapshots += 1;
    }
  }
  const missing = history.finish(readerOf(current));
  const hasGap = history.hasGap(later(expired, lastSealed));
  if (hasGap) history.keepExcessive();
  return {
    mark,
    whole: history.whole,
    missing,
    end,
    snapshots,
    records,
    unreadable,
    hasGap,
  };
}

/** Returns the code of the error if the snapshot cannot be used. */
async function openSnapshot(
  archive: LaneArchive,
  file: Uint8Array,
  history?: MergedHistory,
): Promise<OpenedSnapshot | string> {
  const snapshot = await archive.open(file);
  if (snapshot instanceof RemudaError) return snapshot.code;
  if (isContent(snapshot.content)) return snapshot;
  history?.noteUnreadable(snapshot.content);
  return "client/not-an-update";
}

function readerOf(snapshot: OpenedSnapshot | null): Replica {
  const reader = new Replica(true);
  if (snapshot) reader.hydrate(snapshot.content, snapshot.end);
  return reader;
}

/** Counts the usable records, and lists the others. `lastSealed` is the last batch that cannot be decrypted. */
function checkRecords(batches: Batch[]): { records: number; unreadable: Unreadable[]; lastSealed: PlaceKey } {
  const [joiner, unreadable] = [new Joiner(), [] as Unreadable[]];
  let [records, lastSealed] = [0, ""];
  for (const { records: all, committedAtMs, end } of batches) {
    for (const { payload, sealed } of all) {
      const update = payload && joiner.take(payload);
      if (!payload) lastSealed = end.place;
      const code = payload ? update && !isUpdate(update) && "client/not-an-update" : (sealed ?? "verify/aead");
      if (code) unreadable.push({ kind: "record", atMs: Number(committedAtMs), code });
      else records += 1;
    }
  }
  return { records, unreadable, lastSealed };
}

async function appendDurably(remuda: Remuda, lane: string, payload: Uint8Array): Promise<void> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  try {
    await abortable({ signal }, async () => (await remuda.append({ lane, payload })).durable);
  } catch (thrown) {
    if (!signal.aborted) throw thrown;
    throw adminError("admin/not-stored", `a record was not durable after ${TIMEOUT_MS / 1_000} seconds`);
  }
}
