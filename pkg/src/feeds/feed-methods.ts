/** The method table of a feed. */
import type { Feed } from "../../generated/feeds/remuda_feeds.js";
import { bind } from "../runtime/rpc.js";
import type { MethodsOf, MethodTable, ServiceContext } from "../runtime/service.js";

export const feedMethods = (feed: Feed, context: ServiceContext) =>
  ({
    idempotent: bind(feed, "read", "standing", "giveKey", "skipEpoch", "prune", "usage"),
    once: { remove: (): Promise<void> => context.exclusively(() => feed.remove()) },
    leader: bind(feed, "choose", "retry", "push"),
  }) satisfies MethodTable;

export type FeedMethods = MethodsOf<ReturnType<typeof feedMethods>>;
