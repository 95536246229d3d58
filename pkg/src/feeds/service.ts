/** Watchtower and BPS share one WebAssembly module and one worker script. */
import type * as Wasm from "../../generated/feeds/remuda_feeds.js";
import { tokenCache } from "../common/authorization.js";
import type { OpenService, ServiceContext } from "../runtime/service.js";
import { pageReader } from "../runtime/service.js";
import { openSource } from "../runtime/source-service.js";
import { publisherMethods, subscriberMethods } from "./bps-methods.js";
import { feedMethods } from "./feed-methods.js";

export function feedsService(load: (context: ServiceContext) => Promise<typeof Wasm>): OpenService {
  return async (
    given: { kind: "Feed" | "Subscriber" | "Publisher"; hasReader?: boolean; hasToken?: boolean },
    context,
  ) => {
    const token = given.hasToken
      ? tokenCache(
          () => context.callPage("authorization"),
          (error) => context.report(error),
        )
      : undefined;
    const options = { ...given, token };
    const { Feed, Subscriber, Publisher, networkChanged } = await load(context);
    const bps = { networkChanged, isFailureFinal: true };
    switch (options.kind) {
      case "Feed":
        return openSource(
          { open: Feed.open, methods: feedMethods, networkChanged, isFailureFinal: false },
          { ...options, read: options.hasReader ? pageReader(context, "read") : null },
          context,
        );
      case "Subscriber":
        return openSource({ open: Subscriber.open, methods: subscriberMethods, ...bps }, options, context);
      case "Publisher": {
        const sign = (message: Uint8Array): Promise<Uint8Array> => context.callPage("sign", message);
        return openSource({ open: Publisher.open, methods: publisherMethods, ...bps }, { ...options, sign }, context);
      }
    }
  };
}
