/** `remuda/streaming/mls/worker`: the MLS processor, for the application's worker. */
import { serve } from "#platform/serve";
import { mlsService } from "./streaming/mls/serve.js";
import type { MlsPolicy } from "./streaming/mls/types.js";

export type { Member, MembershipChange, MlsPolicy } from "./streaming/mls/types.js";

/** Runs MLS groups in the worker that is passed to `openMls`. Call it once, within 30 seconds of the worker's start. */
export function serveMls(policy: MlsPolicy): void {
  serve(mlsService(policy));
}
