/** The method table of a feed. */
import type { Feed } from "../../generated/feeds/remuda_feeds.js";
import { bind } from "../runtime/rpc.js";
import type { MethodsOf, MethodTable, ServiceContext } from "../runtime/service.js";
import type { SharedEpochs } from "./shared-epochs.js";

export const feedMethods = (feed: Feed, epochs: SharedEpochs, context: ServiceContext) =>
  ({
    idempotent: {
      ...bind(feed, "standing", "prune", "usage"),
      ...bind(epochs, "giveKey", "skipEpoch"),
      read: (after: bigint, maxBytes: number): ReturnType<Feed["read"]> =>
        epochs.received().then(() => feed.read(after, maxBytes)),
    },
    once: { remove: (): Promise<void> => context.exclusively(() => feed.remove()) },
    leader: bind(feed, "choose", "retry", "push"),
  }) satisfies MethodTable;

export type FeedMethods = MethodsOf<ReturnType<typeof feedMethods>>;
