/** The worker's side of topics: the application's processor beside the WebAssembly that calls it. */
import init, { Topics, networkChanged } from "../../generated/streaming/remuda_streaming.js";
import { serve } from "../runtime/host.js";
import { lockName } from "../runtime/locks.js";
import type { ServiceOptions } from "../runtime/service.js";
import { openSource } from "../runtime/source-service.js";
import { topicsMethods } from "./methods.js";
import { compile } from "../common/wasm.js";
import type { TopicProcessor } from "./processor.js";

/**
 * Runs topics in this worker, whose envelopes `processor` applies. To be called once, in the first turn of a dedicated worker that the
 * application makes and gives to `openTopics`.
 */
export function serveTopics(processor: TopicProcessor): void {
  const { process, prepare } = processor;
  serve(async (options: ServiceOptions, context) => {
    await init({ module_or_path: await compile(new URL("../../generated/streaming/remuda_streaming_bg.wasm", import.meta.url)) });
    const consumerLock = options.storage === "memory" ? lockName(context.tab) : lockName(options.database, options.user, "consumer");
    const methods = (topics: Topics) => topicsMethods(topics, consumerLock);
    return openSource({ open: Topics.open, methods, networkChanged, isFailureFinal: false }, { ...options, process, prepare }, context);
  });
}
