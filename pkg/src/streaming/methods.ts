/** The method table of topics. Every tab can run every method. */
import type { Topics } from "../../generated/streaming/remuda_streaming.js";
import { abortable } from "../common/abort.js";
import { hold, untilAborted } from "../runtime/locks.js";
import { bind } from "../runtime/rpc.js";
import type { MethodsOf, MethodTable } from "../runtime/service.js";
import { confirmation, DEFAULT_TIMEOUT_MS } from "./confirmation.js";
import type { Tabs } from "./tabs.js";
import type { CatchUpSnapshot, Topic, UnsentEntry } from "./types.js";

/** How long a follower waits for the leader's snapshot before it answers from the database. */
const LEADER_MS = 2_000;

/** The consumer holds `consumerLock` beside its lease. A browser releases a dead tab's lock at once, while a lease only expires. */
export function topicsMethods(topics: Topics, consumerLock: string, tabs: Tabs) {
  let consumer: AbortController | undefined;
  /** The function that aborts each running sync. */
  const syncs = new Map<number, () => void>();
  const outbox = (group: Topic): Promise<UnsentEntry[]> => topics.outbox(group);
  const deleted = (id: string | null): void => tabs.context.emit({ type: "deleted", id });
  return {
    idempotent: {
      ...bind(topics, "standing", "follow", "unfollow", "rejections", "replay", "usage", "dismiss"),
      outbox,
      async sync(
        scope: readonly Topic[] | null,
        timeoutMs: number | undefined,
        id: number,
      ): ReturnType<Topics["sync"]> {
        try {
          return await topics.sync(scope, timeoutMs, new Promise<void>((resolve) => syncs.set(id, resolve)));
        } finally {
          syncs.get(id)?.();
          syncs.delete(id);
        }
      },
      abortSync: (id: number): void => syncs.get(id)?.(),
      deleteMessage: (id: string): Promise<void> => topics.deleteMessage(id).then(() => deleted(id)),
      prune: (limits: object): ReturnType<Topics["prune"]> => topics.prune(limits).finally(() => deleted(null)),
      async catchUp(): Promise<CatchUpSnapshot> {
        if (tabs.context.isLeader) return topics.catchUp();
        const ask = (): Promise<CatchUpSnapshot> => tabs.context.callLeader("leaderCatchUp");
        // The leader may be frozen or gone. The database has the positions, but no targets.
        return abortable({ signal: AbortSignal.timeout(LEADER_MS) }, ask).catch(() => topics.catchUp());
      },
      confirmed: (group: Topic, number: bigint, timeoutMs?: number): Promise<void> =>
        confirmation(topics, tabs, group, number, timeoutMs ?? DEFAULT_TIMEOUT_MS),
      cancel: (group: Topic, number: bigint): Promise<boolean> =>
        topics.cancel(group, number).finally(() => tabs.written()),
    },
    once: {
      ...bind(topics, "createGroup", "next", "setScope", "importMessages"),
      send: (group: Topic, content: Uint8Array) => topics.send(group, content).finally(() => tabs.written()),
      /** Replaces a lease that expired during sleep. This tab still has the lock. */
      async consumeAgain(groups: readonly Topic[] | null): Promise<void> {
        await topics.release();
        await topics.consume(groups, false);
      },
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
    leader: { leaderCatchUp: (): Promise<CatchUpSnapshot> => topics.catchUp() },
  } satisfies MethodTable;
}

export type TopicsMethods = MethodsOf<ReturnType<typeof topicsMethods>>;
