/** `remuda/streaming`: topics of a backend over gRPC-Web, durably received, processed and delivered. */
import { openInWorker } from "#platform/topics";
import { openTopics as open, type Topics } from "./streaming/topics.js";
import type { TopicsOptions } from "./streaming/types.js";

export { RemudaError } from "./common/error.js";
export type { CloseOptions } from "./runtime/unsent-work.js";
export type * from "./streaming/types.js";
export { SyncIncompleteError, topicOf } from "./streaming/topics.js";
export type { Topics, TopicsEvents } from "./streaming/topics.js";

/**
 * Opens the topics of a database. In Node they keep the process alive until `close()`, and are stored in memory unless `storage` names a folder.
 *
 * Throws `client/no-worker`, `client/no-locks`, `client/invalid-argument` or `misuse/argument` for a malformed option,
 * `store/blocked` while another client uses the folder, or another `store/…` code when the database cannot be opened.
 */
export function openTopics(options: TopicsOptions): Promise<Topics> {
  return openInWorker(open, options, ["streaming"]);
}
