/** The part of a subscription's history that one `Subscription` gives: where it starts, and paging backwards from there. */

import { abortable } from "../../common/abort.js";
import { invalid } from "../../common/arguments.js";
import { Backoff } from "../../common/backoff.js";
import { RemudaError } from "../../common/error.js";
import { limited } from "../../common/scheduling.js";
import type { ItemSource } from "../../runtime/items.js";
import type { PackedPage } from "../item-page.js";
import { noteHidden } from "../messages/message.js";
import { isPlaced } from "../messages/placed.js";
import type { Next, ReadPlan, ReadRequest, Step } from "../reader-types.js";
import { hasExpired } from "../statuses.js";
import type { Failure, Item, SubscriptionSpec } from "../types.js";
import { type Numbers, OWN_NUMBERS } from "./numbering.js";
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

/** The client's part of a subscription's iterators. */
export type Holding = Omit<ItemSource, "read">;

/** A reader between two steps. */
export interface Bookmark {
  /** The application's `after`. */
  after: bigint;
  cursor?: Uint8Array;
  hasStart?: boolean;
  hasEnded?: boolean;
}

export interface Page {
  items: Item[];
  next: Next;
  bookmark: Bookmark;
}

/** Takes a step. `after` is the reader's start, if the page knows it. */
type Read = (after?: bigint) => Promise<Step>;
type Begun = Step & { hasStart: boolean; gap?: Item | null | undefined };

const MAX_COUNT = 10_000;
/** The pauses of a reader whose requests fail. */
export const RETRIES = { firstMs: 1_000, longestMs: 2_000 };

export function checkCount(count: number): number {
  if (!Number.isInteger(count) || count < 1 || count > MAX_COUNT) throw invalid("count", "1 to 10,000", count);
  return count;
}

export class Pager {
  readonly #port: Port<"acceptGap" | "readOn" | "readEarlier">;
  /** With `from: { last }`, the stored item that iterators start after. It is unknown until those records are stored. */
  #start: bigint | undefined;
  /** How many records that start lacks. It is 0 once the application pages backwards itself. */
  #shortfall: number | undefined;
  /** The oldest item that was given. */
  #oldest: bigint | undefined;
  /** A gap of a recovery has the number of the item before it. The first page before that gap includes that item. */
  #gapItem: bigint | undefined;
  /** Searches take turns, so that a second caller gets the start that the first has found. */
  readonly #searches = limited(1);
  /** Loads take turns, so that two of them never give the same items. */
  readonly #loads = limited(1);

  constructor(
    readonly client: Remuda,
    readonly spec: SubscriptionSpec & HistoryOptions,
    readonly holding: Holding,
    private readonly after: bigint | number,
    private readonly onGap: HistoryOptions["onGap"] = "fail",
  ) {
    if (onGap !== "fail" && onGap !== "accept") throw invalid("onGap", '"fail" or "accept"', onGap);
    this.#port = client.port;
  }

  numbers(key: string): Numbers {
    return this.client.session.numbering?.of(key, this.spec) ?? OWN_NUMBERS;
  }

  failure(key: string): Failure | null {
    const isAccepted = this.onGap === "accept" && hasExpired(this.client.statuses.get(key));
    if (!isAccepted || this.client.status.halted) return this.holding.failure(key);
    this.#port.call("acceptGap", [key]).catch((thrown) => this.holding.isClosed() || this.client.report(thrown));
    return null;
  }

  /** One step of the reader in the worker. */
  async step(key: string, plan: ReadRequest, from: Bookmark): Promise<Page> {
    const last = from.after === 0n ? this.#last : undefined;
    const read: Read = (after) => {
      const request = { ...plan, last, after, cursor: from.cursor };
      return this.#port.call("readOn", [key, this.spec, request]).catch(this.client.explain);
    };
    let begun: Begun;
    if (from.hasStart) begun = { ...(await read()), hasStart: true };
    else if (last === undefined) begun = await this.#beginAfter(key, from.after, read);
    else begun = await this.#beginLatest(key, last, plan.position ? read : () => this.#readLatest(read));
    const { page, next, cursor, gap, hasStart } = begun;
    const items = await this.#receive(key, page);
    const bookmark = { after: from.after, cursor, hasStart, hasEnded: next === "end" || next === "from-start" };
    return { items: gap ? [gap, ...items] : items, next, bookmark };
  }

  async caughtUp(key: string, signal?: AbortSignal): Promise<boolean> {
    for (;;) {
      const { caughtUp = false } = this.client.statuses.get(key) ?? {};
      if (caughtUp !== false) return caughtUp === true;
      await this.#untilChanged(key, this.statusCheck(key), signal);
    }
  }

  /** `plan` is that of the iterators, whose start the first call continues. */
  loadEarlier(key: string, count: number, before?: bigint, signal?: AbortSignal, plan: ReadPlan = {}): Promise<Item[]> {
    checkCount(count);
    this.#shortfall = 0;
    return this.#loads(async () => {
      const given = before !== undefined && before === this.#gapItem ? before + 1n : before;
      const front = given ?? this.#oldest ?? (await this.#firstItem(key, plan, signal));
      return this.#loadPage(key, count, front, signal, given === undefined);
    });
  }

  /**
   * Readers with `from: { last }` share their stored items, and the first may have asked for fewer. This gives the rest.
   * A failure gives no items, and a later call tries again.
   */
  async loadShortfall(key: string, signal?: AbortSignal): Promise<Item[]> {
    if (this.#last === undefined) return [];
    if (this.#start === undefined) await this.step(key, {}, { after: 0n });
    try {
      return await this.#loads(async () => {
        const missing = this.#shortfall;
        if (!missing) return [];
        const found = await this.#loadPage(
          key,
          missing,
          this.#oldest ?? (await this.#firstItem(key, {})),
          signal,
          true,
        );
        this.#shortfall &&= Math.max(
          0,
          missing - found.filter((item) => isPlaced(item) && !("isRepeat" in item)).length,
        );
        return found;
      });
    } catch (thrown) {
      signal?.throwIfAborted();
      // An error with evidence is reported already, and the status shows a lost connection.
      if (this.client.status.connection === "open" && !(thrown as RemudaError).evidence) this.client.report(thrown);
      return [];
    }
  }

  /** Returns a function that says whether the connection or the subscription's status has changed since this call. */
  statusCheck(key: string): () => boolean {
    const { statuses, status } = this.client;
    const seen = statuses.get(key);
    return () => statuses.get(key) !== seen || this.client.status.connection !== status.connection;
  }

  get #last(): number | undefined {
    const { from } = this.spec;
    return typeof from === "object" && !this.after ? from.last : undefined;
  }

  async #beginAfter(key: string, after: bigint, read: Read): Promise<Begun> {
    const start = await this.numbers(key).resume(after);
    return { ...(await read(start?.after)), hasStart: start !== null, gap: start?.gap };
  }

  async #beginLatest(key: string, last: number, read: Read): Promise<Begun> {
    const step = await read();
    if (step.start === null) return { ...step, hasStart: false };
    const gap = await this.numbers(key).gapBefore(step.start, last);
    if (gap) this.#gapItem = gap.item;
    return { ...step, hasStart: true, gap };
  }

  #readLatest(read: Read): Promise<Step> {
    return this.#searches(async () => {
      const step = await read(this.#start);
      if (this.#start === undefined && step.start !== null) {
        this.#start = step.start;
        this.#shortfall ??= step.shortfall;
      }
      return { ...step, start: this.#start ?? null };
    });
  }

  /** The number of the first item that iterators give. */
  async #firstItem(key: string, plan: ReadPlan, signal?: AbortSignal): Promise<bigint> {
    if (this.#last === undefined) return BigInt(this.after) + 1n;
    const backoff = new Backoff(RETRIES, this.client);
    for (let bookmark: Bookmark = { after: 0n }; this.#start === undefined; ) {
      const hasChanged = this.statusCheck(key);
      const page = await this.step(key, plan, bookmark);
      ({ bookmark } = page);
      if (page.next === "retry") await backoff.wait({ signal });
      else if (this.#start === undefined && page.next !== "now") await this.#untilChanged(key, hasChanged, signal);
    }
    return (await this.numbers(key).shift()).raise(this.#start + 1n);
  }

  async #loadPage(
    key: string,
    count: number,
    before: bigint,
    signal: AbortSignal | undefined,
    continues: boolean,
  ): Promise<Item[]> {
    for (;;) {
      const hasChanged = this.statusCheck(key);
      const stored = (await this.numbers(key).shift()).lower(before);
      const page = await this.#port
        .call("readEarlier", [key, this.spec, stored, count], signal)
        .catch(this.client.explain);
      if (!page) {
        await this.#untilChanged(key, hasChanged, signal);
        continue;
      }
      const found = await this.#receive(key, page);
      // A caller who has given up gets no items, so the next call must.
      signal?.throwIfAborted();
      if (found.length > 0) this.#gapItem = undefined;
      if (continues) this.#oldest = found[0]?.item ?? before;
      return found;
    }
  }

  async #receive(key: string, page: PackedPage): Promise<Item[]> {
    return noteHidden(this.client.receive(page, await this.numbers(key).shift()));
  }

  /** Waits for another status of this subscription. It throws the failure that ends it. */
  async #untilChanged(key: string, hasChanged: () => boolean, signal: AbortSignal | undefined): Promise<void> {
    const failure = this.failure(key);
    if (failure) throw RemudaError.fromFailure(failure);
    if (this.client.status.connection === "closed") throw RemudaError.client("client/closed");
    let unwatch = (): void => undefined;
    const changed = (): Promise<void> =>
      new Promise((resolve) => {
        unwatch = this.client.statuses.watch(key, resolve);
      });
    if (!hasChanged()) await abortable({ signal }, changed).finally(() => unwatch());
  }
}
