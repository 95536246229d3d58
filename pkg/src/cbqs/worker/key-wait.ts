/** A member's data key arrives shortly after a start or a rotation. Reads and appends wait for it. */
import { WorkerError } from "../../common/worker-error.js";

const WAIT_MS = 5_000;

export class KeyWait {
  #waiting: Promise<unknown> | null = null;
  /** The last wait was in vain, so calls fail at once until one succeeds. */
  #isExhausted = false;
  #changes = 0;
  readonly #listeners = new Set<() => void>();

  /** A key has arrived, or another one may be the active one. */
  changed(): void {
    this.#changes += 1;
    for (const listener of this.#listeners) listener();
  }

  /** Resolves to the number of changes once it differs from `seen`, or after `ms`. A caller starts with -1. */
  keyChange(seen: number, ms: number): Promise<number> {
    return new Promise((resolve) => {
      const listener = (): void => {
        clearTimeout(timer);
        this.#listeners.delete(listener);
        resolve(this.#changes);
      };
      const timer = setTimeout(listener, Math.ceil(ms));
      this.#listeners.add(listener);
      if (seen !== this.#changes) listener();
    });
  }

  /** Runs `seal`. While it throws `encryption/no-key`, each change within five seconds repeats it. Calls keep their order. */
  async run<T>(seal: () => Promise<T>): Promise<T> {
    if (this.#waiting) await this.#waiting;
    try {
      const sealed = await seal();
      this.#isExhausted = false;
      return sealed;
    } catch (thrown) {
      if (this.#isExhausted || !isNoKey(thrown)) throw thrown;
    }
    if (this.#waiting) return this.run(seal);
    const result = this.#repeat(seal);
    this.#waiting = Promise.allSettled([result]).then(() => (this.#waiting = null));
    return result;
  }

  async #repeat<T>(seal: () => Promise<T>): Promise<T> {
    for (let seen = -1, dueMs = performance.now() + WAIT_MS; ; ) {
      seen = await this.keyChange(seen, dueMs - performance.now());
      try {
        return await seal();
      } catch (thrown) {
        this.#isExhausted = performance.now() >= dueMs;
        if (this.#isExhausted || !isNoKey(thrown)) throw thrown;
      }
    }
  }
}

function isNoKey(thrown: unknown): boolean {
  return WorkerError.from(thrown).code === "encryption/no-key";
}
