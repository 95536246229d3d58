/** Every upload gets the time that this rate needs. */
const SLOW_BYTES_PER_MS = 20;
/** The rate of one request among three on a link of 24 kbit/s. */
const SLOWEST_BYTES_PER_MS = 1;
/** An open connection extends an upload to at most this long, because the upload's own socket may be dead. */
const LONGEST_EXTENSION_MS = 600_000;

/** Aborts a request that makes no progress. */
export class TimeLimit {
  readonly #end = new AbortController();
  readonly signal: AbortSignal = this.#end.signal;
  #timer: ReturnType<typeof setTimeout> | undefined;

  private constructor(private readonly timeoutMs: number) {}

  /** Runs `task` with a limit whose signal also follows `signal`. */
  static async run<T>(
    { signal, timeoutMs }: { signal: AbortSignal | undefined; timeoutMs: number },
    task: (limit: TimeLimit) => Promise<T>,
  ): Promise<T> {
    signal?.throwIfAborted();
    const limit = new TimeLimit(timeoutMs);
    const abort = (): void => limit.#end.abort(signal?.reason);
    signal?.addEventListener("abort", abort);
    limit.restart();
    try {
      return await task(limit);
    } finally {
      clearTimeout(limit.#timer);
      signal?.removeEventListener("abort", abort);
    }
  }

  /** Call it at each sign of progress. */
  restart(): void {
    this.#expireIn(this.timeoutMs, () => false);
  }

  /** `fetch` shows no progress of an upload. While the sender's connection is open, the link is slow rather than dead. */
  allowUpload(bytes: number, isConnected: () => boolean): void {
    const latestMs = performance.now() + Math.min(bytes / SLOWEST_BYTES_PER_MS, LONGEST_EXTENSION_MS);
    this.#expireIn(this.timeoutMs + bytes / SLOW_BYTES_PER_MS, () => performance.now() < latestMs && isConnected());
  }

  #expireIn(ms: number, mayContinue: () => boolean): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      if (mayContinue()) this.#expireIn(this.timeoutMs, mayContinue);
      else this.#end.abort(new Error(`no answer in ${Math.round(ms / 1_000)} s`));
    }, ms);
  }
}
