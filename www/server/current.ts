import { setTimeout as pause } from "node:timers/promises";
import { documentHeads, type RemudaProvider } from "remuda/yjs";
import { hasReached } from "../wiki/heads.js";

const CHECK_MS = 100;

/** Waits until a synced document has the edits that are saved by now. Throws the document's error. */
export async function whenCurrent(provider: RemudaProvider): Promise<void> {
  const [head] = provider.remuda ? await documentHeads(provider.remuda, [provider.roomname]) : [];
  while (head && !hasReached(provider, head)) {
    if (provider.error) throw provider.error;
    await pause(CHECK_MS);
  }
}
