/** The worker's side of topics: the application's processor beside the WebAssembly that calls it. */
import { isDurable } from "../keys/user-store.js";
import init, { Topics, networkChanged } from "../../generated/streaming/remuda_streaming.js";
import { lockName } from "../runtime/locks.js";
import type { OpenService, Service, ServiceContext, ServiceOptions } from "../runtime/service.js";
import { openSource } from "../runtime/source-service.js";
import { topicsMethods } from "./methods.js";
import { workerModule } from "../runtime/worker-module.js";
import type { StrictProcessor } from "./strict.js";
import { warnWithoutGroupId } from "./group-id.js";
import type { TopicProcessor } from "./processor.js";
import { storageKey } from "./storage-key.js";
import { StuckEnvelopes } from "./stuck-envelopes.js";
import { Tabs } from "./tabs.js";

export function topicsService({ process, prepare }: TopicProcessor): OpenService {
  const checked = typeof prepare === "function" ? warnWithoutGroupId(prepare) : prepare;
  return async (options: ServiceOptions, context) => {
    const stuck = new StuckEnvelopes(context);
    const watched = typeof process === "function" ? stuck.watch(process) : process;
    const processor = { process: watched, ...(checked && { prepare: checked }) };
    const { service, topics } = await openService(processor, options, context);
    return stuck.attach(service, topics);
  };
}

/** Opens the database. The processor is not called before the service is returned to the runtime. */
export async function openService(
  { process, prepare }: { process: TopicProcessor["process"]; prepare?: (preparation: never) => unknown },
  options: ServiceOptions & { hasTokenFunction?: boolean },
  context: ServiceContext,
  strict?: StrictProcessor,
): Promise<{ service: Service; topics: Topics; tabs: Tabs }> {
  await init({ module_or_path: await workerModule(context, "streaming", () => new URL("../../generated/streaming/remuda_streaming_bg.wasm", import.meta.url)) });
  const tabs = new Tabs(context);
  let topics!: Topics;
  const methods = (opened: Topics) => {
    topics = opened;
    const consumerLock = isDurable(options) ? lockName(options.database, options.user, `consumer${topics.partition}`) : lockName(context.tab);
    return topicsMethods(topics, consumerLock, tabs);
  };
  const kind = { open: Topics.open, methods, networkChanged, isFailureFinal: false };
  const key = isDurable(options) ? () => storageKey(options, context) : undefined;
  const service = await openSource(kind, { ...options, process, prepare, strict, storageKey: key }, tabs.context);
  return { service: tabs.attach(service, () => topics.wake()), topics, tabs };
}
