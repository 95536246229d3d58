/** The method table of topics. Every tab can run every method. */
import type { Topics } from "../../generated/streaming/remuda_streaming.js";
import { hold, untilAborted } from "../runtime/locks.js";
import { bind } from "../runtime/rpc.js";
import type { MethodsOf, MethodTable } from "../runtime/service.js";
import { inOrder } from "./in-order.js";
import type { Topic } from "./types.js";

/** The consumer holds `consumerLock` beside its lease. A browser releases a dead tab's lock at once, while a lease only expires. */
export function topicsMethods(topics: Topics, consumerLock: string) {
  let consumer: AbortController | undefined;
  return {
    idempotent: bind(
      topics,
      "standing",
      "catchUp",
      "follow",
      "unfollow",
      "sync",
      "rejections",
      "replay",
      "deleteMessage",
      "prune",
      "usage",
      "confirmed",
      "queued",
    ),
    once: {
      ...bind(topics, "createGroup", "next", "setScope", "importMessages"),
      // Concurrent sends would compete for the same number.
      send: inOrder((group: Topic, content: Uint8Array) => topics.send(group, content)),
      async consume(groups: readonly Topic[] | null, isRestart = false): Promise<void> {
        const held = new AbortController();
        // The browser may take a moment to release the lock of the worker that this one replaces.
        if (isRestart)
          await Promise.allSettled([
            navigator.locks.request(consumerLock, { signal: AbortSignal.timeout(5_000) }, () => undefined),
          ]);
        const isAlone = await hold(navigator.locks, consumerLock, { ifAvailable: true }, untilAborted(held.signal));
        try {
          await topics.consume(groups, isAlone);
        } catch (thrown) {
          held.abort();
          throw thrown;
        }
        if (isAlone) consumer = held;
      },
      async release(): Promise<void> {
        await topics.release();
        consumer?.abort();
      },
    },
    leader: {},
  } satisfies MethodTable;
}

export type TopicsMethods = MethodsOf<ReturnType<typeof topicsMethods>>;
