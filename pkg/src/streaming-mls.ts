/** `remuda/streaming/mls`: end-to-end encrypted groups (MLS, RFC 9420) over gRPC-Web topics. */
import { requireStorage } from "#platform/storage";
import { openInWorker } from "#platform/topics";
import { type MlsClient, openMls as open } from "./streaming/mls/client.js";
import type { MlsOptions } from "./streaming/mls/types.js";

export { RemudaError } from "./common/error.js";
export type { MlsClient } from "./streaming/mls/client.js";
export type * from "./streaming/mls/types.js";

/**
 * Opens an installation, and creates it on first use. Node needs `storage: { path }`, or `"memory"` for an installation that is used once.
 *
 * Throws `client/no-worker`, `client/no-locks`, `client/invalid-argument` or `misuse/argument` for a malformed option,
 * `store/blocked` while another client uses the folder, or another `store/…` code when the database cannot be opened.
 * Throws `processor/identity-changed` if the database belongs to another identity.
 */
export async function openMls(options: MlsOptions): Promise<MlsClient> {
  requireStorage(options, "this installation and its groups may end with the process");
  return openInWorker(open, options, ["streaming", "mls"]);
}
