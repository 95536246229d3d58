/** The method tables of a subscriber and a publisher. */
import type { Publisher, Subscriber } from "../../generated/feeds/remuda_feeds.js";
import { bind } from "../runtime/rpc.js";
import type { MethodsOf, MethodTable, ServiceContext } from "../runtime/service.js";

export const subscriberMethods = (subscriber: Subscriber, context: ServiceContext) =>
  ({
    idempotent: bind(subscriber, "read", "standing", "prune", "usage"),
    once: { remove: (): Promise<void> => context.exclusively(() => subscriber.remove()) },
    leader: {},
  }) satisfies MethodTable;

export const publisherMethods = (publisher: Publisher) =>
  ({
    idempotent: { ...bind(publisher, "standing"), owner: (): string => publisher.owner },
    once: {},
    leader: bind(publisher, "publish"),
  }) satisfies MethodTable;

export type SubscriberMethods = MethodsOf<ReturnType<typeof subscriberMethods>>;
export type PublisherMethods = MethodsOf<ReturnType<typeof publisherMethods>>;
