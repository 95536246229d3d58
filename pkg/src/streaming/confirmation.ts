/** Waiting for the outcome of a send. */
import type { Topics } from "../../generated/streaming/remuda_streaming.js";
import type { Tabs } from "./tabs.js";
import type { Topic } from "./types.js";

export const DEFAULT_TIMEOUT_MS = 60_000;
/** Finds the outcome if another tab's notice is lost. */
export const POLL_MS = 250;

/** Resolves when the send is confirmed. Throws its refusal, or why it is still open at the timeout. */
export function confirmation(
  topics: Topics,
  tabs: Tabs,
  group: Topic,
  number: bigint,
  timeoutMs: number,
): Promise<void> {
  const endMs = performance.now() + timeoutMs;
  const leftMs = (): number => endMs - performance.now();
  return tabs.until(
    () => topics.isConfirmed(group, number, !(leftMs() > 0)),
    () => Math.min(POLL_MS, leftMs()),
  );
}
