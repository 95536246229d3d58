import { useEffect, useMemo, useSyncExternalStore } from "react";
import type { HistoryOptions } from "../cbqs/page/pager.js";
import { afterOrder, isPlaced, placeOf } from "../cbqs/messages/placed.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import type { Subscription } from "../cbqs/page/subscription.js";
import type { Item, SubscriptionSpec } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import type { PlaceKey } from "../common/place.js";
import { drawSoon } from "./draw.js";

/** The newest items of a subscription, and its state. */
export interface Items {
  /** Oldest first. */
  items: readonly Item[];
  /** Why no more items come, or why the last `loadEarlier` failed. */
  error: RemudaError | null;
  /** Whether the subscription has stored all that the provider had when it opened. */
  caughtUp: boolean;
  /** False once `loadEarlier` has found the start of the retained history. */
  hasEarlier: boolean;
  /** Adds up to `count` earlier records, 50 by default, to the front of `items`. A failure goes to `error`. */
  loadEarlier(count?: number): Promise<void>;
}

/** The options of `subscribe`, and the length of the list. */
export interface ItemsOptions extends HistoryOptions {
  /** Lane names or ids, or the whole stream. */
  lanes: readonly string[] | "all";
  /** Optional for a client of `connect(url)`, which knows the stream's class. */
  verification?: SubscriptionSpec["verification"];
  /** Only items after this one are listed. */
  after?: bigint;
  /** The most items to list, 1,000 by default. Raising it adds earlier items. `loadEarlier` adds items beyond it. */
  limit?: number;
}

const NOTHING: Items = { items: [], error: null, caughtUp: false, hasEarlier: true, loadEarlier: async () => {} };
export const DEFAULT_LIMIT = 1_000;
export const MAX_COUNT = 10_000;

/** Subscribes while the component is mounted, and lists the newest items. Pass null while the client is not open yet. */
export function useItems(remuda: Remuda | null, options: ItemsOptions): Items {
  // A list has no way to call `acceptGap`, so it shows a gap item and continues.
  const { limit = DEFAULT_LIMIT, after = 0n, onGap = "accept", ...rest } = options;
  // Options that are written anew in each render are the same options.
  const name = JSON.stringify([rest.lanes, rest.verification, rest.from, rest.prove, onGap]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: `name` stands for `rest`, and a new limit keeps the list.
  const list = useMemo(() => new ItemList(remuda, { ...rest, onGap, after }, limit), [remuda, name, after]);
  useEffect(() => list.setLimit(limit), [list, limit]);
  return useSyncExternalStore(list.subscribe, list.read, () => NOTHING);
}

/** Joins the items, and erases those that a new order covers. */
function withOrders(shown: readonly Item[], fresh: readonly Item[]): Item[] {
  const orders = fresh.filter((item) => item.kind === "erasure-order");
  return [...shown, ...fresh].map((item) => orders.reduce(afterOrder, item));
}

class ItemList {
  #state: Items = NOTHING;
  /** How many items `loadEarlier` has added beyond the limit. */
  #extra = 0;
  /** While earlier items load, new ones push none out, so that the list has no hole. */
  #loads = 0;
  #open: { subscription: Subscription; signal: AbortSignal; changed(): void } | null = null;
  #turn: Promise<void> = Promise.resolve();

  constructor(
    private readonly remuda: Remuda | null,
    private readonly options: ItemsOptions,
    private limit: number,
  ) {}

  readonly read = (): Items => this.#state;

  readonly subscribe = (changed: () => void): (() => void) => {
    const end = new AbortController();
    [this.#state, this.#extra] = [{ ...NOTHING, loadEarlier: (count = 50) => this.#loadEarlier(count, true) }, 0];
    if (this.remuda) void this.#follow(this.remuda, end.signal, changed);
    return () => end.abort();
  };

  setLimit(limit: number): void {
    const growth = limit - this.limit;
    this.limit = limit;
    if (growth > 0) void this.#loadEarlier(Math.min(growth, MAX_COUNT), false);
    else if (growth < 0) this.#show({});
  }

  #show(change: Partial<Items>): void {
    this.#update(change);
    this.#open?.changed();
  }

  #update(change: Partial<Items>): void {
    const next = { ...this.#state, ...change };
    const length = this.#loads > 0 ? next.items.length : this.limit + this.#extra;
    const items = this.remuda?.hasLostUser ? [] : next.items.slice(-length);
    this.#state = { ...next, items, hasEarlier: next.hasEarlier || items.length < next.items.length };
  }

  /** After an eviction, `start` is the place of the oldest record that the list had. */
  async #follow(remuda: Remuda, signal: AbortSignal, changed: () => void, start?: PlaceKey): Promise<void> {
    let fresh: Item[] = [];
    const take = (change: Partial<Items> = {}): void => {
      if (!signal.aborted) this.#update({ items: withOrders(this.#state.items, fresh), ...change });
      fresh = [];
    };
    const draw = (): void => {
      take();
      if (!signal.aborted) changed();
    };
    const show = (change: Partial<Items>): void => {
      take(change);
      drawSoon(remuda, draw);
    };
    const fail = (thrown: unknown): void => show({ error: RemudaError.from(thrown) });
    try {
      const subscription = remuda.subscribe({ ...(this.options as SubscriptionSpec), signal });
      this.#open = { subscription, signal, changed };
      remuda.addEventListener("status", () => remuda.hasLostUser && draw(), { signal });
      const onError = (thrown: unknown): unknown => remuda.status.connection === "closed" || fail(thrown);
      const prepend = (earlier: Item[]): void => {
        const items = withOrders(this.#state.items, fresh);
        // A full list may have dropped its first items, and would get a hole.
        if (this.#state.items.length < this.limit) show({ items: [...earlier, ...items] });
        else show({ hasEarlier: true });
      };
      const finish = async (caughtUp: boolean): Promise<void> => {
        if (start !== undefined) await this.#loadBackTo(start);
        show({ caughtUp });
      };
      subscription.fillList(prepend, signal).then(finish, onError);
      for await (const item of subscription) if (fresh.push(item) === 1) drawSoon(remuda, draw);
    } catch (thrown) {
      const isEvicted = RemudaError.from(thrown).code === "client/items-gone" && !this.options.after;
      const oldest = this.#oldestPlace;
      if (!isEvicted || oldest === undefined) return fail(thrown);
      // The items of a new database have new numbers.
      show({ items: [], caughtUp: false, hasEarlier: true });
      return this.#follow(remuda, signal, changed, oldest);
    }
  }

  get #oldestPlace(): PlaceKey | undefined {
    const oldest = this.#state.items.find(isPlaced);
    return oldest && placeOf(oldest);
  }

  async #loadBackTo(start: PlaceKey): Promise<void> {
    for (let before = this.#oldestPlace; before === undefined || before > start; before = this.#oldestPlace) {
      await this.#loadEarlier(50, true);
      if (this.#oldestPlace === before) break;
    }
    const { items } = this.#state;
    const first = items.findIndex((item) => isPlaced(item) && placeOf(item) >= start);
    if (first > 0) this.#update({ items: items.slice(first), hasEarlier: true });
  }

  #loadEarlier(count: number, isBeyondLimit: boolean): Promise<void> {
    const open = this.#open;
    this.#turn = this.#turn.then(async () => {
      if (!open || open.signal.aborted) return;
      const { subscription, signal } = open;
      const before = this.#state.items[0]?.item;
      this.#loads += 1;
      try {
        const loaded = await subscription
          .loadEarlier(count, { signal, ...(before !== undefined && { before }) })
          .finally(() => this.#loads--);
        if (signal.aborted) return;
        const { items, error } = this.#state;
        const { after = 0n } = this.options;
        const wanted = loaded.filter(({ item }) => !after || item > after);
        const earlier = wanted.filter(({ item }) => item < (items[0]?.item ?? item + 1n));
        if (isBeyondLimit) this.#extra = Math.max(this.#extra, items.length + earlier.length - this.limit);
        const hasEarlier = wanted.length >= count || this.remuda?.status.connection !== "open";
        this.#show({ items: [...earlier, ...items], hasEarlier, error: error?.remedy === "retry" ? null : error });
      } catch (thrown) {
        const error = RemudaError.from(thrown);
        if (signal.aborted) return;
        if (!isBeyondLimit && error.code === "client/no-range-reads") this.#show({ hasEarlier: false });
        else this.#show({ error });
      }
    });
    return this.#turn;
  }
}
