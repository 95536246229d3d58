/** A member's data key arrives shortly after a start or a rotation. Reads and appends wait for it. */
import { WorkerError } from "../../common/worker-error.js";

const WAIT_MS = 5_000;

export class KeyWait {
  #waiting: Promise<unknown> | null = null;
  /** The last wait was in vain, so calls fail at once until one succeeds. */
  #isExhausted = false;
  #changes = 0;
  readonly #listeners = new Set<() => void>();
  /** Until then, a read waits for a missing key. The owner publishes it only when it admits this device again. */
  #dueMs = 0;

  /** `expectsKeys` says that a new key comes from the key stream, or with a renewed grant. */
  constructor(
    private readonly expectsKeys: boolean,
    private readonly fromTabs: () => Promise<unknown>,
  ) {}

  /** The key stream may bring a key soon. */
  expectKey(): void {
    this.#dueMs = performance.now() + WAIT_MS;
  }

  /** Waits while a key is expected. `isPatient` waits for five seconds, because a record can overtake its key. */
  async forRead(hasKey: () => boolean, isPatient: boolean): Promise<boolean> {
    await this.fromTabs();
    const patientMs = isPatient && this.expectsKeys ? performance.now() + WAIT_MS : 0;
    const leftMs = (): number => Math.max(this.#dueMs, patientMs) - performance.now();
    while (!hasKey() && leftMs() > 0) await this.#change(this.#changes, leftMs());
    return hasKey();
  }

  /** A key has arrived, or another one may be the active one. */
  changed(): void {
    this.#changes += 1;
    for (const listener of this.#listeners) listener();
  }

  /** Resolves to the number of changes once it differs from `seen`, or after `ms`. A caller starts with -1. */
  #change(seen: number, ms: number): Promise<number> {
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
      seen = await this.#change(seen, dueMs - performance.now());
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
