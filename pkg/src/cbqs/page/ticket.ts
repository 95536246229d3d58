import { RemudaError } from "../../common/error.js";
import { allowProxy } from "../../common/proxy.js";
import type { AppendEvent, AppendState, DurableAppend, ProvisionalAppend } from "../types.js";

/**
 * A record that is in the outbox. Both promises reject with a `RemudaError`: the code that it failed with, a `provider/…` or `outbox/…`; or
 * `client/closed` or the code that halted the client, after which it is sent by whoever opens the database next. Nobody needs to listen to either.
 */
export class AppendTicket {
  /** Its number in the outbox, ascending. */
  readonly entry: bigint;
  readonly messageId: string;
  /** Resolves when the provider has the record: acknowledged by a fast stream, durable on a standard one. */
  declare readonly provisional: Promise<ProvisionalAppend | DurableAppend>;
  /**
   * Resolves when the record is durable at the provider, by a receipt, or on a fast stream by a checkpoint that this client
   * verified. It rejects with `outbox/unverified` if the grant allows no subscription to the lane. A void in between only delays it, unless `onVoid` does not have it sent again: `client/outcome-forgotten`.
   */
  declare readonly durable: Promise<DurableAppend>;
  readonly #provisional: Settlement<ProvisionalAppend | DurableAppend>;
  readonly #durable: Settlement<DurableAppend>;
  #state: AppendState = "queued";
  #hasEnded = false;
  /** The promises that the application has read. */
  readonly #read = new Set<Settlement<unknown>>();

  /** @internal */
  constructor(entry: bigint, messageId: string) {
    allowProxy(this);
    this.entry = entry;
    this.messageId = messageId;
    this.#provisional = settlement();
    this.#durable = settlement();
    const property = (settlement: Settlement<unknown>): PropertyDescriptor => ({
      enumerable: true,
      get: () => {
        this.#read.add(settlement);
        return settlement.promise;
      },
    });
    Object.defineProperties(this, { provisional: property(this.#provisional), durable: property(this.#durable) });
  }

  /** @internal Whether the application has read a promise that is rejected. */
  get isFailureRead(): boolean {
    return [...this.#read].some(({ isRejected }) => isRejected);
  }

  /** @internal Settles as `provisional` does, and does not count as read. */
  get taken(): Promise<unknown> {
    return this.#provisional.promise;
  }

  /** @internal Calls `listener` before anybody who awaits `durable` from now on. */
  onEnd(listener: (error: RemudaError | null) => void): void {
    this.#durable.promise.then(() => listener(null), listener);
  }

  /** Where it stands, as last told. */
  get state(): AppendState {
    return this.#state;
  }

  /** @internal */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** @internal */
  take({ state, record, failure }: AppendEvent): void {
    this.#state = state;
    if (record) this.#provisional.resolve(record);
    if (record?.durable) {
      this.#hasEnded = true;
      this.#durable.resolve(record);
    }
    if (failure) this.reject(RemudaError.fromFailure({ ...failure, atMs: Date.now() }));
  }

  /** @internal */
  reject(error: RemudaError): void {
    this.#hasEnded = true;
    this.#provisional.reject(error);
    this.#durable.reject(error);
  }
}

interface Settlement<T> {
  promise: Promise<T>;
  isRejected: boolean;
  resolve(value: T): void;
  reject(error: RemudaError): void;
}

function settlement<T>(): Settlement<T> {
  let resolve!: (value: T) => void;
  let reject!: (error: RemudaError) => void;
  const promise = new Promise<T>((resolved, rejected) => {
    resolve = resolved;
    reject = rejected;
  });
  const settled = { promise, isRejected: false, resolve, reject };
  // An append that fails unheard is still in the outbox, and in the status: it is no error of the page.
  promise.catch(() => {
    settled.isRejected = true;
  });
  return settled;
}
