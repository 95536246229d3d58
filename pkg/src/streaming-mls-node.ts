/** `remuda/streaming/mls` in Node.js. Storage is in memory, unless the `storage` option names a folder. */
import { type MlsClient, openMls as open } from "./streaming/mls/client.js";
import type { MlsOptions } from "./streaming/mls/types.js";
import { openInNode } from "./streaming/node/open.js";

export * from "./streaming-mls.js";

/**
 * Opens an installation in a worker thread. Without `storage: { path }` each call creates a new one.
 *
 * Throws `client/no-worker`, `client/invalid-argument` or `misuse/argument` for a malformed option, `store/blocked` while
 * another client uses the folder, or another `store/…` code when it cannot be opened.
 * Throws `processor/identity-changed` if the folder belongs to another identity.
 */
export function openMls(options: MlsOptions): Promise<MlsClient> {
  return openInNode(open, options, ["streaming", "mls"], ({ topics }) => topics);
}
