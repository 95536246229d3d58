import type { Remuda } from "../cbqs/page/remuda.js";
import { backoffMs, ceilingMs } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { mayPass, type Restartable } from "../common/restart.js";
import { Alarm } from "../common/scheduling.js";
import type { Document } from "./document.js";

/** The latest attempt to replace a failed connection, by that connection's error. All its documents share one client. */
const replacements = new WeakMap<object, { attempt: Promise<Remuda>; failedAtMs: number }>();

/** Awaits the connection of a provider and loads its document. A failure that may pass is retried with back-off. */
export class Startup {
  remuda: Remuda | null = null;
  /** The attempt in progress. It never rejects. */
  attempt: Promise<void> | null = null;
  readonly #retry: Alarm;
  #failures = 0;

  constructor(
    private readonly connection: Remuda | PromiseLike<Remuda>,
    private readonly document: Document,
    private readonly load: (remuda: Remuda) => Promise<void>,
    private readonly onEnd: () => void,
  ) {
    this.#retry = new Alarm(document.signal, () => document.observer && this.run(ceilingMs(this.#failures) / 2));
    // An attempt handles the error, and the first one may start late.
    void Promise.allSettled([connection]);
  }

  /** Starts an attempt. It shares a connection attempt of another document that failed within `sharedMs`. */
  run(sharedMs = 0): void {
    if (this.document.state.kind !== "opening" || this.attempt) return;
    this.#retry.cancel();
    this.attempt = this.#try(sharedMs);
  }

  async #try(sharedMs: number): Promise<void> {
    let canRepeat = true;
    try {
      this.remuda ??= await Promise.resolve(this.connection).catch((thrown: Restartable<Remuda> | null) => {
        canRepeat = Boolean(thrown?.restart);
        return this.#replace(thrown, sharedMs);
      });
      await this.load(this.remuda);
      this.document.apply("open");
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      const isFinal = !canRepeat || !mayPass(error);
      this.#failures += 1;
      if (!isFinal) this.#retry.retryWithin(backoffMs(this.#failures));
      this.document.apply("fail-to-open", error, isFinal);
    }
    this.attempt = null;
    this.onEnd();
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
