import type { Place } from "../cbqs/snapshots.js";
import { backoffMs } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { NEVER } from "../common/place.js";
import { Alarm, type Failures, oneMore, serialized } from "../common/scheduling.js";
import { costOf } from "../documents/cost.js";
import { droppedChangesError, tooDeepError, tooLargeError } from "../documents/error.js";
import { ABANDONED_MS, PART_BYTES, split } from "../documents/message.js";
import { withBases } from "./bases.js";
import type { Document } from "./document.js";
import { isRelayed, type Sent } from "./edits.js";
import { RelayCheck } from "./relay-check.js";
import type { Stream } from "./stream.js";

/** Only another grant, configuration or edit can change these answers. */
const REFUSALS = [
  "provider/verb-denied",
  "provider/lane-*",
  "provider/message-too-large",
  "provider/stream-*",
  "client/document-too-large",
];
const DROPPED = /* @__PURE__ */ droppedChangesError();
const MIN_PART_BYTES = 500;
/** Small updates that may await their answer, so that a keystroke does not wait a round trip for the one before it. */
const WINDOW = 4;

/** Sends the stored edits of one document. Edits that find the window full are merged into the next record. */
export class Sender {
  /** How many parts of large updates the provider has taken. */
  partsSent = 0;
  readonly #alarm: Alarm;
  readonly #relays: RelayCheck;
  /** The update being sent. A large one resumes at its next part after a reconnect. */
  #current: { sent: Sent; parts: Uint8Array[]; progressMs: number; relays: boolean } | null = null;
  #partBytes = PART_BYTES;
  #failures: Failures = {};
  #inFlight = 0;
  /** Until the provider has taken a record, the lane may be missing, so records go one at a time. */
  #pace: "singly" | "window" | "paused" = "singly";

  constructor(
    private readonly document: Document,
    private readonly stream: Stream,
    private readonly lane: string,
    private readonly history: { isCurrent: boolean; isCaughtUp: boolean },
  ) {
    this.#alarm = new Alarm(document.signal, () => this.retry(this.#failures));
    this.#relays = new RelayCheck(document, stream, lane);
    stream.remuda.addEventListener("confirmed", () => this.wake(), { signal: document.signal });
  }

  /** Why edits are not being sent. Sending is retried. */
  get error(): RemudaError | undefined {
    if (this.document.isErased) return this.document.pending > 0 ? DROPPED : undefined;
    return this.#failures.error ?? (this.document.edits.lost.length > 0 ? this.#relays.error : undefined);
  }

  get refusal(): RemudaError | undefined {
    return hasCode(this.error, REFUSALS) ? this.error : undefined;
  }

  /** Called after each change of the document. */
  schedule(): void {
    if (this.document.edits.all.length > 0) this.wake();
    else this.#failures.error = undefined;
  }

  /** Tries now. By default it forgets the failures so far. */
  retry(failures: Failures = {}): void {
    this.#failures = failures;
    if (this.#pace === "paused") this.#pace = "singly";
    this.wake();
  }

  readonly wake = serialized(async () => {
    const isHeldUp = this.#pace === "paused" || this.#inFlight >= WINDOW || this.document.isErased;
    // The grant can outlast the sign-in. Anybody may then write in the page, so its edits wait for a confirmation.
    if (this.stream.remuda.session.hold?.isActive) return;
    if (!this.stream.isOpen || !this.history.isCurrent || isHeldUp || this.document.edits.all.length === 0) return;
    try {
      if (!(await this.#sendPart())) return;
      this.retry();
    } catch (thrown) {
      this.#failed(RemudaError.from(thrown));
    }
    this.document.changed();
  });

  /** Returns whether a part was sent and answered. */
  async #sendPart(): Promise<boolean> {
    const { edits } = this.document;
    const isWanted = edits.all.some(({ sent }) => sent === this.#current?.sent);
    if (this.#current && (!isWanted || Date.now() - this.#current.progressMs > ABANDONED_MS / 2)) this.#abandon();
    if (!this.#current) this.#begin();
    const [current, payload] = [this.#current, this.#current?.parts[0]];
    if (!current || !payload) return false;
    const record = { lane: this.lane, payload, ...(current.relays && { signAs: null }) };
    const answer = this.stream.send("edit", record, edits.laneNonce);
    if (this.#pace === "window" && current.parts.length === 1 && current.sent.update.length < MIN_PART_BYTES) {
      this.#current = null;
      void this.#awaitInWindow(current.sent, answer);
      return false;
    }
    const place = await answer;
    this.#pace = "window";
    current.parts.shift();
    current.progressMs = Date.now();
    if (current.parts.length === 0) {
      edits.place(current.sent, place);
      this.#current = null;
    } else this.partsSent += 1;
    return true;
  }

  async #awaitInWindow(sent: Sent, answer: Promise<Place>): Promise<void> {
    this.#inFlight += 1;
    try {
      this.document.edits.place(sent, await answer);
    } catch (thrown) {
      this.#abandon();
      // The rest of the window usually fails for the same reason.
      if (this.#pace === "window") this.#failed(RemudaError.from(thrown));
    }
    this.#inFlight -= 1;
    this.document.changed();
  }

  #begin(): void {
    const { edits } = this.document;
    const { isCaughtUp } = this.history;
    this.document.settleUnaccepted(isCaughtUp);
    const candidates = (this.stream.canAppend ? edits.all : edits.unsaved).filter(({ sent }) => !sent);
    const unsent = this.#relays.filter(candidates, isCaughtUp);
    const nowMs = performance.now();
    const waited = unsent.filter(({ dueMs }) => dueMs <= nowMs);
    const ready = withBases(waited, unsent);
    const relays = this.stream.archive.hasAuthors && ready.some(isRelayed);
    const due = relays ? ready.filter(isRelayed) : ready;
    for (const { dueMs } of unsent) if (dueMs > nowMs) this.#alarm.within(dueMs - nowMs);
    if (due.length === 0) return;
    const sent = edits.send(due);
    const { verdict, isTooDeep } = costOf(sent.update);
    if (verdict !== "within-limits") {
      this.#abandon();
      throw isTooDeep ? tooDeepError() : tooLargeError("readers would skip this edit");
    }
    this.#current = { sent, parts: split(sent.update, this.#partBytes), progressMs: Date.now(), relays };
  }

  #abandon(): void {
    this.#current = null;
    this.document.edits.requeue((place) => place === NEVER);
  }

  #failed(error: RemudaError): void {
    this.#pace = "singly";
    if (error.code === "provider/message-too-large" && this.#partBytes > MIN_PART_BYTES) {
      this.#partBytes >>= 1;
      this.#abandon();
      return;
    }
    this.#failures = oneMore(this.#failures, error, hasCode(error, REFUSALS));
    this.#pace = "paused";
    this.#alarm.cancel();
    this.#alarm.retryWithin(backoffMs(this.#failures.attempts));
  }
}
