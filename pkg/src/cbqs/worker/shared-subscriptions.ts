/** Which tabs want which subscriptions. The leader opens their union. */

import type { Client } from "../../../generated/client/remuda_client.js";
import { hasCode } from "../../common/failure.js";
import { WorkerError } from "../../common/worker-error.js";
import type { ServiceContext } from "../../runtime/service.js";
import type { TabMessage } from "../events.js";
import type { DeliveryEvent, GroupMutation, GroupName } from "../group-types.js";
import type { AnySpec } from "../options.js";
import type { ExpectedGeneration, Hydrated } from "../snapshots.js";
import { Demand, type Wanted } from "./demand.js";

type Listener = (lastItem: bigint) => void;

interface Own {
  spec: AnySpec;
  /** The page's. */
  holders: number;
  /** One for each list of this worker. */
  listeners: Set<Listener>;
  lastItem: bigint;
  /** Used only for a group. */
  wanted: Wanted;
}

export class SharedSubscriptions {
  readonly demand: Demand;
  /** In the leader: the keys of deleted groups, whose subscriptions may still be open. */
  readonly deletedGroups: Set<string> = new Set();
  readonly #client: Client;
  readonly #context: ServiceContext;
  readonly #own = new Map<string, Own>();
  /** In the leader: the tabs and hydrations that hold each subscription open. */
  readonly #holders = new Map<string, Set<string | symbol>>();

  constructor(
    client: Client,
    context: ServiceContext,
    private readonly emitDelivery: (event: DeliveryEvent) => void,
  ) {
    this.#client = client;
    this.#context = context;
    this.demand = new Demand(client);
  }

  /** Subscribing again restarts a subscription that has failed. A `listener` gets its commits in place of the page. */
  subscribe(spec: AnySpec, listener?: Listener): string {
    const key = "after" in spec ? spec.id : this.#client.key(spec);
    const own = this.#own.get(key) ?? { spec, holders: 0, listeners: new Set(), lastItem: -1n, wanted: [0, ""] };
    this.#own.set(key, own);
    if (listener) own.listeners.add(listener);
    else own.holders += 1;
    this.#request({ ...own, spec });
    return key;
  }

  /** Sets how many leases of a group this tab is ready to take. */
  want(key: string, wanted: Wanted): void {
    const own = this.#own.get(key);
    if (!own) return;
    own.wanted = wanted;
    if (this.#context.isLeader) this.demand.set(key, this.#context.tab, wanted);
    else this.#context.broadcast({ type: "demand", key, wanted } satisfies TabMessage);
  }

  unsubscribe(key: string, listener?: Listener): void {
    const own = this.#own.get(key);
    if (!own) return;
    if (listener) own.listeners.delete(listener);
    else own.holders = Math.max(0, own.holders - 1);
    if (own.holders + own.listeners.size > 0) return;
    this.#own.delete(key);
    if (this.#context.isLeader) this.close(key, this.#context.tab);
    else this.#context.broadcast({ type: "unsubscribe", key } satisfies TabMessage);
  }

  /** Tells a new leader, which may be this tab, what this tab wants. */
  announce(): void {
    for (const own of this.#own.values()) this.#request(own);
  }

  open(spec: AnySpec, tab: string, wanted: Wanted): void {
    const key = "after" in spec ? spec.id : this.#client.key(spec);
    const isHydrating = [...(this.#holders.get(key) ?? [])].some((holder) => typeof holder === "symbol");
    this.#hold(key, tab);
    // The open subscription would stay silent for ever. The provider refuses a new one, which ends its iterators.
    if (this.deletedGroups.delete(key)) this.#client.unsubscribe(key);
    if ("after" in spec) this.#client.follow(spec);
    // A hydration subscribes by itself, and must not be overtaken.
    else if (!isHydrating) this.#client.subscribe(spec);
    if ("verification" in spec && spec.verification === "group") this.demand.set(key, tab, wanted);
  }

  close(key: string, holder: string | symbol): void {
    this.demand.close(key, holder);
    const holders = this.#holders.get(key);
    if (!holders?.delete(holder) || holders.size > 0) return;
    this.#holders.delete(key);
    this.#client.unsubscribe(key);
  }

  closeAll(tab: string): void {
    for (const key of [...this.#holders.keys()]) this.close(key, tab);
  }

  async hydrate(spec: AnySpec, generation: ExpectedGeneration): Promise<Hydrated> {
    const [key, holder] = [this.#client.key(spec), Symbol()];
    this.#hold(key, holder);
    try {
      return await this.#client.hydrate(spec, generation);
    } catch (thrown) {
      // Malformed snapshots are refused before the hydration subscribes.
      const isMalformed = hasCode(WorkerError.from(thrown), ["misuse/*", "decode/*"]);
      if (isMalformed && this.#holders.get(key)?.size !== 1) this.#client.subscribe(spec);
      throw thrown;
    } finally {
      this.close(key, holder);
    }
  }

  async deleteGroup(group: GroupName): Promise<GroupMutation> {
    const deletion = await this.#client.deleteGroup(group);
    this.deletedGroups.add(this.#client.key({ ...group, verification: "group" }));
    return deletion;
  }

  remove(key: string): Promise<void> {
    if (this.#holders.has(key)) throw WorkerError.client("client/subscription-in-use");
    return this.#client.remove(key);
  }

  /** Gives a leased record to the next tab that is ready for it. Without one, the lease expires. */
  deliver(event: DeliveryEvent): void {
    const to = this.demand.route(event.key, event.lease, true);
    const dated = { ...event, receivedAtMs: Date.now() };
    if (to === this.#context.tab) this.emitDelivery(dated);
    else if (typeof to === "string") this.#context.broadcast(dated, to);
  }

  /** Tells the readers of new items once, whether a message or a poll found them. */
  committed(key: string, lastItem: bigint): void {
    const own = this.#own.get(key);
    if (!own || own.lastItem >= lastItem) return;
    own.lastItem = lastItem;
    if (own.holders > 0) this.#context.emit({ type: "committed", key, lastItem });
    for (const listener of own.listeners) listener(lastItem);
  }

  async poll(): Promise<void> {
    const keys = [...this.#own.keys()];
    if (keys.length === 0) return;
    const lastItems: (bigint | null)[] = await this.#client.lastItems(keys);
    for (const [at, lastItem] of lastItems.entries())
      if (lastItem !== null) this.committed(keys[at] as string, lastItem);
  }

  #hold(key: string, holder: string | symbol): void {
    this.#holders.set(key, (this.#holders.get(key) ?? new Set<string | symbol>()).add(holder));
  }

  #request({ spec, wanted }: Own): void {
    if (this.#context.isLeader) this.open(spec, this.#context.tab, wanted);
    else this.#context.broadcast({ type: "subscribe", spec, wanted } satisfies TabMessage);
  }
}
