import { abortable } from "../../common/abort.js";
import type { RemudaError } from "../../common/error.js";

const RETRY_MS = 1_000;
/** The provider's longest window is a minute. A refusal that outlasts this will not pass. */
const PATIENCE_MS = 70_000;

/** Requests of one kind that wait out the provider's rate limit. They keep their order, and only the first asks. */
export class RateQueue {
  /** The number of requests that wait. */
  length = 0;
  #turn: Promise<unknown> = Promise.resolve();
  /** When the limit was reached, if no request has passed since. */
  #limitedSinceMs: number | undefined;

  /** A request waits for at most `longestMs`. `wait` must work in a hidden page. */
  constructor(
    private readonly wait: (ms: number, signal?: AbortSignal) => Promise<unknown>,
    private readonly longestMs: number = Infinity,
  ) {}

  async run<T>(request: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const endMs = performance.now() + this.longestMs;
    const attempt = (): Promise<[T] | null> =>
      request().then(
        (result) => {
          this.#limitedSinceMs = undefined;
          return [result];
        },
        (error: RemudaError) => {
          if (error?.code !== "provider/rate-limited") throw error;
          this.#limitedSinceMs ??= performance.now();
          if (performance.now() > Math.min(endMs, this.#limitedSinceMs + PATIENCE_MS)) throw error;
          return null;
        },
      );
    if (this.length === 0) {
      this.#limitedSinceMs = undefined;
      const result = await attempt();
      if (result) return result[0];
    }
    this.length += 1;
    const turn = this.#turn.then(async () => {
      for (; ; await this.wait(RETRY_MS, signal)) {
        const result = await attempt();
        if (result) return result[0];
      }
    });
    this.#turn = Promise.allSettled([turn]).then(() => {
      this.length -= 1;
    });
    return abortable({ signal }, () => turn);
  }
}
