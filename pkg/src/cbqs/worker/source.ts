/** A subscription as the reader in Rust sees it (`crate/wasm/client/src/source.rs`). */
import type { Client } from "../../../generated/client/remuda_client.js";
import { type Failure, hasCode } from "../../common/failure.js";
import { type PlaceKey, placeKey } from "../../common/place.js";
import { WorkerError } from "../../common/worker-error.js";
import type { ServiceContext } from "../../runtime/service.js";
import type { LineageStream, ReadPlan } from "../reader-types.js";
import { hasExpired, Statuses } from "../statuses.js";
import type { Heads } from "../store/types.js";
import type { Status, SubscriptionSpec, SubscriptionStatus } from "../types.js";
import type { KeyWait } from "./key-wait.js";
import type { Names } from "./names.js";
import type { SharedSubscriptions } from "./shared-subscriptions.js";

/** Only the page knows the remedies of the package's own codes. */
const RETRIED = ["client/owner-unreachable", "client/owner-replaced", "client/snapshot-store"];

/** The parts of the worker that its readers share. */
export class Sources {
  readonly statuses: Statuses = new Statuses();
  /** A new worker may open a new database. */
  readonly life: number = 1 + Math.floor(Math.random() * 2 ** 31);
  connection: Status["connection"] = "idle";
  isClosed = false;
  #lineage: Promise<void> | undefined;

  constructor(
    readonly client: Client,
    readonly context: ServiceContext,
    readonly names: Names,
    readonly subscriptions: SharedSubscriptions,
    readonly keyWait: KeyWait,
  ) {}

  update(status: Status): void {
    this.connection = status.connection;
    this.statuses.update(status);
  }

  close(): void {
    this.isClosed = true;
    this.statuses.wakeAll();
  }

  async prepare({ isSuccessor }: ReadPlan): Promise<void> {
    if (!isSuccessor) return;
    this.#lineage ??= this.context.callPage<LineageStream[]>("lineage").then((it) => this.client.useLineage(it));
    await this.#lineage;
  }

  /** Runs one step of a reader whose page holds the subscription open. */
  async look<T>(key: string, spec: SubscriptionSpec, read: (source: Source) => Promise<T>): Promise<T> {
    const errors = new Errors();
    return read(new Source(this, errors, key, spec)).catch(errors.restore);
  }
}

/** An error loses its details and its evidence on its way through Rust. */
export class Errors {
  readonly #originals = new Map<string, unknown>();

  /** Returns the error as Rust takes it. */
  keep(thrown: unknown): Failure {
    const failure = WorkerError.from(thrown).toFailure();
    this.#originals.set(failure.code, thrown);
    return hasCode(failure, RETRIED) ? { ...failure, remedy: "retry" } : failure;
  }

  original(thrown: unknown): unknown {
    return this.#originals.get(WorkerError.from(thrown).code) ?? thrown;
  }

  readonly pass = (thrown: unknown): never => {
    throw this.keep(thrown);
  };

  readonly restore = (thrown: unknown): never => {
    throw this.original(thrown);
  };
}

interface State extends Pick<Status, "connection">, Pick<SubscriptionStatus, "caughtUp" | "failure"> {
  life: number;
}

export class Source {
  /** A list's source has this, and follows its subscription. */
  #release: (() => void) | undefined;
  #acceptsGaps = false;
  #isClosed = false;
  /** Subscribing restarts a subscription that has failed, so this status is outdated. */
  #outdated: SubscriptionStatus | undefined;
  #lastItem: bigint | undefined;
  #seen = "";
  #waiters: (() => void)[] = [];
  #followsPosition = false;

  constructor(
    private readonly sources: Sources,
    private readonly errors: Errors,
    readonly key: string,
    readonly spec: SubscriptionSpec,
  ) {}

  /** Holds the subscription open until `close`. */
  hold(acceptsGaps: boolean): void {
    const { statuses, subscriptions } = this.sources;
    const status = statuses.get(this.key);
    if (status?.state === "failed") this.#outdated = status;
    this.#acceptsGaps = acceptsGaps;
    const onCommitted = (lastItem: bigint): void => this.#look(lastItem);
    const unwatch = statuses.watch(this.key, () => this.#look(statuses.get(this.key)?.boundary?.lastItem));
    subscriptions.subscribe(this.spec, onCommitted);
    this.#release = () => {
      unwatch();
      subscriptions.unsubscribe(this.key, onCommitted);
    };
  }

  close(): void {
    this.#isClosed = true;
    this.#release?.();
    this.#release = undefined;
    this.#wake();
  }

  state(): State {
    const { connection, life, isClosed } = this.sources;
    const status = this.#status;
    const caughtUp = status ? (status.caughtUp ?? null) : false;
    const ended = isClosed || this.#isClosed ? WorkerError.client("client/closed") : null;
    const failure = this.#failureOf(status) ?? ended;
    return { connection, caughtUp, failure: failure && this.errors.keep(failure), life };
  }

  changed(followsPosition: boolean): Promise<void> {
    this.#followsPosition ||= followsPosition;
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  awaitKey(generation: bigint, isPatient: boolean): Promise<boolean> {
    const { client, keyWait } = this.sources;
    return keyWait.forRead(() => client.hasDataKey(generation), isPatient);
  }

  async loadEarlier(hole: bigint | null, count: number): Promise<boolean> {
    const { context } = this.sources;
    try {
      if (hole === null) return await context.callLeader<boolean>("loadEarlier", this.spec, count);
      await context.callLeader("fillHole", this.spec, hole, count);
      return true;
    } catch (thrown) {
      if (WorkerError.from(thrown).evidence) context.report(thrown);
      throw this.errors.keep(thrown);
    }
  }

  verifyStretch(after: PlaceKey, through: PlaceKey, count: number): Promise<Uint8Array | undefined> {
    return this.#askLeader("verifyStretch", this.spec, after, through, count);
  }

  /** The place of the lane's last record, by the provider's word. */
  async lastPlace(): Promise<PlaceKey> {
    const lane = this.sources.names.lane(this.spec.lanes[0] as string);
    if (this.spec.verification !== "receipts") {
      const heads = await this.#askLeader<Heads>("heads", { lanes: [lane], epoch: Infinity });
      return heads.lanes[0]?.last ?? "";
    }
    const next = BigInt(`0x${await this.#askLeader<PlaceKey>("laneEnd", lane)}`);
    return next > 0n ? placeKey(null, next - 1n) : "";
  }

  /** An error with evidence is reported already. */
  report(thrown: unknown): void {
    const original = this.errors.original(thrown);
    if (!WorkerError.from(original).evidence) this.sources.context.report(original);
  }

  #askLeader<T>(name: string, ...args: unknown[]): Promise<T> {
    return this.sources.context.callLeader<T>(name, ...args).catch(this.errors.pass);
  }

  get #status(): SubscriptionStatus | undefined {
    const status = this.sources.statuses.get(this.key);
    return status === this.#outdated ? undefined : status;
  }

  #failureOf(status: SubscriptionStatus | undefined): Failure | null {
    if (status?.state !== "failed") return null;
    return this.#acceptsGaps && hasExpired(status) ? null : status.failure;
  }

  /** A quiet lane's position moves with every batch of the stream. That wakes only a reader that waits for it. */
  #look(lastItem: bigint | undefined): void {
    const { connection, context, isClosed } = this.sources;
    const status = this.#status;
    if (this.#acceptsGaps && hasExpired(status) && !isClosed)
      context.callLeader("acceptGap", this.key).catch((thrown: unknown) => context.report(thrown));
    const state = [connection, isClosed, status?.caughtUp, status?.failure?.atMs, status?.state === "failed"].join();
    const hasMore = lastItem !== undefined && lastItem !== this.#lastItem;
    if (hasMore) this.#lastItem = lastItem;
    if (hasMore || state !== this.#seen || this.#followsPosition) this.#wake();
    this.#seen = state;
  }

  #wake(): void {
    this.#followsPosition = false;
    for (const resolve of this.#waiters.splice(0)) resolve();
  }
}
