/** The package's one back-off. Delays double and vary, and a network change ends every one of them. */
import { type Abortable, abortable } from "./abort.js";

/** The delay doubles from `firstMs` to `longestMs`. */
export interface Schedule {
  firstMs?: number;
  longestMs?: number;
}

/** Waits like `Remuda.wait`, which uses the worker's clock. A hidden tab does not slow that one down. */
export interface Clock {
  wait(ms: number, options: { signal: AbortSignal }): Promise<unknown>;
}

const THREAD_CLOCK: Clock = {
  wait: (ms, { signal }) =>
    new Promise((resolve) => {
      const timer = setTimeout(resolve, ms);
      signal.addEventListener("abort", () => clearTimeout(timer));
    }),
};

const listeners = new Set<() => void>();
let networkChanges = 0;

/** The longest delay after `failures` earlier failures in a row. */
export function ceilingMs(failures = 0, { firstMs = 125, longestMs = 8_000 }: Schedule = {}): number {
  return Math.min(firstMs * 2 ** failures, longestMs);
}

/** Up to a quarter below {@link ceilingMs}, so that clients which failed together do not return together. */
export function backoffMs(failures = 0, schedule: Schedule = {}): number {
  return Math.ceil(ceilingMs(failures, schedule) * (1 - Math.random() / 4));
}

/** Reports a network change to every back-off of this thread. */
export function endBackoffs(): void {
  networkChanges += 1;
  for (const listener of [...listeners]) listener();
}

/** Calls `listener` at each network change. Returns the function that stops that. */
export function onOnline(listener: () => void): () => void {
  // A back-off can run before any client follows the page.
  globalThis.addEventListener?.("online", endBackoffs);
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** Waits for `ms`, or until the network changes. Throws the reason of `signal`, or the error of `clock`. */
export async function pauseUntilOnline(ms: number, options: Abortable = {}, clock = THREAD_CLOCK): Promise<void> {
  let stop!: () => void;
  const online = new Promise<void>((resolve) => {
    stop = onOnline(resolve);
  });
  await pause(ms, options, clock, [online]).finally(stop);
}

/** Waits for `ms`, or for the first of `ends`. Throws as {@link pauseUntilOnline}. */
export async function pause(
  ms: number,
  options: Abortable,
  clock = THREAD_CLOCK,
  ends: Promise<void>[] = [],
): Promise<void> {
  const end = new AbortController();
  const first = (): Promise<unknown> => Promise.race([clock.wait(ms, { signal: end.signal }), ...ends]);
  await abortable(options, first).finally(() => end.abort());
}

export interface WaitOptions extends Abortable {
  /** The time that the server asked for. It comes before the delay, and no network change shortens it. */
  retryAfterMs?: number;
  /** Shortens the delay, as before a deadline. */
  atMostMs?: number;
}

/** The delays of one retry loop. */
export class Backoff {
  #failures = 0;
  #networkChanges = networkChanges;
  #leftMs: number;

  /** `totalMs` limits the sum of the delays. */
  constructor(
    private readonly schedule: Schedule & { totalMs?: number } = {},
    private readonly clock = THREAD_CLOCK,
  ) {
    this.#leftMs = schedule.totalMs ?? Infinity;
  }

  get isSpent(): boolean {
    return this.#leftMs <= 0;
  }

  /** Counts a failure and returns its delay. Failures on an earlier network do not count. */
  nextMs(): number {
    if (this.#networkChanges !== networkChanges) this.reset();
    const delayMs = Math.min(backoffMs(this.#failures++, this.schedule), this.#leftMs);
    this.#leftMs -= delayMs;
    return delayMs;
  }

  /** Counts a failure and waits for its delay, or until the network changes. Throws as {@link pauseUntilOnline}. */
  async wait({ retryAfterMs = 0, atMostMs = Infinity, signal }: WaitOptions = {}): Promise<void> {
    if (retryAfterMs > 0) await pause(retryAfterMs, { signal }, this.clock);
    await pauseUntilOnline(Math.min(this.nextMs(), atMostMs), { signal }, this.clock);
  }

  /** Call it after a success. */
  reset(): void {
    this.#failures = 0;
    this.#networkChanges = networkChanges;
  }
}
