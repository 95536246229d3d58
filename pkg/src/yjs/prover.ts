/**
 * Proves that the provider's index left out no batch of a document.
 *
 * A document that is far behind takes its batches from the index, which is quick and unsigned.
 * The prover then replays that stretch of the stream, adds any update that the document lacks, and asks the lane reader.
 */

import { checkpointItem, claimItem, pageItem } from "../cbqs/store/audit-items.js";
import type { StoreClient } from "../cbqs/store/client.js";
import { historyWithheld } from "../cbqs/store/replay.js";
import type { AuditItem, Claimed, FollowedEvent, LaneCoverage, LaneVerdict } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { bytesToHex } from "../common/hex.js";
import { NEVER } from "../common/place.js";
import { markOf } from "../documents/coverage.js";
import { documentError } from "../documents/error.js";
import { type Entry, Joiner, PART } from "../documents/message.js";
import { PROVEN, placeOf, pointOf, readPoint } from "../documents/proof-mark.js";
import { authorProblem } from "./author-problem.js";
import type { Document } from "./document.js";
import { OutlineProver, type OutlineProverOwner } from "./outline-prover.js";
import { updateEntry } from "./replica.js";
import { Alarm, serialized } from "./scheduling.js";
import { contains, isUpdate } from "./updates.js";

/** The batches that one connection replays unasked. That is about 2.5 MB for one document. */
const BUDGET = 5_000;
/** Each lane adds a proof to every checkpoint. */
const MAX_LANES = 32;
/** Documents that open within this time share a replay. */
const DELAY_MS = 1_000;

export interface ProverOwner extends OutlineProverOwner {
  readonly archive: OutlineProverOwner["archive"] & Pick<StoreClient, "withEvidence">;
  /** Lets documents catch up again. */
  wake(): void;
}

/** One document's part of a replay. It is void once the replica's `revision` has changed. */
interface Task {
  document: Document;
  revision: number;
  coverage: LaneCoverage;
  joiner: Joiner;
  /** The replica's sources that the replay has not passed yet, latest first. */
  ahead: Claimed[];
  /** The evidence that one of the sources is of another history than the replay. */
  fork?: AuditItem[];
}

/** Lives as long as one connection. */
export class Prover {
  /** It comes first. A replay proves only the documents that it leaves. */
  readonly outline: OutlineProver;
  #budget = BUDGET;
  readonly #alarm: Alarm;

  constructor(
    private readonly owner: ProverOwner,
    private readonly signal: AbortSignal,
  ) {
    this.outline = new OutlineProver(owner, signal, () => this.#alarm.within(0));
    this.#alarm = new Alarm(signal, this.#run);
    for (const { history } of owner.documents) history.proofError = null;
  }

  /** Starts a replay soon, if a document needs one. */
  wake(delayMs = DELAY_MS): void {
    this.#alarm.within(delayMs);
    this.outline.wake(delayMs);
  }

  #wantsProof = (document: Document): boolean => {
    const { replica, history, observer, isAttached } = document;
    return (
      Boolean(replica.completeness === "indexed" && isAttached && !history.proofError && observer) &&
      (history.proofWaiters > 0 || history.orphanedAtMs !== null || (this.#budget > 0 && replica.end !== null)) &&
      !this.outline.covers(document)
    );
  };

  readonly #run = serialized(async () => {
    const due = [...this.owner.documents]
      .filter(this.#wantsProof)
      .filter(({ history }) => history.synced || (history.orphanedAtMs !== null && !history.problem));
    const asked = due.filter(({ history }) => history.proofWaiters > 0);
    const empty = asked.find(({ replica }) => !replica.end);
    const documents = empty ? [empty] : (asked.length > 0 ? asked : due).slice(0, MAX_LANES);
    if (documents.length === 0 || this.signal.aborted) return;
    try {
      await (empty ? this.#proveEmpty(empty) : this.#prove(documents));
    } catch (thrown) {
      if (this.signal.aborted) return;
      for (const document of documents.filter(this.#wantsProof)) fail(document, RemudaError.from(thrown));
    }
    for (const document of documents.filter(({ isAttached }) => isAttached)) {
      if (document.replica.end) document.replica.compact();
      document.showVerified([]);
    }
    this.wake(empty ? 0 : DELAY_MS);
  });

  /** Only the index says that the stream has no checkpoint. The document takes any batch that a replay finds. */
  async #proveEmpty({ lane, replica, history }: Document): Promise<void> {
    const { steps } = await this.owner.archive.replay({
      lanes: [lane],
      after: null,
      through: NEVER,
      signal: this.signal,
      onBatch: (batch) => history.follow(batch, batch.after ?? ""),
    });
    if (replica.end) return;
    if (steps.length > 0) throw historyWithheld();
    replica.prove(PROVEN);
  }

  async #prove(documents: Document[]): Promise<void> {
    const tasks = documents.map(taskOf);
    const isFromStart = tasks.every(({ coverage }) => coverage.proven === "");
    try {
      await this.#replay(tasks, true);
    } catch (thrown) {
      if (isFromStart || RemudaError.from(thrown).remedy === "retry") throw thrown;
      // A mark may name a checkpoint of another history, from which no replay leads to the document's end.
      await this.#replay(documents.filter(this.#wantsProof).map(taskOf), false).catch((second: unknown) =>
        Promise.reject(RemudaError.from(second).evidence ? second : thrown),
      );
    }
  }

  /**
   * Ends when every goal is reached, or early with the progress so far. Throws if a proof has failed.
   * With `trustsMarks`, a document skips the batches that its mark calls proven.
   */
  async #replay(all: Task[], trustsMarks: boolean): Promise<void> {
    const { archive } = this.owner;
    const isCurrent = ({ document, revision }: Task): boolean =>
      document.replica.revision === revision && !document.history.proofError;
    const isWanted = (task: Task): boolean =>
      !this.signal.aborted && isCurrent(task) && this.#wantsProof(task.document);
    const coverages = all.map(({ coverage }) => Object.assign(coverage, { skipsProven: trustsMarks }));
    const { next } = await archive.judge(trustsMarks ? coverages : coverages.map((it) => ({ ...it, proven: "" })));
    if (!all.some(isWanted)) return;
    let wasStopped = false;
    const replayed =
      next &&
      (await archive.replay({
        lanes: [...new Set(all.map(({ document }) => document.lane))],
        after: readPoint(next.after),
        through: next.through,
        onBatch: (batch) => {
          this.#budget -= 1;
          for (const task of all.filter(isCurrent)) {
            if (!trustsMarks || batch.end.place > placeOf(task.coverage.proven)) take(task, batch, archive);
            pass(task, batch);
          }
        },
        isDone: () => {
          wasStopped = !all.some(isWanted);
          return wasStopped;
        },
      }));
    const { verdicts } = await archive.judge(coverages, replayed ?? undefined);
    const mixed: Promise<void>[] = [];
    let failed: [task: Task, isShort: boolean] | undefined;
    for (const [index, task] of all.entries()) {
      const verdict = verdicts[index] as LaneVerdict;
      const mark = markOf(verdict, task.coverage.goal);
      if (!isCurrent(task)) continue;
      if (verdict.kind === "mixed") mixed.push(this.#rollBack(task));
      else if (mark && (verdict.kind !== "pending" || wasStopped)) task.document.replica.prove(mark);
      else failed ??= [task, mark !== null && task.ahead.length > 0];
    }
    await Promise.all(mixed);
    if (!failed) return;
    const [{ fork }, isShort] = failed;
    if (fork) throw await archive.withEvidence(secondHistory(), fork);
    throw isShort ? historyWithheld() : secondHistory();
  }

  /** The document has content that its history lacks, as after a restored backup. */
  async #rollBack({ document, revision, fork }: Task): Promise<void> {
    let error = documentError("client/stream-rolled-back");
    // The rows are the only other copy of the evidence, so it is stored before they are cleared.
    if (fork) error = await this.owner.archive.withEvidence(error, fork);
    if (document.replica.revision !== revision) return;
    document.rebase();
    fail(document, error);
    this.owner.wake();
  }
}

function taskOf(document: Document): Task {
  const { revision, coverage, sources } = document.replica;
  const ahead = sources.sort((one, other) => (one.place < other.place ? 1 : -1));
  return { document, revision, coverage, ahead, joiner: new Joiner() };
}

const proofItem = ({ proof }: FollowedEvent): AuditItem => pageItem(bytesToHex(proof ?? new Uint8Array()));

/** Collects the evidence for a verdict of two histories: a source whose place the batch has passed with another digest. */
function pass(task: Task, batch: FollowedEvent): void {
  const { end, after } = batch;
  while ((task.ahead.at(-1)?.place ?? NEVER) <= end.place) {
    const own = task.ahead.pop() as Claimed;
    if (own.place > (after ?? "") && own.checkpoint !== end.checkpoint)
      task.fork ??= [checkpointItem(own), proofItem(batch)];
  }
}

/** Whether a claim says that the lane has no record at a place. The offsets are those of `spec/CLAIMS.md`. */
function denies(claim: string, lane: string, place: string): boolean {
  const at = claim.indexOf(lane, 442) + 64;
  const [floor, head, laneHead] = [354, 386, at].map((start) => claim.slice(start, start + 32)) as [
    string,
    string,
    string,
  ];
  return at > 64 && floor <= place && laneHead <= place && place < head;
}

function secondHistory(): RemudaError {
  return new RemudaError({
    code: "verify/checkpoint-predecessor",
    remedy: "surface",
    meaning: "The provider's proof is of another history than this document. Tell its operator.",
  });
}

function fail(document: Document, error: RemudaError): void {
  document.history.proofError = error;
  if (error.code !== "client/no-range-reads") document.report(error);
  document.changed();
}

/** Adds the updates of a batch that the document lacks. */
function take(
  { document, coverage, joiner, ahead }: Task,
  batch: FollowedEvent,
  archive: ProverOwner["archive"],
): void {
  const { end, records, committedAtMs } = batch;
  const { replica, lane } = document;
  const own = records.filter((record) => record.lane === lane && end.place <= placeOf(coverage.goal));
  const problem = own.map(authorProblem).find(Boolean);
  if (problem) {
    fail(document, problem);
    return;
  }
  if (own.some(({ payload }) => !payload)) coverage.unreadable.push(pointOf(end));
  const missing = own.flatMap((record): Entry[] => {
    const update = record.payload && joiner.take(record.payload, Number(committedAtMs));
    if (!update || !isUpdate(update) || contains(replica.doc, update)) return [];
    return [
      record.payload?.[0] === PART
        ? updateEntry(update)
        : [record.payload as Uint8Array, Number(committedAtMs), record],
    ];
  });
  // The other parts of an update may lie outside this replay, so the replica joins them.
  const pieces = own.flatMap((it): Entry[] =>
    it.payload?.[0] === PART ? [[it.payload, Number(committedAtMs), it]] : [],
  );
  if (pieces.length > 0) document.addVerified(pieces);
  replica.joiner.expire(Number(committedAtMs));
  if (missing.length === 0) return;
  document.addVerified(missing);
  // An update that builds on nothing, or that every reader refuses, always seems to be missing.
  if (!missing.some(([payload]) => contains(replica.doc, payload.subarray(1)))) return;
  document.publisher.replace();
  const error = new RemudaError({
    code: "client/index-incomplete",
    remedy: "surface",
    meaning: "The provider's index left out edits of this document. They were added. Tell its operator.",
  });
  // Without a false claim, nothing that is signed shows whether the provider or a snapshot's author left them out.
  const claim = ahead.find(({ claim }) => claim && denies(claim, lane, end.place))?.claim;
  if (claim) void archive.withEvidence(error, [claimItem(claim), proofItem(batch)]).then((it) => document.report(it));
  else document.report(error);
}
