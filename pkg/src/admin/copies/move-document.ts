/** Moving one document to a stream with other members and keys (§16.2). */
import type { Remuda } from "../../cbqs/page/remuda.js";
import { storeClient } from "../../cbqs/page/store/client.js";
import type { DurableAppend } from "../../cbqs/types.js";
import { type Abortable, abortable } from "../../common/abort.js";
import { invalid } from "../../common/arguments.js";
import type { RemudaError } from "../../common/error.js";
import { placeKey } from "../../common/place.js";
import { Alarm } from "../../common/scheduling.js";
import { isTable } from "../../documents/author-table.js";
import { deletedError, documentError } from "../../documents/error.js";
import { encode, UPDATE } from "../../documents/message.js";
import { UNPROVABLE } from "../../documents/proof-mark.js";
import { type Lanes, laneNonce, lanesOf } from "../../yjs/lanes.js";
import type { Room } from "../../yjs/types.js";
import { mapParallel } from "../base/each.js";
import { adminError } from "../base/error.js";
import { TIMEOUT_MS } from "../provider/chain.js";
import { whenOpen } from "../provider/session.js";
import { type LaneIndex, LaneStore } from "../records/archive.js";
import { type Copy, copiesOf } from "../records/copy-authors.js";
import { closeOnce } from "../records/copy-lanes.js";
import { markEnd } from "../records/end-place.js";
import { recordsBeside } from "../records/lacked-edits.js";
import { type Goal, readLane, recordsOf } from "../records/read-lane.js";
import { Tally } from "../records/tally.js";
import { EMPTY_UPDATE, ensureSnapshot, firstBatch, marksOf, snapshotRecords } from "./copy-snapshot.js";
import { editsLackedBy, hasDeletions, unlessCopied, withoutDeleted } from "./deleted-text.js";
import { requireProtection } from "./protection.js";

/** Appends that await their receipt together. */
const WINDOW = 256;

/** Options of `moveDocument`: the Yjs document, and a client of each stream. */
export interface MoveDocumentOptions extends Abortable {
  /** A client of the document's stream that may close lanes, such as `await stream.connect()`. */
  from: Remuda;
  /** A client of the other stream that may append and create lanes. */
  to: Remuda;
  /** The document, as `RemudaProvider` takes it. */
  document: Room;
  /** Its name in the other stream. Defaults to the same name. A document that has this name is merged with it. */
  as?: string;
  /** A Yjs update to move too, such as `Y.encodeStateAsUpdate(doc)` of an open copy. It also stands in for lost history. */
  include?: Uint8Array;
  /** Pass false to move a document of an encrypted stream to an unencrypted one, whose provider can read it. */
  encrypted?: boolean;
  /** Pass false to move a document of a stream with authors to one without, which drops its authors. */
  authors?: boolean;
  /** Sends members to the copy. It runs after the copy is verified and before the original is closed, maybe more than once. */
  redirect?(moved: MovedDocument): unknown;
}

/** Where `moveDocument` put the document. */
export interface MovedDocument {
  /** The document's lane in the other stream. */
  lane: string;
}

/**
 * Copies a document, verifies the copy, calls `redirect`, and closes the original. After any failure, call it again.
 * Members of the old stream can still read the text up to the move. The copy lacks the text that was deleted before the move.
 * Without `include`, it throws `admin/no-document`, and `client/history-missing` if a part is lost or was deleted before it was copied.
 */
export function moveDocument(options: MoveDocumentOptions): Promise<MovedDocument> {
  return abortable({ ...options }, async () => {
    const { from, to, document, as = document, include, redirect, signal } = checkOptions(options);
    await Promise.all([whenOpen(from), whenOpen(to)]);
    const [oldLanes, { document: lane }] = await Promise.all([lanesOf(from, document), lanesOf(to, as)]);
    const oldLane = oldLanes.document;
    if (oldLane === lane) throw invalid("to", "a client of another stream", "the same stream");
    requireProtection(from, to, options);
    const exists = await hasLane(from, oldLane);
    if (!exists && !include) throw adminError("admin/no-document", JSON.stringify(document));
    const [source, target] = [new LaneStore(storeClient(from), oldLane), new LaneStore(storeClient(to), lane)];
    let wasDeletedAtStart: boolean | undefined;
    const copy = async (closedAt: string | undefined): Promise<void> => {
      const index = await source.index();
      wasDeletedAtStart ??= Boolean(index.deleted);
      const snapshot = await source.snapshot(index);
      const { goal, isSigned } = await endOf(from, source, oldLanes, closedAt);
      const { batches, floor, lastLost, mark } = await readLane(source, goal, snapshot);
      if (lastLost > (snapshot?.end.place ?? "") && !include) throw lossError(index);
      const { hasAuthors } = target.client;
      const standIn = snapshot && hasDeletions(snapshot) ? snapshot : null;
      const kept = standIn ? recordsBeside(standIn, source, batches) : recordsOf(source, batches);
      // A deletion during the move has erased any edit since the first copy.
      if (index.deleted && !wasDeletedAtStart && kept.length === 0 && !include) throw deletedError();
      // An earlier release keeps a deleted document's records, and a provider may claim a deletion falsely.
      const needed = index.deleted ? await editsLackedBy(target, kept) : kept;
      // A move that has copied the document can be repeated after its deletion.
      const isWithheld = wasDeletedAtStart && (needed.length > 0 || !(await hasLane(to, lane)));
      if (isWithheld && !include) throw deletedError();
      const [stored = [], edits = [], given = []] = await withoutDeleted([
        snapshot?.entries ?? [],
        isWithheld ? [] : needed,
        include ? [[encode(UPDATE, [], include), 0]] : [],
      ]);
      const base = await snapshotRecords(await unlessCopied(target, stored), hasAuthors);
      const included = await snapshotRecords(given, hasAuthors);
      const records = copiesOf(edits).map(({ messageId: _, ...record }) => record);

      const nonce = await laneNonce(as, "document");
      if (nonce && !(await hasLane(to, lane))) await to.createLane({ laneNonce: nonce });
      // The provider then keeps the records beyond retention, until a member's snapshot has them with their authors.
      await target.client.heads({ lanes: [], documents: [lane] });
      // A member cannot sign for others, and can only vouch for them in a snapshot.
      const tables = hasAuthors ? (snapshot?.entries.filter(isTable) ?? []) : [];
      const marks = [...marksOf(snapshot, isSigned && !isWithheld ? mark : UNPROVABLE), ...tables];
      if (marks.length > 0) {
        // The snapshot needs a checkpoint before the copied records.
        await appendLacking(to, target, [{ payload: EMPTY_UPDATE, signAs: null }]);
        await ensureSnapshot(target, [], marks, () => firstBatch(target.client, [lane]));
      }
      // The first record with some content names its author. Only the snapshot knows the authors of the records that are left out.
      await appendLacking(to, target, [
        ...(floor || standIn ? [...base, ...records] : [...records, ...base]),
        ...included,
      ]);
    };
    await copy("");
    signal?.throwIfAborted();
    await redirect?.({ lane });
    const oldNonce = await laneNonce(document, "document");
    // A document gets its lane at the first edit. Without a closed lane, that edit would start a second original.
    if (!exists && oldNonce) await from.createLane({ laneNonce: oldNonce });
    const closed = await closeOnce(from, oldLane);
    // Members may have written until the lane was closed.
    await copy(closed?.place);
    return { lane };
  });
}

function lossError({ deleted }: LaneIndex): RemudaError {
  if (deleted) return deletedError();
  return documentError("client/history-missing", "restore the document first, or pass a copy as `include`");
}

/**
 * The end of the source stream, which a new lane marks. A grant for single lanes cannot create one.
 * Its holder has the receipt of closing the lane at `closedAt`, or appends an empty update to one of the document's lanes.
 * With neither, it takes the provider's head. That leaves the last copy unproven; the first one passes an empty `closedAt`.
 */
async function endOf(
  from: Remuda,
  source: LaneStore,
  { document, awareness }: Lanes,
  closedAt: string | undefined,
): Promise<{ goal: Goal | null; isSigned: boolean }> {
  const { lanes, canAppend } = await source.client.permissions();
  if (!lanes) return { goal: (await markEnd(from, "fast")).goal ?? null, isSigned: true };
  for await (const { lane, status } of canAppend && !closedAt ? from.lanes() : []) {
    if (status === "closed" || !lanes.includes(lane) || ![document, awareness].includes(lane)) continue;
    const [{ brokerEpoch, sequence, evidence }] = (await appendAll(from, lane, [{ payload: EMPTY_UPDATE }])) as [
      DurableAppend,
    ];
    return { goal: { place: placeKey(brokerEpoch, sequence), checkpoint: evidence }, isSigned: true };
  }
  for (const endMs = performance.now() + TIMEOUT_MS; ; await from.wait(100)) {
    const { checkpoint } = await source.index();
    if ((checkpoint?.place ?? "") >= (closedAt ?? "")) return { goal: checkpoint, isSigned: closedAt !== undefined };
    if (performance.now() > endMs)
      throw adminError("admin/copy-incomplete", "its head lies before the closing of the lane");
  }
}

/** Appends the records that the target lacks, in order, and reads them back. */
async function appendLacking(to: Pick<Remuda, "append">, target: LaneStore, records: Copy[]): Promise<void> {
  const { lane } = target;
  const findLacking = async (): Promise<Copy[]> => {
    const [present, lacking] = [new Tally(), [] as Copy[]];
    const { batches } = await target.batches(await target.index(), "");
    for (const { payload } of batches.flatMap((batch) => batch.records)) if (payload) await present.add(lane, payload);
    for (const record of records) if (!(await present.remove(lane, record.payload))) lacking.push(record);
    return lacking;
  };
  const lacking = await findLacking();
  await appendAll(to, lane, lacking);
  if (lacking.length > 0 && (await findLacking()).length > 0)
    throw adminError("admin/migration-mismatch", `lane ${lane}`);
}

async function appendAll(remuda: Pick<Remuda, "append">, lane: string, records: Copy[]): Promise<DurableAppend[]> {
  const stalled = new AbortController();
  const { signal } = stalled;
  const giveUp = (): void => stalled.abort(adminError("admin/not-stored", `lane ${lane} took no records for a minute`));
  const alarm = new Alarm(signal, giveUp);
  const append = async (record: Copy): Promise<DurableAppend> => {
    const durable = await abortable(
      { signal },
      async () => (await remuda.append({ ...record, lane, ordered: true })).durable,
    );
    alarm.postpone(2 * TIMEOUT_MS);
    return durable;
  };
  alarm.within(2 * TIMEOUT_MS);
  try {
    return await mapParallel(records, WINDOW, append);
  } finally {
    alarm.cancel();
  }
}

function checkOptions(options: MoveDocumentOptions): MoveDocumentOptions {
  for (const name of ["from", "to"] as const)
    if (typeof options?.[name]?.createLane !== "function")
      throw invalid(name, "the result of `connect()` or `stream.connect()`", options?.[name]);
  const { document, as = document, include, redirect } = options;
  if (typeof document !== "string" && !document?.awareness)
    throw invalid("document", "a name or { document, awareness }", document);
  if (typeof as !== "string") throw invalid("as", "the document's new name", as);
  if (include !== undefined && !ArrayBuffer.isView(include)) throw invalid("include", "a Yjs update", include);
  if (redirect !== undefined && typeof redirect !== "function") throw invalid("redirect", "a function", redirect);
  return options;
}

async function hasLane(remuda: Remuda, wanted: string): Promise<boolean> {
  for await (const { lane } of remuda.lanes()) if (lane === wanted) return true;
  return false;
}
