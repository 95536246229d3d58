import type { PushSource } from "../../runtime/pushed.js";
import { PushIterator } from "../../runtime/pushed.js";
import { RemudaError } from "../../common/error.js";
import { allowProxy } from "../../common/proxy.js";
import type { Decision, DeliveryState, DeliveryStateEvent, LeasedRecord } from "../group-types.js";
import type { Wanted } from "../worker/demand.js";
import { encodeReason } from "./reason.js";

/** The reason by which what does not open under its key is rejected: `keccak256("remuda/reject/undecryptable/v1")`. */
export const UNDECRYPTABLE = "3e32af291e2542d406bdf4104c4fc8ddb8b99b9a8de8e3a92756c7d532065a07";

const leaseOver = () => new RemudaError({ code: "group/lease-over", remedy: "surface", meaning: "The lease has ended. Wait for the next delivery, and extend long leases.", rule: "CIP-39 §11.2" });

/** A rejection without a reason. */
const UNSPECIFIED = "0".repeat(64);

/**
 * A verified record under a lease. It is given again, here or to another consumer, until one acknowledges it: so acknowledge it after your own work
 * is durable, and make that work such that doing it twice does no harm.
 *
 * `ack`, `nack`, `extend` and `reject` resolve once the verified receipts of the group show what came of them, over any number of connections.
 * One decision at a time: `extend` can be followed by another. They throw `RemudaError`:
 * - `group/lease-over`: the lease ran out, or its record is settled already; it was not done;
 * - `group/decision-outstanding`: another decision of this lease is on its way;
 * - a `provider/…` code that it was refused with, and had no effect;
 * - `client/owner-unreachable` (not sent), `command/outcome-unknown`, `client/owner-lost` or `client/trap` (outcome unknown: if it was not done the
 *   record is given again), `client/invalid-argument`, `client/closed`, the reason of your own `signal` (outcome unknown).
 */
export class Delivery {
  /** The record, and its lease as it was given. */
  readonly record: LeasedRecord;
  readonly #decide: (decision: Decision, signal?: AbortSignal) => Promise<DeliveryState>;
  readonly #over = new AbortController();
  #leaseExpiresAtMs: bigint;
  /** @internal How long the lease was given for. */
  readonly leaseMs: number;
  /** @internal When the lease ends unless it is extended, by this device's clock. */
  readonly endsAtMs: number;
  /** @internal An automatic extension that is on its way. It never rejects, and other decisions wait for it. */
  extension: Promise<unknown> | null = null;

  /** @internal */
  constructor(record: LeasedRecord, decide: (decision: Decision, signal?: AbortSignal) => Promise<DeliveryState>, leaseMs = Infinity, receivedAtMs = 0) {
    allowProxy(this);
    this.record = record;
    this.leaseMs = leaseMs;
    this.endsAtMs = receivedAtMs + leaseMs;
    this.#decide = (...args) => this.extension?.then(() => decide(...args)) ?? decide(...args);
    this.#leaseExpiresAtMs = record.leaseExpiresAtMs;
  }

  /** Until when the lease lasts, by the provider's clock, as last told. */
  get leaseExpiresAtMs(): bigint {
    return this.#leaseExpiresAtMs;
  }

  /** Aborted once the lease is over: settled, run out, or gone with its group. The reason is a `RemudaError` with `group/lease-over`. */
  get signal(): AbortSignal {
    return this.#over.signal;
  }

  /** It is done. */
  ack(options: { signal?: AbortSignal } = {}): Promise<DeliveryState> {
    return this.#decide({ action: "ack" }, options.signal);
  }

  /** Not now: it is given again, not before `retryAfterMs` from now, as far as the group allows; after its last attempt it is a dead letter. */
  nack(retryAfterMs = 0n, options: { signal?: AbortSignal } = {}): Promise<DeliveryState> {
    return this.#decide({ action: "nack", retryAfterMs }, options.signal);
  }

  /** It takes longer: the lease lasts `extendByMs` from now, as far as the group allows. */
  extend(extendByMs: bigint, options: { signal?: AbortSignal } = {}): Promise<DeliveryState> {
    return this.#decide({ action: "extend", extendByMs }, options.signal);
  }

  /**
   * Makes the record a dead letter. `reason` is a text, which `DeadLetter.reasonText` returns, or a hash of 64 hex digits.
   * Only the first 32 bytes of a text are stored. An encrypted stream encrypts them.
   */
  async reject(reason: string = UNSPECIFIED, options: { signal?: AbortSignal } = {}): Promise<DeliveryState> {
    return this.#decide({ action: "reject", reason: encodeReason(reason) }, options.signal);
  }

  /** @internal */
  told(state: DeliveryState): void {
    if (state.action === "extend") this.#leaseExpiresAtMs = state.leaseExpiresAtMs ?? this.#leaseExpiresAtMs;
    else this.end();
  }

  /** @internal */
  end(): void {
    if (!this.signal.aborted) this.#over.abort(leaseOver());
  }
}

/**
 * The deliveries of a group, from the first `next` on. Iterators over one group, of all tabs, share its deliveries: each goes to one of them. What is
 * leased and waits here when its consumer leaves is given back. Settle what you took before you leave, or ask for more once the signal is
 * aborted: by the signal alone it does not end before that is settled, or its lease is over.
 */
export class GroupIterator extends PushIterator<Delivery> {
  readonly #taken = new Set<Delivery>();
  readonly #autoAck: boolean;
  readonly #prefetch: number;
  readonly #changed: (() => void) | undefined;
  #isAsking = false;

  /** @internal Use `Remuda.group`. It calls `changed` when `wants` may have changed. */
  constructor(source: PushSource<Delivery>, autoAck: boolean, signal?: AbortSignal, prefetch = 0, changed?: () => void) {
    super(source, signal);
    this.#autoAck = autoAck;
    this.#prefetch = prefetch;
    this.#changed = changed;
  }

  /** @internal How many more leases it is ready to take. */
  get wants(): number {
    return Math.max(0, Number(this.#isAsking) + this.#prefetch - this.waiting.length);
  }

  protected override async advance(): Promise<IteratorResult<Delivery, undefined>> {
    for (;;) {
      const result = await super.advance();
      if (!result.value?.signal.aborted) return result;
    }
  }

  protected override starved(): void {
    this.#isAsking = true;
    this.#changed?.();
  }

  protected override async passed(): Promise<void> {
    if (!this.#autoAck) return;
    for (const delivery of this.#taken) {
      await delivery.ack().catch((thrown: unknown) => {
        // Settled meanwhile, or given again: either way it goes on with the next one.
        if (!RemudaError.is(thrown) || (thrown.code !== "group/lease-over" && thrown.code !== "group/decision-outstanding")) throw thrown;
      });
    }
  }

  protected override taken(delivery: Delivery): Delivery {
    const { signal } = delivery;
    this.#isAsking = false;
    this.#changed?.();
    // The provider's receipt of the end may be late, for example while this device is offline.
    if (Date.now() >= delivery.endsAtMs) delivery.end();
    if (signal.aborted) return delivery;
    this.#taken.add(delivery);
    signal.addEventListener("abort", () => {
      this.#taken.delete(delivery);
      this.checkSignal();
    });
    return delivery;
  }

  protected override isBusy(): boolean {
    return this.#taken.size > 0;
  }

  protected override left(deliveries: Delivery[]): void {
    for (const delivery of deliveries) delivery.nack().catch(() => undefined);
  }
}

interface Consumer {
  pushed(delivery: Delivery): void;
  wants(): number;
}

interface Group {
  consumers: Set<Consumer>;
  /** The last lease that this page has seen. It outlives the consumers, because the worker counts from it. */
  last: string;
  /** The last demand that the worker was sent. */
  sent?: string;
}

/** The consumers of this page, by the key of their group. */
export class Groups {
  readonly #groups = new Map<string, Group>();
  /** Deliveries whose lease is not over, by lease. */
  readonly #open = new Map<string, { key: string; delivery: Delivery }>();
  readonly #want: (key: string, wanted: Wanted) => void;

  constructor(want: (key: string, wanted: Wanted) => void) {
    this.#want = want;
  }

  /** Adds a consumer; call what it returns to take it out. */
  add(key: string, consumer: Consumer): () => void {
    const group = this.#groups.get(key) ?? { consumers: new Set(), last: "" };
    this.#groups.set(key, group);
    group.consumers.add(consumer);
    return () => {
      group.consumers.delete(consumer);
      this.announce();
    };
  }

  /** Sends the worker each demand that has changed. A new worker needs all of them. */
  announce(isNewWorker = false): void {
    for (const [key, group] of this.#groups) {
      let count = 0;
      for (const consumer of group.consumers) count += consumer.wants();
      if (isNewWorker || group.sent !== count + group.last) this.#want(key, [count, group.last]);
      group.sent = count + group.last;
    }
  }

  /** Hands a delivery to the next consumer that is ready; gives it back when all have left. */
  hand(key: string, delivery: Delivery): void {
    const group = this.#groups.get(key);
    const consumers = [...(group?.consumers ?? [])];
    const consumer = consumers.find((one) => one.wants()) ?? consumers[0];
    if (group) group.last = delivery.record.lease;
    if (group && consumer) {
      this.#open.set(delivery.record.lease, { key, delivery });
      group.consumers.delete(consumer);
      group.consumers.add(consumer);
      consumer.pushed(delivery);
    } else {
      delivery.nack().catch(() => undefined);
    }
    this.announce();
  }

  /** Asks for another delivery in place of one that no consumer gets. */
  pass(key: string, delivery: Delivery): void {
    const group = this.#groups.get(key);
    if (group) group.last = delivery.record.lease;
    this.announce();
  }

  told({ lease, ...state }: DeliveryStateEvent): void {
    const open = lease === null ? undefined : this.#open.get(lease);
    open?.delivery.told({ lease, ...state });
    if (open?.delivery.signal.aborted) this.#open.delete(lease!);
  }

  /** Every lease of a group is over, or of all. */
  end(key?: string): void {
    for (const [lease, open] of [...this.#open]) {
      if (key !== undefined && key !== open.key) continue;
      this.#open.delete(lease);
      open.delivery.end();
    }
  }
}
