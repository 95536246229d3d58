const PATIENCE_MS = 2_000;
const FIRST_PAUSE_MS = 5_000;
const MAX_PAUSE_MS = 600_000;

/** A task that requests start, but that must not fail them. It runs once at a time, and pauses longer after each failure. */
export class BackgroundTask {
  #wait: Promise<void> | undefined;
  #dueAtMs = 0;
  #pauseMs = FIRST_PAUSE_MS;

  /** `name` starts the warning about a failure. */
  constructor(
    private readonly name: string,
    private readonly task: () => Promise<void>,
  ) {}

  /** Resolves once the task has ended, or has run for two seconds. */
  async run(): Promise<void> {
    if (Date.now() < this.#dueAtMs) return;
    this.#wait ??= new Promise((resolve) => {
      const timer = setTimeout(resolve, PATIENCE_MS);
      void this.#attempt().then(() => {
        clearTimeout(timer);
        this.#wait = undefined;
        resolve();
      });
    });
    await this.#wait;
  }

  async #attempt(): Promise<void> {
    try {
      await this.task();
      this.#pauseMs = FIRST_PAUSE_MS;
    } catch (thrown) {
      if (this.#pauseMs === FIRST_PAUSE_MS) console.warn(`remuda: ${this.name} will be tried again. Cause: ${thrown}`);
      this.#dueAtMs = Date.now() + this.#pauseMs;
      this.#pauseMs = Math.min(2 * this.#pauseMs, MAX_PAUSE_MS);
    }
  }
}
