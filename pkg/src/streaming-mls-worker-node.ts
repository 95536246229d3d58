/** `remuda/streaming/mls/worker` in Node.js. */
import { mlsService } from "./streaming/mls/serve.js";
import type { MlsPolicy } from "./streaming/mls/types.js";
import { serveInThread } from "./streaming/node/serve.js";

export type { Member, MembershipChange, MlsPolicy } from "./streaming/mls/types.js";

/** Runs MLS groups in this worker thread. Call it once, within 30 seconds of its start. */
export function serveMls(policy: MlsPolicy): void {
  serveInThread(mlsService(policy));
}
