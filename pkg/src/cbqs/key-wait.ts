/** A member's data key arrives shortly after a start or a rotation. Appends wait for it, in order. */
import { WorkerError } from "../common/worker-error.js";

const POLL_MS = 50;
const POLLS = 100;

export class KeyWait {
  #waiting: Promise<unknown> | null = null;
  /** The last wait was in vain, so calls fail at once until one succeeds. */
  #isExhausted = false;

  /** Runs `seal`, and repeats it for five seconds while it throws `encryption/no-key`. */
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
    const result = this.#poll(seal);
    this.#waiting = Promise.allSettled([result]).then(() => (this.#waiting = null));
    return result;
  }

  async #poll<T>(seal: () => Promise<T>): Promise<T> {
    for (let poll = 1; ; poll++) {
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
      try {
        return await seal();
      } catch (thrown) {
        this.#isExhausted = poll === POLLS;
        if (this.#isExhausted || !isNoKey(thrown)) throw thrown;
      }
    }
  }
}

function isNoKey(thrown: unknown): boolean {
  return WorkerError.from(thrown).code === "encryption/no-key";
}
