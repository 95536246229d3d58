/** `remuda/streaming` in Node.js. Storage is in memory, unless the `storage` option names a folder. */
import { openInNode } from "./streaming/node/open.js";
import { openTopics as open, type Topics } from "./streaming/topics.js";
import type { TopicsOptions } from "./streaming/types.js";

export * from "./streaming.js";

/**
 * Opens topics in a worker thread. They keep the process alive until `close()`.
 *
 * Throws `client/no-worker`, `client/invalid-argument` or `misuse/argument` for a malformed option, `store/blocked` while
 * another client uses the folder, or another `store/…` code when it cannot be opened.
 */
export function openTopics(options: TopicsOptions): Promise<Topics> {
  return openInNode(open, options, ["streaming"], (topics) => topics);
}
