/**
 * Sends the records of a copy in one order across lanes, with many in flight (`spec/PIPELINING.md`).
 * The outbox would keep order only within a lane, and would drop records past `expiresAtMs`.
 */
import type { Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { storeClient } from "../../cbqs/page/store/client.js";
import type { AppendRecord } from "../../cbqs/types.js";
import { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import { randomId } from "../../common/hex.js";
import { type PlaceKey, placeKey } from "../../common/place.js";
import { limited } from "../../common/scheduling.js";
import { adminError } from "../base/error.js";
import { whenOpen } from "../provider/session.js";
import type { Progress } from "../records/copy-progress.js";

const MAX_IN_FLIGHT = 96;
/** Bounds the memory, and what a refusal makes the copy upload again. */
const MAX_BYTES_IN_FLIGHT = 4 << 20;
const RETRY_MS = 250;
const BATCH_POLL_MS = 25;
/** A record is dated by the millisecond. */
const NEW_DATE_MS = 2;

/** The target has lost its connection, and perhaps its latest records. The copy must compare it with the source again. */
export class Interruption extends RemudaError {
  constructor() {
    super({
      code: "client/no-session",
      remedy: "retry",
      meaning: "The copy kept losing its connection. Run it again.",
    });
  }
}

type Queued = AppendRecord & { messageId: string };

/** Runs a task with a new client of the target, which has a holder key of its own. */
export type WithNewHolder = (task: (remuda: Remuda) => Promise<void>) => Promise<void>;

interface Sent {
  record: Queued;
  /** Whether the provider may store it only after an earlier record in flight. */
  isFollower: boolean;
  /** Null once it is accepted. */
  refusal: Promise<RemudaError | null>;
}

/** The target always holds a prefix of the records, because a refusal also refuses each record behind it. */
export class RecordSender {
  readonly #port: Port<"send">;
  readonly #inTurn = limited(1);
  readonly #queued: Queued[] = [];
  readonly #sent: Sent[] = [];
  /** The last accepted record of each lane. */
  readonly #accepted = new Map<string | undefined, PlaceKey>();
  /** The end of the last batch that the provider has shown. */
  #head: PlaceKey = "";
  #sentBytes = 0;
  #serial = 0n;
  /** It halves with each refusal, and grows by one with each acceptance. */
  #window = MAX_IN_FLIGHT;
  #maxWindow = MAX_IN_FLIGHT;
  #isInterrupted = false;
  #failure: unknown;

  constructor(
    private readonly target: Remuda,
    private readonly progress: Progress,
    private readonly withNewHolder: WithNewHolder,
  ) {
    this.#port = target.port;
    target.addEventListener("status", ({ detail }) => {
      this.#isInterrupted ||= detail.connection !== "open";
    });
  }

  /** Resolves once the record is in flight. Throws the failure of any earlier record. */
  send(record: AppendRecord): Promise<void> {
    return this.#run(async () => {
      const messageId = record.messageId ?? randomId();
      // The provider would take an equal record of the same date for a retry, and store nothing.
      if (this.#sent.some((it) => it.record.messageId === messageId)) {
        await this.#drain();
        await this.target.wait(NEW_DATE_MS);
      }
      this.#queued.push({ ...record, messageId });
      await this.#sendQueued();
    });
  }

  /** Resolves once the provider has accepted every record. */
  flush(): Promise<void> {
    return this.#run(() => this.#drain());
  }

  /** Resolves once the lane's next record will be in another batch than its earlier ones. */
  endBatch(lane: string): Promise<void> {
    return this.#run(async () => {
      if (this.#sent.some(({ record }) => record.lane === lane)) await this.#drain();
      const last = this.#accepted.get(lane) ?? "";
      while (this.#head < last) {
        if (this.#isInterrupted) await this.#interrupt();
        this.#head = (await storeClient(this.target).heads({ lanes: [] })).checkpoint?.place ?? "";
        if (this.#head < last) await this.target.wait(BATCH_POLL_MS);
      }
    });
  }

  /** Nothing is sent after a failure, because it could leave a hole. */
  #run(task: () => Promise<void>): Promise<void> {
    return this.#inTurn(async () => {
      if (this.#failure) throw this.#failure;
      await task().catch((thrown: unknown) => {
        this.#failure = thrown;
        throw thrown;
      });
    });
  }

  async #drain(): Promise<void> {
    while (this.#sent.length > 0) {
      await this.#settleOldest();
      await this.#sendQueued();
    }
  }

  async #sendQueued(): Promise<void> {
    while (this.#queued.length > 0) {
      if (this.#isInterrupted) await this.#interrupt();
      const isFull = this.#sent.length >= this.#window || this.#sentBytes >= MAX_BYTES_IN_FLIGHT;
      if (isFull) await this.#settleOldest();
      else this.#start(this.#queued.shift() as Queued);
    }
  }

  #start(record: Queued): void {
    const isFollower = this.#sent.length > 0;
    const after = isFollower ? this.#serial : 0n;
    this.#serial += 1n;
    const answer = this.#port.call("send", [{ ...record, series: { serial: this.#serial, after } }]);
    const refusal = answer.then(({ brokerEpoch, sequence }) => {
      this.#accepted.set(record.lane, placeKey(brokerEpoch, sequence));
      return null;
    }, RemudaError.from);
    this.#sent.push({ record, isFollower, refusal });
    this.#sentBytes += record.payload.length;
  }

  async #settleOldest(): Promise<void> {
    const oldest = this.#sent[0] as Sent;
    const refusal = await oldest.refusal;
    if (this.#isInterrupted) await this.#interrupt();
    if (refusal) return this.#requeue(oldest, refusal);
    this.#sent.shift();
    this.#sentBytes -= oldest.record.payload.length;
    this.#window = Math.min(this.#window + 1, this.#maxWindow);
    this.progress.add("copy", 1, oldest.record.payload.length);
  }

  /** Queues the refused record again, with those behind it. */
  async #requeue(oldest: Sent, refusal: RemudaError): Promise<void> {
    const refusals = await Promise.all(this.#sent.map((it) => it.refusal));
    if (refusals.some(isOutcomeUnknown)) await this.#interrupt();
    if (refusals.includes(null))
      throw adminError("admin/migration-mismatch", "the provider has accepted a record before its predecessor");
    // The session offers no pipelining.
    if (oldest.isFollower && refusal.code === "misuse/queue-full") this.#maxWindow = 1;
    this.#window = Math.min(Math.ceil(this.#window / 2), this.#maxWindow);
    this.#queued.unshift(...this.#sent.splice(0).map(({ record }) => record));
    this.#sentBytes = 0;

    const { isFollower } = oldest;
    const { code, remedy } = refusal;
    const isAmbiguous = ["provider/backpressure", "client/no-session", "misuse/queue-full"].includes(code);
    // As the first in flight, it gets its own refusal, if there is one.
    if (isFollower && isAmbiguous) return;
    if (code === "provider/idempotency-conflict") await this.withNewHolder((remuda) => this.#sendFirst(remuda));
    else if (code === "client/no-session") await this.#interrupt();
    else if (remedy !== "retry" || code === "provider/backpressure") throw refusal;
    else {
      this.progress.wait(refusal.toFailure());
      await this.target.wait(RETRY_MS);
    }
  }

  /**
   * Two authors may have used one message id, but a standard stream takes it only once from each holder.
   * The copy must keep it, because the message's position and its edits name it.
   */
  async #sendFirst(holder: Remuda): Promise<void> {
    // A later run revokes this one's grant, and the new client's grant may be younger than that.
    if (this.#isInterrupted) await this.#interrupt();
    const record = this.#queued[0] as Queued;
    const port: Port<"send"> = holder.port;
    const sending = port.call("send", [{ ...record, series: { serial: 1n, after: 0n } }]);
    const refusal = await sending.then(() => null, RemudaError.from);
    if (refusal?.remedy === "retry" || isOutcomeUnknown(refusal)) await this.#interrupt();
    if (refusal) throw refusal;
    this.#queued.shift();
    this.progress.add("copy", 1, record.payload.length);
  }

  async #interrupt(): Promise<never> {
    await whenOpen(this.target);
    throw new Interruption();
  }
}

function isOutcomeUnknown(refusal: RemudaError | null): boolean {
  return hasCode(refusal, ["command/outcome-unknown", "client/owner-lost"]);
}
