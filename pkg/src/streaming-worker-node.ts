/** `remuda/streaming/worker` in Node.js. */
import { serveInThread } from "./streaming/node/serve.js";
import type { TopicProcessor } from "./streaming/processor.js";
import { topicsService } from "./streaming/serve.js";

export type * from "./streaming/processor.js";

/** Runs topics in this worker thread, whose envelopes `processor` applies. Call it once, within 30 seconds of its start. */
export function serveTopics(processor: TopicProcessor): void {
  serveInThread(topicsService(processor));
}
