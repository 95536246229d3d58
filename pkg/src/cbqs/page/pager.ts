/** The part of a subscription's history that one `Subscription` gives: where it starts, and paging backwards from there. */

import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import type { PlaceKey } from "../../common/place.js";
import { limited } from "../../common/scheduling.js";
import type { ItemSource } from "../../runtime/items.js";
import type { Preceding } from "../item-page.js";
import { noteHidden } from "../messages/message.js";
import { isHole, isPlaced, placeAfter } from "../messages/placed.js";
import type { Failure, Item, SubscriptionSpec, SubscriptionStatus } from "../types.js";
import { patiently } from "./patiently.js";
import type { Port } from "./port.js";
import type { Remuda } from "./remuda.js";

/** Options of `Remuda.subscribe` that choose the first record and the response to expired records. */
export interface HistoryOptions {
  /**
   * Where the first subscription on this device starts. Later ones resume at the stored position.
   *
   * - `"start"`: at the oldest retained record. This is the default on a standard stream.
   * - `"now"`: after the latest record. This is the default on a fast stream.
   * - `{ last: 50 }`: with the latest 50 records, at most 10,000. Later it starts with the latest 50 stored ones.
   *
   * Each of the three has its own position and item numbers. A value other than the default needs a provider with range reads.
   */
  from?: "start" | "now" | { last: number };
  /**
   * False gives the subscription its own position and item numbers, under which 0.8.0 stored `"claimed"` items.
   * Every new record is proven either way.
   * @deprecated Leave it out of new code.
   */
  prove?: boolean;
  /**
   * What happens when unread records have expired. `"fail"`, the default, throws `provider/cursor-too-old`. `"accept"` gives a `gap` item and continues.
   * Both throw `client/unexplained-gap` if the stream's retention still covers the records.
   */
  onGap?: "fail" | "accept";
  /** @internal The reader wants only the latest records. Until it has caught up, it gets a hole in place of many missed ones. */
  mayLeap?: true;
}

/** The stored items of a subscription, in both directions. */
export interface HistorySource extends ItemSource {
  readBefore(key: string, before: bigint, count: number): Promise<Preceding<Item[]>>;
}

const MAX_COUNT = 10_000;
/** An iterator fills a hole by this many records at a time. */
const FILLED_RECORDS = 2_048;

/** A repeat takes no place among the latest records. */
const countRecords = (items: Item[]): number => items.filter((item) => isPlaced(item) && !("isRepeat" in item)).length;

export class Pager implements ItemSource {
  readonly #port: Port<"acceptGap" | "boundary" | "fillHole" | "isPruned" | "loadEarlier">;
  /** The item that iterators start after. With `from: { last }` it is unknown until those records are stored. */
  #start: bigint | undefined;
  #isNew: boolean | undefined;
  /** The items after `#start`, while a read waits for the search that has found them. */
  #latest: Item[] | undefined;
  #waitingReads = 0;
  #mayLeap: boolean;
  #holders = 0;
  /** The oldest item that was given. */
  #oldest: bigint | undefined;
  /** A gap of a recovery has the number of the item before it. The first page before that gap includes that item. */
  #gapItem: bigint | undefined;
  /** How many records the start of `from: { last }` lacks. It is 0 once the application pages backwards itself. */
  #shortfall: number | undefined;
  #turn: Promise<unknown> = Promise.resolve();
  readonly #inTurn = limited(1);

  constructor(
    private readonly client: Remuda,
    readonly spec: SubscriptionSpec & HistoryOptions,
    private readonly items: HistorySource,
    private readonly after: bigint | number,
    private readonly onGap: HistoryOptions["onGap"] = "fail",
  ) {
    if (onGap !== "fail" && onGap !== "accept") throw invalid("onGap", '"fail" or "accept"', onGap);
    this.#port = client.port;
    this.#mayLeap = Boolean(spec.mayLeap);
  }

  async acquire(): Promise<string> {
    const key = await this.items.acquire();
    this.#holders += 1;
    return key;
  }

  release(key: string): void {
    this.#holders -= 1;
    this.items.release(key);
  }

  isPruned(key: string, after: bigint): Promise<boolean> {
    return this.#port.call("isPruned", [key, after]);
  }

  /** The reader gets every later record, because the user may be looking at the earlier ones. */
  stopLeaping(): void {
    this.#mayLeap = false;
  }

  isClosed(): boolean {
    return this.items.isClosed();
  }

  watch(key: string, changed: () => void): () => void {
    const unwatch = this.items.watch(key, changed);
    const unwatchStatus = this.client.statuses.watch(key, () => this.#start === undefined && changed());
    return () => {
      unwatch();
      unwatchStatus();
    };
  }

  failure(key: string): Failure | null {
    const { state, floor = null, failure } = this.#status(key) ?? {};
    const hasExpired = state === "failed" && floor !== null && failure?.code === "provider/cursor-too-old";
    if (this.onGap === "fail" || !hasExpired || this.client.status.halted) return this.items.failure(key);
    this.#port.call("acceptGap", [key]).catch((thrown) => this.isClosed() || this.client.report(thrown));
    return null;
  }

  async read(key: string, after: bigint, maxBytes: number): Promise<Item[]> {
    this.#waitingReads += 1;
    const start = await this.#findStart(key).finally(() => this.#waitingReads--);
    const latest = this.#latest;
    this.#latest = undefined;
    if (start === undefined) return [];
    const { from } = this.spec;
    const isFirstPage = typeof from === "object" && after === 0n;
    const gap = isFirstPage ? await this.client.session.gapBefore?.(key, start, from.last) : null;
    if (gap) {
      this.#gapItem = gap.item;
      return [gap];
    }
    return noteHidden(isFirstPage && latest?.length ? latest : await this.#readOn(key, after || start, maxBytes));
  }

  /** Only a reader that leaps gets a hole, as the first item of a page. Any other gets the records in it. */
  async #readOn(key: string, after: bigint, maxBytes: number): Promise<Item[]> {
    while (this.#holders > 0) {
      const page = await this.items.read(key, after, maxBytes);
      const holes = page.filter(isHole);
      const hole = holes.at(this.#mayLeap ? -1 : 0);
      if (!hole) return page;
      if (this.#mayLeap) {
        this.#shortfall = 0;
        return page.slice(page.indexOf(hole));
      }
      if (hole !== page[0]) return page.slice(0, page.indexOf(hole));
      await patiently(this.client, async () => {
        await this.#until(key, undefined, () => this.client.status.connection === "open");
        if (this.#holders > 0) await this.#port.call("fillHole", [this.spec, hole.hole, FILLED_RECORDS]);
      });
    }
    return [];
  }

  async caughtUp(key: string, signal?: AbortSignal): Promise<boolean> {
    await this.#until(key, signal, () => this.#hasCaughtUp(key));
    return this.#status(key)?.caughtUp === true;
  }

  reach(key: string, place: PlaceKey, signal: AbortSignal): Promise<void> {
    return this.#until(key, signal, () => placeAfter(this.#status(key)?.boundary ?? null) > place);
  }

  whenConnected(key: string, signal: AbortSignal): Promise<void> {
    return this.#until(key, signal, () => this.client.status.connection === "open");
  }

  loadEarlier(key: string, count: number, before: bigint | undefined, signal?: AbortSignal): Promise<Item[]> {
    if (!Number.isInteger(count) || count < 1 || count > MAX_COUNT) throw invalid("count", "1 to 10,000", count);
    this.#shortfall = 0;
    this.stopLeaping();
    return this.#loadPage(key, count, before, signal);
  }

  /**
   * Readers with `from: { last }` share their stored items, and the first may have asked for fewer. This gives the rest.
   * A failure gives no items, and a later call tries again.
   */
  async loadShortfall(key: string, signal?: AbortSignal): Promise<Item[]> {
    if ((await this.#findStart(key)) === undefined || !this.#shortfall) return [];
    try {
      const found = await this.#loadPage(key, this.#shortfall, undefined, signal);
      this.#shortfall = Math.max(0, this.#shortfall - countRecords(found));
      return found;
    } catch (thrown) {
      signal?.throwIfAborted();
      // An error with evidence is reported already, and the status shows a lost connection.
      if (this.client.status.connection === "open" && !(thrown as RemudaError).evidence) this.client.report(thrown);
      return [];
    }
  }

  #loadPage(key: string, count: number, before: bigint | undefined, signal?: AbortSignal): Promise<Item[]> {
    // Calls take turns, so that two of them never give the same items.
    const loaded = this.#turn.then(async () => {
      if ((await this.#findStart(key)) === undefined) await this.caughtUp(key, signal);
      const given = before !== undefined && before === this.#gapItem ? before + 1n : before;
      const from = given ?? this.#oldest ?? ((await this.#findStart(key)) ?? 0n) + 1n;
      const found = await this.#before(key, from, count, signal);
      // A caller who has given up gets no items, so the next call must.
      signal?.throwIfAborted();
      if (found.length > 0) this.#gapItem = undefined;
      if (before === undefined) this.#oldest = found[0]?.item ?? from;
      return noteHidden(found);
    });
    this.#turn = Promise.allSettled([loaded]);
    return loaded;
  }

  #status(key: string): SubscriptionStatus | undefined {
    return this.client.statuses.get(key);
  }

  #hasCaughtUp(key: string): boolean {
    const status = this.#status(key);
    return status !== undefined && status.caughtUp !== false;
  }

  /** Searches take turns, so that a second caller gets the start that the first has found. */
  async #findStart(key: string): Promise<bigint | undefined> {
    return this.#start ?? this.#inTurn(() => this.#searchStart(key));
  }

  async #searchStart(key: string): Promise<bigint | undefined> {
    const { from } = this.spec;
    if (typeof from !== "object" || this.after) this.#start ??= BigInt(this.after);
    else if (this.#start === undefined) {
      const isComplete = this.#hasCaughtUp(key);
      if (this.#isNew && !isComplete) return undefined;
      const boundary = await this.#port.call("boundary", [key]);
      this.#isNew ??= !boundary;
      if (this.#isNew && !isComplete) return undefined;
      const end = (boundary?.lastItem ?? 0n) + 1n;
      const { page, lack } = await this.items.readBefore(key, end, from.last);
      // An iterator cannot give the records from before the subscription's start.
      const stored = page.filter(({ item }) => item > 0n);
      const lacksNone = stored.length === 0 || (lack === null && stored.length === page.length);
      this.#start ??= (stored[0]?.item ?? end) - 1n;
      this.#shortfall ??= lacksNone ? 0 : from.last - countRecords(stored);
      if (this.#waitingReads > 0) this.#latest = stored;
    }
    return this.#start;
  }

  /** The items before one, back to `count` records. The provider has those that are not stored. */
  async #before(key: string, before: bigint, count: number, signal?: AbortSignal): Promise<Item[]> {
    const { client } = this;
    let found: Item[] = [];
    for (;;) {
      const { page, lack } = await this.items.readBefore(key, found[0]?.item ?? before, count - countRecords(found));
      found = page.concat(found);
      if (lack === "gone") throw RemudaError.client("client/items-gone", `no item precedes ${before}`);
      try {
        if (lack === null || !(await this.#fetch(key, lack, count - countRecords(found), signal))) return found;
      } catch (thrown) {
        if ((thrown as RemudaError).evidence) client.report(thrown);
        // A connected caller takes a short page for the start of the history.
        const isOffline = client.status.connection !== "open";
        if (found.length > 0 && isOffline && (thrown as RemudaError).remedy === "retry") return found;
        throw thrown;
      }
    }
  }

  /** Stores about `count` more records. Returns false at the start of the retained history. */
  async #fetch(key: string, lack: "earlier" | bigint, count: number, signal?: AbortSignal): Promise<boolean> {
    const { client } = this;
    const hasPosition = (): boolean => client.status.connection === "open" && Boolean(this.#status(key)?.boundary);
    const isStuck = (): boolean => client.status.connection === "waiting" || Boolean(this.failure(key));
    await this.#until(key, signal, () => hasPosition() || this.#hasCaughtUp(key) || isStuck());
    if (lack !== "earlier") {
      await this.#port.call("fillHole", [this.spec, lack, count], signal);
      return true;
    }
    const { caughtUp, boundary } = this.#status(key) ?? {};
    // An empty lane gives no position, and only a range read can say that it is caught up.
    const isFromStart = this.spec.verification === "receipts" && (this.spec.from ?? "start") === "start";
    if (!boundary && (caughtUp || (caughtUp === null && isFromStart))) return false;
    return this.#port.call("loadEarlier", [this.spec, count], signal);
  }

  /** Waits for a status of this subscription. Until then, it throws the failure that ends it. */
  async #until(key: string, signal: AbortSignal | undefined, isDone: () => boolean): Promise<void> {
    let wake = (): void => undefined;
    const onChange = (): void => wake();
    const unwatch = this.client.statuses.watch(key, onChange);
    signal?.addEventListener("abort", onChange);
    try {
      while (!isDone()) {
        signal?.throwIfAborted();
        const failure = this.failure(key);
        if (failure) throw RemudaError.fromFailure(failure);
        if (this.client.status.connection === "closed") throw RemudaError.client("client/closed");
        await new Promise<void>((resolve) => (wake = resolve));
      }
    } finally {
      unwatch();
      signal?.removeEventListener("abort", onChange);
    }
  }
}
