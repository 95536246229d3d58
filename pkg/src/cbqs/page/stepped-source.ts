/** Takes the steps of the worker's reader for one iterator, and wakes the iterator when the next can give more. */
import { Backoff } from "../../common/backoff.js";
import type { ItemSource } from "../../runtime/items.js";
import type { ReadPlan } from "../reader-types.js";
import type { Item } from "../types.js";
import { type Bookmark, type Pager, RETRIES } from "./pager.js";

export interface Reading extends ReadPlan {
  /** The iterator ends, because the history ends before `position`. */
  onLostStart?(): void;
}

export function steppedSource(pager: Pager, { onLostStart, ...plan }: Reading = {}): ItemSource {
  const { client, holding } = pager;
  /** By the item that each follows. A page that was read ahead can be read again. */
  let bookmarks = new Map<bigint, Bookmark>();
  let wasConnected = false;
  let awaitsStatus = false;
  let wake = (): void => undefined;
  const backoff = new Backoff(RETRIES, client);
  let pause: AbortController | undefined;

  async function read(key: string, after: bigint): Promise<Item[]> {
    pause?.abort();
    awaitsStatus = false;
    for (let from = bookmarks.get(after) ?? { after }; !from.hasEnded; ) {
      const hasChanged = pager.statusCheck(key);
      const { items, next, bookmark } = await pager.step(key, { ...plan, wasConnected }, from);
      if (next === "from-start") onLostStart?.();
      const last = items.at(-1);
      bookmarks = new Map([[after, from]]).set(last?.item ?? after, bookmark);
      if (last) return items;
      from = bookmark;
      const needsStatus = next !== "drained" || plan.through !== undefined || !from.hasStart;
      if (next === "now" || (needsStatus && next !== "retry" && hasChanged())) continue;
      awaitsStatus = needsStatus;
      // The search for a reader's place in a successor may have lost a range read.
      const isSearching = next === "drained" && !from.hasStart && client.status.connection === "open";
      if (next === "retry" || isSearching) wakeLater();
      break;
    }
    return [];
  }

  function wakeLater(): void {
    pause = new AbortController();
    const { signal } = pause;
    // The wait fails once the client has ended, which wakes the iterator too.
    void Promise.allSettled([backoff.wait({ signal })]).then(() => signal.aborted || wake());
  }

  function watch(key: string, changed: () => void): () => void {
    const onStatus = (): void => {
      wasConnected ||= client.status.connection === "open";
      if (awaitsStatus) changed();
    };
    wake = changed;
    onStatus();
    const undo = [holding.watch(key, changed), client.statuses.watch(key, onStatus), () => pause?.abort()];
    return () => {
      for (const step of undo) step();
    };
  }

  return {
    ...holding,
    read,
    watch,
    failure: (key) => pager.failure(key),
    hasEnded: (after) => bookmarks.get(after)?.hasEnded === true,
  };
}
