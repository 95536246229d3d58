/** Tells when an iterator has given every item up to a goal. A subscription's status says only that they are stored. */
import type { ItemSource } from "../../runtime/items.js";
import type { Boundary, Item } from "../types.js";
import type { Remuda } from "./remuda.js";

/** Whether a subscription at this boundary has stored every wanted item. */
export type Goal = (boundary: Boundary | null) => boolean;

export interface CatchUp {
  /** If it rejects, the iterator throws that error after the stored items. */
  goal: Promise<Goal>;
  /** Called once, when the consumer has taken every wanted item and asks for the next. */
  onReached(): void;
  /** While this client is online, items that were stored earlier wait for the goal. An order may erase them on the way. */
  holdsBack?: Remuda;
}

/** Wraps the source of one iterator, which reads ahead after a page of more than `backlog` items. */
export function watchCatchUp(
  source: ItemSource,
  boundaryOf: (key: string) => Promise<Boundary | null>,
  backlog: number,
  { goal, onReached, holdsBack }: CatchUp,
): ItemSource {
  let outcome: PromiseSettledResult<Goal> | undefined;
  const settled = Promise.allSettled([goal]).then(([result]) => {
    outcome = result;
  });
  /** The last item that was stored when the goal was met. */
  let lastItem: bigint | undefined;
  let isReached = false;
  let isAhead = false;
  let isHeld: boolean | undefined;

  async function read(key: string, after: bigint, maxBytes: number): Promise<Item[]> {
    if (isReached) return source.read(key, after, maxBytes);
    if (lastItem === undefined && outcome?.status === "fulfilled") {
      const isMet = outcome.value;
      const boundary = await boundaryOf(key);
      if (isMet(boundary)) lastItem = boundary?.lastItem ?? 0n;
    }
    if (holdsBack) {
      isHeld ??= ((await boundaryOf(key))?.lastItem ?? 0n) > 0n;
      const isStuck =
        outcome?.status === "rejected" || source.failure(key) || holdsBack.status.connection === "waiting";
      isHeld &&= lastItem === undefined && !isStuck;
      if (isHeld) return [];
    }
    const isPassed = lastItem !== undefined && after > lastItem;
    // The consumer still has items during a read ahead. The iterator repeats an empty one when they are taken.
    const page = isPassed && isAhead ? [] : await source.read(key, after, maxBytes);
    const isDrained = !isAhead && (isPassed || page.length === 0);
    isAhead = page.length > backlog;
    if (isDrained && outcome?.status === "rejected") throw outcome.reason;
    if (isDrained && lastItem !== undefined && !source.failure(key)) {
      isReached = true;
      onReached();
    }
    return page;
  }

  return {
    read,
    isPruned: async (key, after) => (await source.isPruned?.(key, after)) !== false,
    acquire: () => source.acquire(),
    release: (key) => source.release(key),
    failure: (key) => source.failure(key),
    isClosed: () => source.isClosed(),
    watch(key, changed) {
      void settled.then(changed);
      const unwatch = source.watch(key, changed);
      const unwatchStatus = holdsBack?.statuses.watch(key, () => isHeld && changed());
      return () => {
        unwatchStatus?.();
        unwatch();
      };
    },
  };
}
