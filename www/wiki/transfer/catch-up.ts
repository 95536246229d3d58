import type { RemudaProvider } from "remuda/yjs";

const POLL_MS = 100;

/** Waits for documents to sync. Returns those that are still behind after `patienceMs` without progress. */
export async function catchUp(providers: readonly RemudaProvider[], patienceMs: number): Promise<RemudaProvider[]> {
  await Promise.all(providers.map(({ whenLoaded }) => whenLoaded));
  for (let [fewest, idleMs] = [Infinity, 0]; ; idleMs += POLL_MS) {
    const behind = providers.filter(({ synced, historyError }) => !synced || historyError);
    if (behind.length < fewest) [fewest, idleMs] = [behind.length, 0];
    if (behind.length === 0 || idleMs >= patienceMs) return behind;
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}
