/// <reference types="node" />
/** Notices that the process was frozen, as a serverless function is between its calls. Node has no event for that. */

const TICK_MS = 5_000;
/** A shorter gap is a busy event loop. */
const FROZEN_MS = 10_000;

/** Calls `listener` after each freeze. Returns the function that stops that. It does not keep the thread alive. */
export function onThaw(listener: () => void): () => void {
  // The monotonic clock of a suspended machine stands still.
  let lastMs = Date.now();
  const timer = setInterval(() => {
    const gapMs = Date.now() - lastMs;
    lastMs += gapMs;
    if (gapMs > FROZEN_MS) listener();
  }, TICK_MS);
  timer.unref();
  return () => clearInterval(timer);
}
