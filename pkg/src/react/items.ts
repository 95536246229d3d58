import { useMemo, useSyncExternalStore } from "react";
import { RemudaError } from "../common/error.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { Item, SubscriptionSpec } from "../cbqs/types.js";

/** The newest items of a subscription, in order, and why no more come. */
export interface Items {
  items: readonly Item[];
  error: RemudaError | null;
}

const NOTHING: Items = { items: [], error: null };
const DEFAULT_LIMIT = 1_000;

/**
 * Subscribes while the component is there, and gives the last `limit` items (1,000 unless said otherwise) after `after`. Null stands for a connection
 * that is not open yet.
 */
export function useItems(remuda: Remuda | null, spec: SubscriptionSpec & { after?: bigint; limit?: number }): Items {
  const { lanes, verification, after = 0n, limit = DEFAULT_LIMIT } = spec;
  // Lanes that are listed anew with each rendering are the same lanes.
  const name = typeof lanes === "string" ? lanes : lanes.join();
  const store = useMemo(
    () => itemStore(remuda, { lanes, verification, after } as SubscriptionSpec & { after: bigint }, limit),
    [remuda, name, verification, after, limit],
  );
  return useSyncExternalStore(store.subscribe, store.read, () => NOTHING);
}

function itemStore(remuda: Remuda | null, spec: SubscriptionSpec & { after: bigint }, limit: number) {
  let seen = NOTHING;
  const follow = async (remuda: Remuda, signal: AbortSignal, changed: () => void) => {
    let fresh: Item[] = [];
    // What comes together is drawn together.
    const show = () => {
      if (signal.aborted) return;
      seen = { items: [...seen.items, ...fresh].slice(-limit), error: null };
      fresh = [];
      changed();
    };
    try {
      for await (const item of remuda.subscribe({ ...spec, signal })) if (fresh.push(item) === 1) setTimeout(show);
    } catch (thrown) {
      if (signal.aborted) return;
      seen = { items: [...seen.items, ...fresh].slice(-limit), error: RemudaError.from(thrown) };
      fresh = [];
      changed();
    }
  };
  return {
    read: () => seen,
    subscribe: (changed: () => void) => {
      const end = new AbortController();
      seen = NOTHING;
      if (remuda) void follow(remuda, end.signal, changed);
      return () => end.abort();
    },
  };
}
