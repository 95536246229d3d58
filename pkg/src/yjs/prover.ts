/**
 * Proves that the provider's index left out no batch of a document.
 *
 * A document that is far behind takes its batches from the index, which is quick and unsigned.
 * The prover then replays that stretch of the stream, adds any update that the document lacks, and asks the lane reader.
 */

import { checkpointItem, claimItem, pageItem } from "../cbqs/store/audit-items.js";
import { historyWithheld } from "../cbqs/store/replay.js";
import type { AuditItem, Claimed, FollowedEvent } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { bytesToHex } from "../common/hex.js";
import { NEVER } from "../common/place.js";
import type { Proof } from "../documents/coverage.js";
import { documentError } from "../documents/error.js";
import { type Entry, Joiner, PART } from "../documents/message.js";
import { placeOf, pointOf, readPoint } from "../documents/proof-mark.js";
import type { Link, Links } from "./link.js";
import { OutlineProver } from "./outline-prover.js";
import { authorProblem, readableEntries } from "./records.js";
import { updateEntry } from "./replica.js";
import { Alarm, serialized } from "./scheduling.js";
import { isOrphaned } from "./state.js";
import { contains, isUpdate } from "./updates.js";

/** The batches that one connection replays unasked. That is about 2.5 MB for one document. */
const BUDGET = 5_000;
/** Each lane adds a proof to every checkpoint. */
const MAX_LANES = 32;
/** Documents that open within this time share a replay. */
const DELAY_MS = 1_000;

/** One document's part of a replay. */
interface Task extends Proof {
  link: Link;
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
    private readonly hub: Links,
    private readonly signal: AbortSignal,
  ) {
    this.outline = new OutlineProver(hub, signal, () => this.#alarm.within(0));
    this.#alarm = new Alarm(signal, this.#run);
    for (const { history } of hub.attached) history.noteProof();
  }

  /** Starts a replay soon, if a document needs one. */
  wake(delayMs = DELAY_MS): void {
    this.#alarm.within(delayMs);
    this.outline.wake(delayMs);
  }

  #wantsProof = (link: Link): boolean => {
    const { replica, history, document } = link;
    if (!replica.coverage.needsProof || !this.hub.attached.has(link) || history.proofError) return false;
    const isWorthIt = history.proofWaiters > 0 || isOrphaned(document.state) || (this.#budget > 0 && replica.end);
    return Boolean(isWorthIt && document.observer) && !this.outline.covers(link);
  };

  readonly #run = serialized(async () => {
    const due = [...this.hub.attached]
      .filter(this.#wantsProof)
      .filter(({ document: { state, isSynced } }) => isSynced || (isOrphaned(state) && !state.setback?.problem));
    const asked = due.filter(({ history }) => history.proofWaiters > 0);
    const empty = asked.find(({ replica }) => !replica.end);
    const links = empty ? [empty] : (asked.length > 0 ? asked : due).slice(0, MAX_LANES);
    if (links.length === 0 || this.signal.aborted) return;
    try {
      await (empty ? this.#proveEmpty(empty) : this.#prove(links));
    } catch (thrown) {
      if (this.signal.aborted) return;
      for (const link of links.filter(this.#wantsProof)) fail(link, RemudaError.from(thrown));
    }
    for (const link of links.filter((it) => this.hub.attached.has(it))) {
      if (link.replica.end) link.replica.compact();
      link.document.showVerified([]);
    }
    this.wake(empty ? 0 : DELAY_MS);
  });

  /** Only the index says that the stream has no checkpoint. The document takes any batch that a replay finds. */
  async #proveEmpty({ lane, replica, history }: Link): Promise<void> {
    const { steps } = await this.hub.archive.replay({
      lanes: [lane],
      after: null,
      through: NEVER,
      signal: this.signal,
      onBatch: (batch) => history.follow(batch, batch.after ?? ""),
    });
    if (replica.end) return;
    if (steps.length > 0) throw historyWithheld();
    const { evidence, accept } = replica.coverage.beginProof();
    accept((await this.hub.archive.judge([evidence])).verdicts[0]);
  }

  async #prove(links: Link[]): Promise<void> {
    const isFromStart = links.every(({ replica }) => !replica.coverage.mark.unproven?.after);
    try {
      await this.#replay(links, true);
    } catch (thrown) {
      if (isFromStart || RemudaError.from(thrown).remedy === "retry") throw thrown;
      // A mark may name a checkpoint of another history, from which no replay leads to the document's end.
      await this.#replay(links.filter(this.#wantsProof), false).catch((second: unknown) =>
        Promise.reject(RemudaError.from(second).evidence ? second : thrown),
      );
    }
  }

  /**
   * Ends when every goal is reached, or early with the progress so far. Throws if a proof has failed.
   * With `trustsMarks`, a document skips the batches that its mark calls proven.
   */
  async #replay(links: Link[], trustsMarks: boolean): Promise<void> {
    const { archive } = this.hub;
    const all = links.map((link) => taskOf(link, trustsMarks));
    const isCurrent = (task: Task): boolean => task.isCurrent() && !task.link.history.proofError;
    const isWanted = (task: Task): boolean => !this.signal.aborted && isCurrent(task) && this.#wantsProof(task.link);
    const coverages = all.map(({ evidence }) => evidence);
    const { next } = await archive.judge(trustsMarks ? coverages : coverages.map((it) => ({ ...it, proven: "" })));
    if (!all.some(isWanted)) return;
    let wasStopped = false;
    const replayed =
      next &&
      (await archive.replay({
        lanes: [...new Set(links.map(({ lane }) => lane))],
        after: readPoint(next.after),
        through: next.through,
        onBatch: (batch) => {
          this.#budget -= 1;
          for (const task of all.filter(isCurrent)) {
            if (!trustsMarks || batch.end.place > placeOf(task.evidence.proven)) take(task, batch);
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
      const verdict = verdicts[index];
      if (!isCurrent(task) || task.accept(verdict, wasStopped)) continue;
      if (verdict?.kind === "mixed") mixed.push(this.#rollBack(task));
      else failed ??= [task, verdict?.kind === "pending" && task.ahead.length > 0];
    }
    await Promise.all(mixed);
    if (!failed) return;
    const [{ fork }, isShort] = failed;
    if (fork) throw await archive.withEvidence(secondHistory(), fork);
    throw isShort ? historyWithheld() : secondHistory();
  }

  /** The document has content that its history lacks, as after a restored backup. */
  async #rollBack({ link, isCurrent, fork }: Task): Promise<void> {
    let error = documentError("client/stream-rolled-back");
    // The rows are the only other copy of the evidence, so it is stored before they are cleared.
    if (fork) error = await this.hub.archive.withEvidence(error, fork);
    if (!isCurrent()) return;
    link.history.rebase();
    fail(link, error);
    this.hub.wake();
  }
}

function taskOf(link: Link, trustsMarks: boolean): Task {
  const { coverage } = link.replica;
  const ahead = coverage.sources.sort((one, other) => (one.place < other.place ? 1 : -1));
  return { ...coverage.beginProof(trustsMarks), link, ahead, joiner: new Joiner() };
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

function secondHistory(): RemudaError {
  return new RemudaError({
    code: "verify/checkpoint-predecessor",
    remedy: "surface",
    meaning: "The provider's proof is of another history than this document. Tell its operator.",
  });
}

function fail({ history, document }: Link, error: RemudaError): void {
  history.noteProof(error);
  if (error.code !== "client/no-range-reads") document.report(error);
  document.changed();
}

/** Adds the updates of a batch that the document lacks. */
function take({ link, evidence, joiner, ahead }: Task, batch: FollowedEvent): void {
  const { document, replica } = link;
  const records = batch.records.filter(({ lane }) => lane === link.lane && batch.end.place <= placeOf(evidence.goal));
  const entries = readableEntries({ ...batch, records });
  const problem = records.map(authorProblem).find(Boolean) ?? replica.admit(entries);
  if (problem) {
    fail(link, problem);
    return;
  }
  if (entries.length < records.length) evidence.unreadable.push(pointOf(batch.end));
  const isPart = ([payload]: Entry): boolean => payload[0] === PART;
  const missing = entries.flatMap((entry): Entry[] => {
    const update = joiner.take(...entry);
    if (!update || !isUpdate(update) || contains(replica.doc, update)) return [];
    return [isPart(entry) ? updateEntry(update) : entry];
  });
  // The other parts of an update may lie outside this replay, so the replica joins them.
  if (entries.some(isPart)) document.addVerified(entries.filter(isPart));
  replica.joiner.expire(Number(batch.committedAtMs));
  if (missing.length > 0) document.addVerified(missing);
  // An update that builds on nothing, or that every reader refuses, always seems to be missing.
  if (!missing.some(([payload]) => contains(replica.doc, payload.subarray(1)))) return;
  link.publisher.replace();
  void omission(link, batch, [...ahead]).then((error) => document.report(error));
}

/** Without a false claim, nothing that is signed shows whether the provider or a snapshot's author left edits out. */
async function omission({ stream, lane }: Link, batch: FollowedEvent, sources: Claimed[]): Promise<RemudaError> {
  const meaning = "The provider's index left out edits of this document. They were added. Tell its operator.";
  const error = new RemudaError({ code: "client/index-incomplete", remedy: "surface", meaning });
  for (const { claim } of sources) {
    // The omission itself must be reported, even if the worker has just ended.
    if (claim && (await stream.archive.denies(claim, lane, batch.end.place).catch(() => false)))
      return stream.archive.withEvidence(error, [claimItem(claim), proofItem(batch)]);
  }
  return error;
}
