/**
 * Decides when to prove that the provider's index left out no batch of a document.
 *
 * A document that is far behind takes its batches from the index, which is quick and unsigned. The owner's summary and
 * the stream's outline then confirm all documents in one pass. A replay proves the others, and finds the cause of any difference.
 */
import { ceilingMs } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { isDamage } from "../common/failure.js";
import { Alarm, serialized } from "../common/scheduling.js";
import type { Proof } from "../documents/coverage.js";
import { noProgressError } from "../documents/error.js";
import type { Link, Links } from "./link.js";
import { loadLate } from "./load-late.js";
import { isOrphaned } from "./state.js";

/** A client that has opened more documents than this never replays recent records, and asks for compact answers. */
export const MANY_DOCUMENTS = 8;
/** Any other client replays a stretch of fewer records, which also compares their content. */
const SHORT_RECORDS = 512;
/** Each lane adds a proof to every checkpoint of a replay. */
const MAX_LANES = 32;
/** Documents that open within these times share a replay, or a pass over the outline. */
const [REPLAY_DELAY_MS, OUTLINE_DELAY_MS] = [1_000, 100];
/** After this many failures in a row, the connection does without the outline. A foreign provider lacks it. */
const MAX_FAILURES = 3;
/** A proof is reported if it gains fewer batches than this in as many seconds. */
const PATIENCE = 30;

interface Method {
  readonly alarm: Alarm;
  /** The batches that it may still download unasked. That is about 2.5 MB in a connection. */
  budget: number;
  /** The failed attempts in a row. */
  failures: number;
  /** The seconds without progress. Those of a pass continue after a request has timed out. */
  seconds: number;
}

type Prove = (stalled: AbortSignal, spend: (batches: number) => void) => Promise<void>;

/** Lives as long as one connection. */
export class Prover {
  readonly #replays: Method;
  readonly #passes: Method;
  /** The proofs that the outline has left to a replay. */
  readonly #left = new WeakMap<Link, Proof>();

  constructor(
    private readonly hub: Links,
    private readonly signal: AbortSignal,
  ) {
    this.#replays = { alarm: new Alarm(signal, this.#replay), budget: 5_000, failures: 0, seconds: 0 };
    this.#passes = { alarm: new Alarm(signal, this.#pass), budget: 40_000, failures: 0, seconds: 0 };
    for (const { history } of hub.attached) history.noteProof();
  }

  /** Starts a proof soon, if a document needs one. */
  wake(delayMs = REPLAY_DELAY_MS): void {
    this.#replays.alarm.within(delayMs);
    this.#passes.alarm.within(this.hub.usesOutline ? Math.min(delayMs, OUTLINE_DELAY_MS) : delayMs);
  }

  readonly wantsOutline = (link: Link): boolean => this.#methodOf(link) === this.#passes;
  readonly #wantsReplay = (link: Link): boolean => this.#methodOf(link) === this.#replays;

  /** How the document is to be proven, once it is synced. Null if it needs no proof, or must wait for one. */
  #methodOf(link: Link): Method | null {
    const { replica, history, document } = link;
    if (!replica.coverage.needsProof || !this.hub.attached.has(link) || this.signal.aborted) return null;
    const replay = document.observer && !history.proofError ? this.#replays : null;
    // Only a replay finds the update that an orphan waits for.
    if (isOrphaned(document.state)) return replay;
    const hasPass = (this.hub.usesOutline || (replay && !isShort(link))) && this.#passes.failures < MAX_FAILURES;
    const method = hasPass && replica.end && !this.#left.get(link)?.isCurrent() ? this.#passes : replay;
    return method && (history.proofWaiters > 0 || (method.budget > 0 && replica.end)) ? method : null;
  }

  readonly #pass = serialized(async () => {
    const links = [...this.hub.attached].filter((link) => link.document.isSynced && this.wantsOutline(link));
    if (links.length === 0) return;
    // A replay meets the same fault, and reports it with its evidence.
    await this.#attempt(this.#passes, links, async (_, spend) => {
      const { Pass } = await loadLate();
      const pass = new Pass(this.hub.archive, this.signal, (batches) => {
        spend(batches);
        return links.some(this.wantsOutline);
      });
      const left = await pass.prove(links, this.hub.permissions?.lanes === null);
      for (const [link, proof] of left) this.#left.set(link, proof);
    });
    // A publisher may have waited for this pass.
    for (const { document } of this.hub.attached) document.changed();
    this.#passes.alarm.retryWithin(ceilingMs(this.#passes.failures));
    this.#replays.alarm.within(0);
  });

  readonly #replay = serialized(async () => {
    const due = [...this.hub.attached]
      .filter(this.#wantsReplay)
      .filter(({ document: { state, isSynced } }) => isSynced || (isOrphaned(state) && !state.setback?.problem));
    const asked = due.filter(({ history }) => history.proofWaiters > 0);
    const empty = asked.find(({ replica }) => !replica.end);
    const links = empty ? [empty] : (asked.length > 0 ? asked : due).slice(0, MAX_LANES);
    if (links.length === 0) return;
    const error = await this.#attempt(this.#replays, links, async (stalled, spend) => {
      const { ReplayProof } = await loadLate();
      const proof = new ReplayProof(this.hub, stalled, this.#wantsReplay, () => spend(1));
      await (empty ? proof.proveEmpty(empty) : proof.prove(links));
    });
    if (error && error.code !== "client/no-progress") this.#fail(links.filter(this.#wantsReplay), error);
    for (const { replica, document } of links.filter((it) => this.hub.attached.has(it))) {
      if (replica.end) replica.compact();
      document.showVerified([]);
    }
    this.wake(empty ? 0 : REPLAY_DELAY_MS);
  });

  /**
   * Returns the error of `prove`. A provider could hide an edit by never answering, so a slow proof is reported and aborted.
   * Seconds are counted one by one, because a page may be frozen meanwhile.
   */
  async #attempt(method: Method, links: Link[], prove: Prove): Promise<RemudaError | undefined> {
    const stalled = new AbortController();
    // A pass is never aborted, so it needs no more time after a failure.
    const patience = method === this.#passes ? PATIENCE : patienceOf(method);
    let { budget } = method;
    const timer = setInterval(() => {
      if (method.budget <= budget - PATIENCE) [method.seconds, budget] = [0, method.budget];
      if (++method.seconds !== patience) return;
      const error = noProgressError("the provider's proof that it has left out no edit");
      for (const link of links) if (this.#methodOf(link)) link.document.report(error);
      stalled.abort(error);
    }, 1_000);
    const spend = (batches: number): unknown => (method.budget -= batches);
    const error = await prove(stalled.signal, spend).then(() => undefined, RemudaError.from);
    clearInterval(timer);
    if (!error || method === this.#replays) method.seconds = 0;
    method.failures = error ? method.failures + 1 : 0;
    return error;
  }

  /** A refused proof is tried again. A false one is not, because its evidence stands. */
  #fail(links: Link[], error: RemudaError): void {
    // Only an owner's facts say that the provider is one that can give proofs.
    const isExpected = error.code === "client/no-range-reads" && !this.hub.remuda.session.facts;
    for (const { history } of links) history.noteProof(error, isExpected);
    if (isExpected || (isDamage(error) && error.remedy !== "retry")) return;
    new Alarm(this.signal, () => {
      for (const { history } of links) if (history.proofError === error) history.noteProof();
      this.wake(0);
    }).within(1_000 * patienceOf(this.#replays));
  }
}

function isShort({ replica: { coverage, end } }: Link): boolean {
  const { brokerEpoch = 0n, sequence = 0n } = coverage.mark.unproven?.after ?? {};
  return end?.brokerEpoch === brokerEpoch && end.sequence - sequence < SHORT_RECORDS;
}

/** In seconds. It doubles with each failure, so that a large page gets through a slow link. */
const patienceOf = ({ failures }: Method): number => PATIENCE * 2 ** Math.min(failures, 5);
