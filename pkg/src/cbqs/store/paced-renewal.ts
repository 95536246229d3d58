import { type Clock, pauseUntilOnline } from "../../common/backoff.js";

const PAUSE_MS = 3_000;

/**
 * Makes concurrent calls share one renewal, and pauses between two renewals.
 * A provider that refuses every grant then cannot make its clients flood the access endpoint.
 */
export function pacedRenewal(renew: () => Promise<void>, clock?: Clock): () => Promise<void> {
  let pending: Promise<void> | undefined;
  let earliestMs = 0;
  const run = async (): Promise<void> => {
    const pauseMs = earliestMs - performance.now();
    if (pauseMs > 0) await pauseUntilOnline(pauseMs, {}, clock);
    await renew();
  };
  return () => {
    pending ??= run().finally(() => {
      pending = undefined;
      earliestMs = performance.now() + PAUSE_MS;
    });
    return pending;
  };
}
