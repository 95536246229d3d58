import type { Remuda } from "../cbqs/remuda.js";
import { RemudaError } from "../common/error.js";
import { mayPass, type Restartable } from "../common/restart.js";
import { Alarm, backoffMs } from "./scheduling.js";

/** The latest attempt to replace a failed connection, by that connection's error. All its documents share one client. */
const replacements = new WeakMap<object, { attempt: Promise<Remuda>; failedAtMs: number }>();

export interface StartupOwner {
  /** Ends the retries. */
  signal: AbortSignal;
  load(remuda: Remuda): Promise<void>;
  /** `error` has changed. */
  changed(): void;
}

/** Awaits the connection of a provider and loads its document. A failure that may pass is retried with back-off. */
export class Startup {
  remuda: Remuda | null = null;
  isLoaded = false;
  /** Why the last attempt failed. */
  error: RemudaError | null = null;
  /** The error, if only `run` can cause another attempt. */
  failure: RemudaError | null = null;
  /** The attempt in progress. It never rejects. */
  attempt: Promise<void> | null = null;
  readonly #retry: Alarm;
  #failures = 0;

  constructor(
    private readonly connection: Remuda | PromiseLike<Remuda>,
    private readonly owner: StartupOwner,
  ) {
    this.#retry = new Alarm(owner.signal, () => this.run(backoffMs(this.#failures) / 2));
    // An attempt handles the error, and the first one may start late.
    void Promise.allSettled([connection]);
  }

  /** Starts an attempt. It shares a connection attempt of another document that failed within `sharedMs`. */
  run(sharedMs = 0): void {
    if (this.isLoaded || this.attempt) return;
    this.#retry.cancel();
    this.failure = null;
    this.attempt = this.#try(sharedMs).then(() => {
      this.attempt = null;
      this.owner.changed();
    });
  }

  async #try(sharedMs: number): Promise<void> {
    let canRepeat = true;
    try {
      this.remuda ??= await Promise.resolve(this.connection).catch((thrown: Restartable<Remuda> | null) => {
        canRepeat = Boolean(thrown?.restart);
        return this.#replace(thrown, sharedMs);
      });
      await this.owner.load(this.remuda);
      this.isLoaded = true;
      this.error = null;
    } catch (thrown) {
      this.error = RemudaError.from(thrown);
      this.#failures += 1;
      if (canRepeat && mayPass(this.error)) this.#retry.within(backoffMs(this.#failures));
      else this.failure = this.error;
    }
  }

  #replace(error: Restartable<Remuda> | null, sharedMs: number): Promise<Remuda> {
    if (!error?.restart) throw error;
    const known = replacements.get(error);
    if (known && (this.#failures === 0 || known.failedAtMs > performance.now() - sharedMs)) return known.attempt;
    if (this.#failures === 0) throw error;
    const next = { attempt: error.restart(), failedAtMs: Infinity };
    replacements.set(error, next);
    return next.attempt.catch((thrown: unknown) => {
      next.failedAtMs = performance.now();
      throw thrown;
    });
  }
}
