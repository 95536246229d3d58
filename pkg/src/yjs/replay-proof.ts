/** Replays the unproven stretch of some documents, adds any update that they lack, and asks the lane reader. */

import { historyWithheld } from "../cbqs/page/store/replay.js";
import { checkpointItem, claimItem, pageItem } from "../cbqs/store/audit-items.js";
import type { AuditItem, Claimed, FollowedEvent } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { bytesToHex } from "../common/hex.js";
import { NEVER } from "../common/place.js";
import { costOf } from "../documents/cost.js";
import type { Proof } from "../documents/coverage.js";
import { documentError } from "../documents/error.js";
import { type Entry, Joiner, PART } from "../documents/message.js";
import { placeOf, pointOf, readPoint } from "../documents/proof-mark.js";
import type { Link, Links } from "./link.js";
import { authorProblem, readableEntries } from "./records.js";
import type { Replica } from "./replica.js";
import { contains, isUpdate } from "./updates.js";

/** One document's part of a replay. */
interface Task extends Proof {
  link: Link;
  joiner: Joiner;
  /** The replica's sources that the replay has not passed yet, latest first. */
  ahead: Claimed[];
  /** The evidence that one of the sources is of another history than the replay. */
  fork?: AuditItem[];
}

export class ReplayProof {
  constructor(
    private readonly hub: Links,
    private readonly stalled: AbortSignal,
    private readonly wants: (link: Link) => boolean,
    private readonly onBatch: () => void,
  ) {}

  /** Only the index says that the stream has no checkpoint. The document takes any batch that a replay finds. */
  async proveEmpty(link: Link): Promise<void> {
    const { lane, replica, history } = link;
    const { steps } = await this.hub.archive.replay({
      lanes: [lane],
      after: null,
      through: NEVER,
      signal: this.stalled,
      onBatch: (batch) => this.hub.attached.has(link) && history.follow(batch, batch.after ?? ""),
    });
    if (replica.end || !this.wants(link)) return;
    if (steps.length > 0) throw historyWithheld();
    const { evidence, accept } = replica.coverage.beginProof();
    accept((await this.hub.archive.judge([evidence])).verdicts[0]);
  }

  async prove(links: Link[]): Promise<void> {
    const isFromStart = links.every(({ replica }) => !replica.coverage.mark.unproven?.after);
    try {
      await this.#replay(links, true);
    } catch (thrown) {
      if (isFromStart || RemudaError.from(thrown).remedy === "retry") throw thrown;
      // A mark may name a checkpoint of another history, from which no replay leads to the document's end.
      await this.#replay(links.filter(this.wants), false).catch((second: unknown) =>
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
    const isWanted = (task: Task): boolean => isCurrent(task) && this.wants(task.link);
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
        signal: this.stalled,
        onBatch: (batch) => {
          this.onBatch();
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
    link.history.noteProof(error);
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

/** Adds the updates of a batch that the document lacks. */
function take({ link, evidence, joiner, ahead }: Task, batch: FollowedEvent): void {
  const { document, replica } = link;
  const records = batch.records.filter(({ lane }) => lane === link.lane && batch.end.place <= placeOf(evidence.goal));
  const entries = readableEntries({ ...batch, records });
  const problem = records.map(authorProblem).find(Boolean) ?? replica.admit(entries);
  if (problem) {
    link.history.noteProof(problem);
    return;
  }
  if (entries.length < records.length) evidence.unreadable.push(pointOf(batch.end));
  const isPart = ([payload]: Entry): boolean => payload[0] === PART;
  const earlierParts = joiner.unfinished();
  const missing = new Map<Entry, Uint8Array>();
  for (const entry of entries) {
    const update = joiner.take(...entry);
    if (update && lacks(replica, update)) missing.set(entry, update);
  }
  // The replica joins the parts itself: its rules need their signers, and other parts may lie outside this replay.
  const offered = entries.filter((entry) => isPart(entry) || missing.has(entry));
  // It may have dropped the parts of earlier batches as abandoned.
  if ([...missing.keys()].some(isPart)) offered.unshift(...earlierParts);
  if (offered.length > 0) document.addVerified(offered);
  replica.joiner.expire(Number(batch.committedAtMs));
  // An update that builds on nothing, or that every reader refuses, always seems to be missing.
  if (![...missing.values()].some((update) => isUpdate(update) && contains(replica.doc, update))) return;
  link.publisher.replace();
  void omission(link, batch, [...ahead]).then((error) => document.report(error));
}

/** An update above the limits counts, so that the replica records it as left out. A malformed one does not. */
function lacks(replica: Replica, update: Uint8Array): boolean {
  return isUpdate(update) ? !contains(replica.doc, update) : costOf(update).verdict === "excessive";
}

/** Without a false claim, nothing that is signed shows whether the provider or a snapshot's author left edits out. */
async function omission({ stream, lane }: Link, batch: FollowedEvent, sources: Claimed[]): Promise<RemudaError> {
  const error = new RemudaError({
    code: "client/index-incomplete",
    remedy: "surface",
    meaning: "The provider's index left out edits of this document. They were added. Tell its operator.",
  });
  for (const { claim } of sources) {
    // The omission itself must be reported, even if the worker has just ended.
    if (claim && (await stream.archive.denies(claim, lane, batch.end.place).catch(() => false)))
      return stream.archive.withEvidence(error, [claimItem(claim), proofItem(batch)]);
  }
  return error;
}
