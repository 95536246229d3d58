/** Watchtower and BPS share one WebAssembly module and one worker script. */
import type * as Wasm from "../../generated/feeds/remuda_feeds.js";
import type { MethodTable, OpenService, Service, ServiceContext, ServiceOptions } from "../runtime/service.js";
import { pageReader, pageSigner } from "../runtime/service.js";
import { openSource } from "../runtime/source-service.js";
import { publisherMethods, subscriberMethods } from "./bps-methods.js";
import { feedMethods } from "./feed-methods.js";
import { type Epoch, SharedEpochs } from "./shared-epochs.js";

interface FeedOptions {
  kind: "Feed";
  hasReader: boolean;
  keys: Epoch[];
  openedAtMs: number;
  epochs: Epoch[];
}

export function feedsService(load: (context: ServiceContext) => Promise<typeof Wasm>): OpenService {
  return async (options: FeedOptions | (ServiceOptions & { kind: "Subscriber" | "Publisher" }), context) => {
    const wasm = await load(context);
    const { Subscriber, Publisher, networkChanged } = wasm;
    const bps = { networkChanged, isFailureFinal: true };
    switch (options.kind) {
      case "Feed":
        return openFeed(wasm, options, context);
      case "Subscriber":
        return openSource({ open: Subscriber.open, methods: subscriberMethods, ...bps }, options, context);
      case "Publisher": {
        const sign = pageSigner(context, options);
        return openSource({ open: Publisher.open, methods: publisherMethods, ...bps }, { ...options, sign }, context);
      }
    }
  };
}

async function openFeed(wasm: typeof Wasm, options: FeedOptions, context: ServiceContext): Promise<Service> {
  const { Feed, networkChanged } = wasm;
  let epochs!: SharedEpochs;
  const methods = (feed: Wasm.Feed): MethodTable => {
    epochs = new SharedEpochs(feed, context, [...options.keys, ...options.epochs], options.openedAtMs);
    return feedMethods(feed, epochs, context);
  };
  const service = await openSource(
    { open: Feed.open, methods, networkChanged, isFailureFinal: false },
    { ...options, read: options.hasReader ? pageReader(context, "read") : null },
    context,
  );
  return epochs.attach(service);
}
