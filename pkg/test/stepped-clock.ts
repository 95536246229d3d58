/**
 * Importing this file gives each test a virtual clock that advances in fixed steps, at most as fast as real time.
 * A slow or paused process slows the clock down, so its timers always fire in the same order.
 */
import { afterEach, beforeEach, vi } from "vitest";

const STEP_MS = 5;

beforeEach(() => {
  vi.useFakeTimers({
    shouldAdvanceTime: true,
    advanceTimeDelta: STEP_MS,
    toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "Date", "performance"],
  });
});
afterEach(() => void vi.useRealTimers());

/** Waits for the modules that are loading, and runs the timers of one step. */
export async function settle(): Promise<void> {
  await vi.dynamicImportSettled();
  await vi.advanceTimersByTimeAsync(STEP_MS);
  await vi.dynamicImportSettled();
}
