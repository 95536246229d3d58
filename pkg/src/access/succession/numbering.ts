/**
 * Item numbers across a change of stream. Each stream's store counts from 1, but an application's `after` may be of an
 * earlier stream. A device that has followed a redirection therefore adds a base to every number, above all earlier ones.
 */

import type { ClientEvent } from "../../cbqs/events.js";
import type { AnySpec } from "../../cbqs/options.js";
import type { CarriedNumbers, Numbering, Shift } from "../../cbqs/page/numbering.js";
import type { Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { GapItem, Item, SubscriptionStatus } from "../../cbqs/types.js";
import { CarriedSubscription, type Former, generationOf } from "./carry-subscription.js";
import { type Spec, type StoredCalls, StoredItems } from "./stored-items.js";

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

export class SuccessorNumbering implements Numbering {
  readonly #subscriptions = new Map<string, CarriedNumbers>();
  /** The names that the application has turned into ids. */
  readonly #names = new Map<string, string>();
  readonly #statuses = new WeakMap<SubscriptionStatus, SubscriptionStatus>();

  constructor(
    private readonly remuda: Remuda,
    readonly base: bigint,
    private readonly formers: Former[] | null,
  ) {}

  of(key: string, spec: AnySpec): CarriedNumbers {
    const numbers = this.#subscriptions.get(key) ?? this.#open(key, spec as Spec);
    this.#subscriptions.set(key, numbers);
    return numbers;
  }

  noteName(id: string, name: string): void {
    this.#names.set(id, name);
  }

  lowered(item: bigint): bigint {
    return item > this.base ? item - this.base : 0n;
  }

  raised<T extends object | null>(value: T): T {
    const lastItem = (value as { lastItem?: bigint } | null)?.lastItem;
    return lastItem === undefined ? value : { ...value, lastItem: lastItem + this.base };
  }

  raisedEvent(event: ClientEvent): ClientEvent {
    if (event.type !== "status") return this.raised(event);
    const subscriptions = event.status.subscriptions.map((it) => this.#raisedStatus(it));
    return { ...event, status: { ...event.status, subscriptions } };
  }

  /** An unchanged subscription stays the same object. */
  #raisedStatus(status: SubscriptionStatus): SubscriptionStatus {
    const raised = this.#statuses.get(status) ?? { ...status, boundary: this.raised(status.boundary) };
    this.#statuses.set(status, raised);
    return raised;
  }

  #open(key: string, spec: Spec): CarriedNumbers {
    const port: Port<StoredCalls> = this.remuda.port;
    const lanes = Array.isArray(spec.lanes) ? spec.lanes.map((lane) => this.#names.get(lane) ?? lane) : spec.lanes;
    const items = new StoredItems(port.call.bind(port), key, { ...spec, lanes } as Spec, true);
    // A copy has the dead letters in another order, so their reader starts anew.
    const carried = "group" in spec ? undefined : new CarriedSubscription(this.remuda, items, this.formers);
    return new SuccessorNumbers(this, items, carried);
  }
}

class SuccessorNumbers implements CarriedNumbers {
  readonly #base: bigint;

  constructor(
    private readonly numbering: SuccessorNumbering,
    private readonly items: StoredItems,
    private readonly carried: CarriedSubscription | undefined,
  ) {
    this.#base = numbering.base;
  }

  /** The earlier records that iterators give are numbered like the subscription's own. Those before them start at 0. */
  async shift(): Promise<Shift> {
    const base = this.#base;
    const count = (await this.carried?.earlierCount()) ?? 0n;
    return {
      raise: (stored) => stored + (stored > -count ? base : count),
      lower: (item) => (item > base - count ? item - base : (item > 0n ? 1n : item) - count),
    };
  }

  async resume(after: bigint): Promise<{ after: bigint; gap: GapItem | null } | null> {
    if (!this.carried) return { after: this.numbering.lowered(after), gap: null };
    if (this.#isCurrent(after)) {
      const stored = after - this.#base;
      const first = stored < 0n ? -(await this.carried.earlierCount()) : 0n;
      return { after: stored < first ? first : stored, gap: null };
    }
    const start = await this.carried.find(after);
    return start && { after: start.after, gap: start.gap && { ...start.gap, item: start.after + this.#base } };
  }

  async gapBefore(start: bigint, last: number): Promise<GapItem | null> {
    const own = start > 0n ? start : 0n;
    const gap = await this.carried?.gapBefore(own, last);
    return gap ? { ...gap, item: own + this.#base } : null;
  }

  async read(after: bigint, maxBytes: number): Promise<Item[]> {
    const start = await this.resume(after);
    if (!start) return [];
    const stored = await this.items.after(start.after, maxBytes);
    const items = stored.map((item) => ({ ...item, item: item.item + this.#base }));
    return start.gap ? [start.gap, ...items] : items;
  }

  async pruned(count: bigint, through: bigint | undefined): Promise<void> {
    if (count > 0n) await this.carried?.pruned(this.numbering.lowered(through ?? 0n));
    else if (through !== undefined && this.#isCurrent(through)) await this.carried?.pruned(through - this.#base);
  }

  async reset(): Promise<void> {
    await this.carried?.reset();
  }

  #isCurrent(item: bigint): boolean {
    return generationOf(item) >= generationOf(this.#base);
  }
}
