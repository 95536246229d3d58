/**
 * Item numbers across a change of stream. Each stream's store counts from 1, but an application's `after` may be of an
 * earlier stream. A device that has followed a redirection therefore adds a base to every number, above all earlier ones.
 */

import type { ClientEvent } from "../../cbqs/events.js";
import { type Preceding, unpack } from "../../cbqs/item-page.js";
import type { AnySpec } from "../../cbqs/options.js";
import type { LayerPort, Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { Item, SubscriptionStatus } from "../../cbqs/types.js";
import type { StreamMethods } from "../../cbqs/worker/methods.js";
import { toU64 } from "../../common/arguments.js";
import type { Layer } from "../../runtime/supervisor.js";
import { CarriedSubscription, type Former, generationOf } from "./carry-subscription.js";
import { type StoredCalls, StoredItems } from "./stored-items.js";

type Call = Port<
  | "subscribe"
  | "key"
  | "lane"
  | "boundary"
  | "draftSnapshots"
  | "hydrate"
  | "remove"
  | "prune"
  | "isPruned"
  | StoredCalls
>["call"];

type Overrides = {
  [Name in keyof StreamMethods]?: (
    ...args: Parameters<StreamMethods[Name]>
  ) => Promise<Awaited<ReturnType<StreamMethods[Name]>>>;
};

const RETRY_MS = 1_000;

/** Zero for a stream that this device did not reach by a redirection. */
export async function storedBase(remuda: Remuda, streamId?: string): Promise<bigint | undefined> {
  return (await remuda.session.table("items", streamId).get<{ base: bigint }>("base"))?.base;
}

/** Call it before anything subscribes. A device that followed with an earlier release keeps its numbers. */
export async function chooseBase(remuda: Remuda, formers: Former[]): Promise<bigint> {
  const generation = BigInt(Math.max(...formers.map(({ base }) => Number(generationOf(base)))));
  // The lower half is for the records from before a subscription's start.
  const base = (await remuda.usage()).subscriptions.length > 0 ? 0n : ((generation + 1n) << 40n) + (1n << 39n);
  await remuda.session.table("items").put("base", { version: 1, base });
  return base;
}

export class Renumbering implements Layer {
  readonly #call: Call;
  readonly #deliver: (event: ClientEvent) => void;
  readonly #subscriptions = new Map<string, CarriedSubscription>();
  /** The subscriptions whose iterators wait for their position. */
  readonly #waiting = new Set<string>();
  /** The names that the application has turned into ids. */
  readonly #names = new Map<string, string>();
  readonly #statuses = new WeakMap<SubscriptionStatus, SubscriptionStatus>();
  #wakes = 0n;
  #retry: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly remuda: Remuda,
    private readonly base: bigint,
    private readonly formers: Former[] | null,
  ) {
    const port: LayerPort = remuda.port;
    const link = port.use(this);
    [this.#call, this.#deliver] = [link.call as Call, link.deliver];
    remuda.session.extend({
      gapBefore: async (key, start, last) => {
        const gap = await this.#subscriptions.get(key)?.gapBefore(this.#lowered(start), last);
        // A subscription without a position starts at zero, which is no item's number.
        return gap ? { ...gap, item: start || base } : null;
      },
    });
  }

  send(name: string, args: unknown[]): Promise<unknown> {
    const method = (this.#methods as Partial<Record<string, (...args: unknown[]) => Promise<unknown>>>)[name];
    return method ? method(...args) : this.#call(name as never, args as never);
  }

  deliver(event: ClientEvent): void {
    if (event.type !== "status") {
      this.#deliver(this.#raised(event));
      return;
    }
    const subscriptions = event.status.subscriptions.map((it) => this.#raisedStatus(it));
    this.#deliver({ ...event, status: { ...event.status, subscriptions } });
    this.#wake();
  }

  readonly #methods: Overrides = {
    subscribe: async (spec) => this.#note(await this.#call("subscribe", [spec]), spec),
    key: async (spec) => this.#note(await this.#call("key", [spec]), spec),
    lane: async (name) => {
      const id = await this.#call("lane", [name]);
      this.#names.set(id, name);
      return id;
    },
    boundary: async (key) => this.#raised(await this.#call("boundary", [key])),
    draftSnapshots: (key, lastItem, parts) => this.#call("draftSnapshots", [key, this.#lowered(lastItem), parts]),
    hydrate: async (spec, generation) => {
      const hydrated = await this.#call("hydrate", [spec, generation]);
      const port: Port<"key"> = this.remuda.port;
      await this.#subscriptions.get(await port.call("key", [spec]))?.reset();
      return this.#raised(hydrated);
    },
    remove: async (key) => {
      await this.#call("remove", [key]);
      await this.#subscriptions.get(key)?.reset();
    },
    prune: async (key, limits) => {
      const given = limits.through === undefined ? undefined : toU64(limits.through, "through");
      const through = given === undefined ? undefined : this.#lowered(given);
      const count = await this.#call("prune", [key, { ...limits, through }]);
      if (count > 0n) await this.#subscriptions.get(key)?.pruned(through || 0n);
      else if (given !== undefined && this.#isCurrent(given))
        await this.#subscriptions.get(key)?.pruned(given - this.base);
      return count;
    },
    isPruned: (key, after) => this.#call("isPruned", [key, this.#lowered(after)]),
    read: (...args) => this.#read(...args),
    readBefore: (...args) => this.#readBefore(...args),
  };

  /** The earlier records that iterators give are numbered like the subscription's own. Those before them start at 0. */
  async #readBefore(key: string, before: bigint, count: number): Promise<Preceding> {
    const carried = (await this.#subscriptions.get(key)?.earlierCount()) ?? 0n;
    const stored = before > this.base - carried ? before - this.base : (before > 0n ? 1n : before) - carried;
    const { page, lack } = await this.#call("readBefore", [key, stored, count]);
    const raise = (item: Item): Item => ({ ...item, item: item.item + (item.item > -carried ? this.base : carried) });
    return { page: unpack(page).map(raise), lack };
  }

  /** Only the check of a record's number passes `maxItems`. */
  async #read(key: string, after: bigint, maxBytes: number, maxItems?: number) {
    const subscription = this.#subscriptions.get(key);
    // A copy has the dead letters in another order, so their reader starts anew.
    if (!subscription)
      return shifted(unpack(await this.#call("read", [key, this.#lowered(after), maxBytes, maxItems])), this.base);
    if (this.#isCurrent(after) || maxItems !== undefined) {
      let from = after - this.base;
      const first = from < 0n ? -(await subscription.earlierCount()) : 0n;
      if (from < first) from = first;
      return shifted(await subscription.items.after(from, maxBytes, maxItems), this.base);
    }
    // A status that comes during the search must repeat it.
    this.#waiting.add(key);
    const page = await subscription.read(after, maxBytes);
    if (page) return shifted(page, this.base);
    this.#waiting.add(key);
    // A range read may have failed.
    clearTimeout(this.#retry);
    if (this.remuda.status.connection === "open") this.#retry = setTimeout(() => this.#wake(), RETRY_MS);
    return [];
  }

  #note(key: string, spec: AnySpec): string {
    if (!("lanes" in spec) || "after" in spec || spec.verification === "none" || this.#subscriptions.has(key))
      return key;
    const lanes = spec.lanes === "all" ? "all" : spec.lanes.map((lane) => this.#names.get(lane) ?? lane);
    const items = new StoredItems(this.#call, key, { ...spec, lanes } as typeof spec, true);
    this.#subscriptions.set(key, new CarriedSubscription(this.remuda, items, this.formers));
    return key;
  }

  /** An iterator reads again when it hears of another last item. */
  #wake(): void {
    for (const key of this.#waiting) this.#deliver({ type: "committed", key, lastItem: --this.#wakes });
    this.#waiting.clear();
  }

  #isCurrent(item: bigint): boolean {
    return generationOf(item) >= generationOf(this.base);
  }

  #lowered(item: bigint): bigint {
    return item > this.base ? item - this.base : 0n;
  }

  /** An unchanged subscription stays the same object. */
  #raisedStatus(status: SubscriptionStatus): SubscriptionStatus {
    const raised = this.#statuses.get(status) ?? { ...status, boundary: this.#raised(status.boundary) };
    this.#statuses.set(status, raised);
    return raised;
  }

  #raised<T extends object | null>(value: T): T {
    const lastItem = (value as { lastItem?: bigint } | null)?.lastItem;
    return lastItem === undefined ? value : { ...value, lastItem: lastItem + this.base };
  }
}

function shifted<T extends { item: bigint }>(items: T[], shift: bigint): T[] {
  return items.map((item) => ({ ...item, item: item.item + shift }));
}
