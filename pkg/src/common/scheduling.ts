import { ceilingMs, onOnline } from "./backoff.js";
import type { RemudaError } from "./error.js";

/** Lets any number of tasks listen to `target`. Node otherwise warns of a leak at the eleventh listener. */
export function share(target: EventTarget): void {
  try {
    globalThis.process?.getBuiltinModule?.("node:events").setMaxListeners(0, target);
  } catch {
    // Node refuses the targets of jsdom, which have no such limit.
  }
}

/** Runs a task once, at the earliest time that was asked for. */
export class Alarm {
  #timer: ReturnType<typeof setTimeout> | undefined;
  #dueMs = Infinity;
  #stopListening: (() => void) | undefined;

  /** Nothing runs after `signal` is aborted. */
  constructor(
    private readonly signal: AbortSignal,
    private readonly task: () => unknown,
  ) {
    share(signal);
    signal.addEventListener("abort", () => this.cancel());
  }

  within(ms: number): void {
    if (performance.now() + ms >= this.#dueMs || this.signal.aborted) return;
    clearTimeout(this.#timer);
    this.#dueMs = performance.now() + ms;
    this.#timer = setTimeout(() => {
      this.cancel();
      this.task();
    }, ms);
  }

  /** As {@link within}, for a back-off. A network change runs the task at once. */
  retryWithin(ms: number): void {
    this.within(ms);
    if (!this.signal.aborted) this.#stopListening ??= onOnline(() => this.within(0));
  }

  /** Replaces the time, even by a later one. */
  postpone(ms: number): void {
    this.cancel();
    this.within(ms);
  }

  cancel(): void {
    clearTimeout(this.#timer);
    this.#dueMs = Infinity;
    this.#stopListening?.();
    this.#stopListening = undefined;
  }
}

/** Makes calls of `task` not overlap. Calls during a run cause one more run. `task` must handle its own errors. */
export function serialized(task: () => Promise<void>): () => void {
  let isQueued = false;
  let last = Promise.resolve();
  return () => {
    if (isQueued) return;
    isQueued = true;
    last = last.finally(() => {
      isQueued = false;
      return task();
    });
  };
}

/** Whether `work` resolves within `ms`. Rejects if it rejects in that time. */
export function endsWithin(work: Promise<unknown>, ms: number): Promise<boolean> {
  let timer: ReturnType<typeof setTimeout>;
  const late = new Promise<boolean>((resolve) => {
    timer = setTimeout(resolve, ms, false);
  });
  return Promise.race([work.then(() => true), late]).finally(() => clearTimeout(timer));
}

/** Runs `task` for each item, eight at a time. */
export async function inParallel<T>(items: T[], task: (item: T) => Promise<void>): Promise<void> {
  const queue = items.values();
  const work = async (): Promise<void> => {
    for (const item of queue) await task(item);
  };
  await Promise.all(Array.from({ length: 8 }, work));
}

export type Limited = <T>(task: () => Promise<T>) => Promise<T>;

/** Returns a function that runs tasks in the order of its calls, at most `width` at a time. */
export function limited(width: number): Limited {
  const waiting: (() => void)[] = [];
  let free = width;
  return async (task) => {
    if (free-- <= 0) await new Promise<void>((resolve) => waiting.push(resolve));
    return task().finally(() => {
      free += 1;
      waiting.shift()?.();
    });
  };
}

/** Failures that may pass, such as a key on its way, are reported from this attempt on: after about two seconds. */
export const REPORTED_ATTEMPT = 4;

/** The failed attempts since the last success. */
export interface Failures {
  attempts?: number;
  /** Why the last one failed. */
  problem?: RemudaError | undefined;
  /** The problem, once it is certain or has lasted long enough to be reported. */
  error?: RemudaError | undefined;
  retryAtMs?: number;
}

export function oneMore(past: Failures | undefined, problem: RemudaError, isCertain: boolean, nowMs = 0): Failures {
  const attempts = (past?.attempts ?? 0) + 1;
  const error = isCertain || attempts >= REPORTED_ATTEMPT ? problem : past?.error;
  return { attempts, problem, error, retryAtMs: nowMs + ceilingMs(attempts) };
}
