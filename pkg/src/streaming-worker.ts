/** `remuda/streaming/worker`: what an application's own worker calls. */
import { serve } from "#platform/serve";
import type { TopicProcessor } from "./streaming/processor.js";
import { topicsService } from "./streaming/serve.js";

export type * from "./streaming/processor.js";

/** Runs topics in the worker that is passed to `openTopics`. `processor` applies their envelopes. Call it once, within 30 seconds of the worker's start. */
export function serveTopics(processor: TopicProcessor): void {
  serve(topicsService(processor));
}
