/** Lets an open client learn that `authorize` has changed its answer. */

import type { Remuda } from "../cbqs/remuda.js";
import { RemudaError } from "../common/error.js";
import { retryAfterMs } from "./endpoint.js";

/** With a check and a renewal after it, a change takes about a minute. */
const CHECK_EVERY_MS = 50_000;

/** Renews the grant whenever `isCurrent` says no. Only the leading tab asks, and the others get its new grant. */
export function watchRights(remuda: Remuda, isCurrent: () => Promise<boolean>): void {
  let watching: AbortController | undefined;
  const watch = async ({ signal }: AbortController): Promise<void> => {
    try {
      // A hidden tab does not slow the worker's clock.
      await remuda.wait(CHECK_EVERY_MS, { signal });
      for (;;) await remuda.wait(await check(remuda, isCurrent), { signal });
    } catch (thrown) {
      if (signal.aborted || remuda.ended) return;
      // The next status starts it again.
      watching = undefined;
      remuda.report(thrown);
    }
  };
  const follow = (): void => {
    if (remuda.ended) {
      watching?.abort();
      watching = undefined;
    } else if (!watching) {
      watching = new AbortController();
      void watch(watching);
    }
  };
  remuda.addEventListener("status", follow);
  follow();
}

/** Resolves to the pause before the next check. */
async function check(remuda: Remuda, isCurrent: () => Promise<boolean>): Promise<number> {
  // Without a connection, `watchConnection` asks.
  if (remuda.role !== "owner" || remuda.status.connection === "waiting") return CHECK_EVERY_MS;
  try {
    if (!(await isCurrent())) await remuda.renew();
    return CHECK_EVERY_MS;
  } catch (thrown) {
    // The grant stays valid, so an outage matters only at its renewal. That reports its own failures.
    return Math.max(CHECK_EVERY_MS, retryAfterMs(RemudaError.from(thrown)));
  }
}
