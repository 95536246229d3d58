import type { Remuda } from "../cbqs/remuda.js";
import type { Place } from "../cbqs/snapshots.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { NEVER, placeKey } from "../common/place.js";
import { ABANDONED_MS, PART_BYTES, split } from "../documents/message.js";
import { type Edit, type Edits, isRelayed } from "./edits.js";
import type { LaneCreator } from "./lane-creator.js";
import { sendTo } from "./lanes.js";
import { Alarm, backoffMs, type Limited, REPORTED_ATTEMPT, serialized } from "./scheduling.js";
import { merge } from "./updates.js";

/** Only another grant or configuration can change these answers. */
const REFUSALS = ["provider/verb-denied", "provider/lane-*", "provider/message-too-large", "provider/stream-*"];
const MIN_PART_BYTES = 500;
/** Small updates that may await their answer, so that a keystroke does not wait a round trip for the one before it. */
const WINDOW = 4;

export interface SenderClient {
  readonly remuda: Remuda;
  readonly lanes: LaneCreator;
  readonly sending: Limited;
  readonly isOpen: boolean;
  readonly canAppend: boolean;
}

export interface SenderOwner {
  readonly hub: SenderClient | null;
  readonly signal: AbortSignal;
  readonly lane: string;
  readonly edits: Edits;
  readonly history: { readonly isCurrent: boolean };
  readonly hasAuthors: boolean;
  changed(): void;
}

/** Sends the stored edits of one document. Edits that find the window full are merged into the next record. */
export class Sender {
  /** Why edits are not being sent. Sending is retried. */
  error: RemudaError | null = null;
  /** How many parts of large updates the provider has taken. */
  partsSent = 0;
  readonly #alarm: Alarm;
  /** The update being sent. A large one resumes at its next part after a reconnect. */
  #current: { sent: NonNullable<Edit["sent"]>; parts: Uint8Array[]; progressMs: number; relays: boolean } | null = null;
  #partBytes = PART_BYTES;
  #attempts = 0;
  #isWaiting = false;
  #inFlight = 0;
  /** Whether the provider took the last record. Until it has, the lane may be missing, so records go one at a time. */
  #isFlowing = false;

  constructor(private readonly document: SenderOwner) {
    this.#alarm = new Alarm(document.signal, () => {
      this.#isWaiting = false;
      this.wake();
    });
  }

  get refusal(): RemudaError | null {
    return hasCode(this.error, REFUSALS) ? this.error : null;
  }

  /** Whether the lane is not created yet because of the grant's rate limit. */
  get isWaitingForTurn(): boolean {
    return Boolean(this.document.hub?.lanes.isWaiting(this.document.edits.laneNonce));
  }

  /** Forgets the last failure and tries now. */
  retry(): void {
    this.error = null;
    this.#attempts = 0;
    this.#isWaiting = false;
    this.wake();
  }

  readonly wake = serialized(async () => {
    const { hub, history, edits } = this.document;
    if (!hub?.isOpen || !history.isCurrent || this.#isWaiting || this.#inFlight >= WINDOW || edits.all.length === 0)
      return;
    try {
      if (!(await this.#sendPart(hub))) return;
      this.retry();
    } catch (thrown) {
      this.#failed(RemudaError.from(thrown));
    }
    this.document.changed();
  });

  /** Returns whether a part was sent and answered. */
  async #sendPart({ remuda, lanes, sending }: SenderClient): Promise<boolean> {
    const { lane, edits } = this.document;
    const isWanted = edits.all.some(({ sent }) => sent === this.#current?.sent);
    if (this.#current && (!isWanted || Date.now() - this.#current.progressMs > ABANDONED_MS / 2)) this.#abandon();
    if (!this.#current) this.#begin();
    const [current, payload] = [this.#current, this.#current?.parts[0]];
    if (!current || !payload) return false;
    const { laneNonce } = edits;
    const record = { lane, payload, ...(current.relays && { signAs: null }) };
    const answer = sendTo(remuda, record, laneNonce ? () => lanes.create(laneNonce) : null, sending);
    if (this.#isFlowing && current.parts.length === 1 && current.sent.update.length < MIN_PART_BYTES) {
      this.#current = null;
      void this.#awaitInWindow(current.sent, answer);
      return false;
    }
    const { brokerEpoch, sequence } = await answer;
    this.#isFlowing = true;
    current.parts.shift();
    current.progressMs = Date.now();
    if (current.parts.length === 0) {
      current.sent.place = placeKey(brokerEpoch, sequence);
      this.#current = null;
    } else this.partsSent += 1;
    return true;
  }

  async #awaitInWindow(sent: NonNullable<Edit["sent"]>, answer: Promise<Place>): Promise<void> {
    this.#inFlight += 1;
    try {
      const { brokerEpoch, sequence } = await answer;
      sent.place = placeKey(brokerEpoch, sequence);
    } catch (thrown) {
      this.#abandon();
      // The rest of the window usually fails for the same reason.
      if (this.#isFlowing) this.#failed(RemudaError.from(thrown));
    }
    this.#inFlight -= 1;
    this.document.changed();
  }

  #begin(): void {
    const { edits, hub, hasAuthors } = this.document;
    const unsent = edits.all.filter(
      ({ sent, source }) => !sent && (source === "own" || source === "tab" || hub?.canAppend),
    );
    const nowMs = performance.now();
    const ready = unsent.filter(({ dueMs }) => dueMs <= nowMs);
    const relays = hasAuthors && ready.some(isRelayed);
    const due = relays ? ready.filter(isRelayed) : ready;
    for (const { dueMs } of unsent) if (dueMs > nowMs) this.#alarm.within(dueMs - nowMs);
    if (due.length === 0) return;
    const sent = { place: NEVER, update: merge(due.map(({ row }) => row.bytes)) };
    for (const edit of due) edit.sent = sent;
    this.#current = { sent, parts: split(sent.update, this.#partBytes), progressMs: Date.now(), relays };
  }

  #abandon(): void {
    this.#current = null;
    this.document.edits.requeue((place) => place === NEVER);
  }

  #failed(error: RemudaError): void {
    this.#isFlowing = false;
    if (error.code === "provider/message-too-large" && this.#partBytes > MIN_PART_BYTES) {
      this.#partBytes >>= 1;
      this.#abandon();
      return;
    }
    this.#attempts += 1;
    if (hasCode(error, REFUSALS) || this.#attempts >= REPORTED_ATTEMPT) this.error = error;
    this.#isWaiting = true;
    this.#alarm.postpone(backoffMs(this.#attempts));
  }
}
