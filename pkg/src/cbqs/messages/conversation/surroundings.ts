/**
 * A list that opens around an old message. It reads verified stretches of the lane, and does not store them.
 * A list of the latest messages runs beside it, and brings the erasures. The two become one when they meet.
 */
import type { Abortable } from "../../../common/abort.js";
import { toCount } from "../../../common/arguments.js";
import { RemudaError } from "../../../common/error.js";
import { unlessOffline } from "../../../common/failure.js";
import { jsonObject } from "../../../common/http.js";
import type { PlaceKey } from "../../../common/place.js";
import { limited } from "../../../common/scheduling.js";
import { patiently } from "../../page/patiently.js";
import type { Remuda } from "../../page/remuda.js";
import { post } from "../../page/store/page-request.js";
import type { Item, OutboxEntry } from "../../types.js";
import type { Message, Parse, Skipped } from "../message.js";
import { MessageFilter } from "../message-filter.js";
import { type ListPlan, MessageList } from "../message-list.js";
import { isErasedBy, type PlacedItem, placeOf } from "../placed.js";
import { placeOfPosition } from "../position.js";
import type { ListedMessage, UnsentMessages } from "../unsent.js";
import type { Source } from "./conversation.js";
import { noMessage } from "./errors.js";
import { readThrough } from "./stretches.js";

export interface Around<T> {
  position: string;
  /** The number of messages on each side. */
  count: number;
  parse: Parse<T> | undefined;
}

export class Surroundings<T> implements Source<T> {
  isCaughtUp = false;
  hasEarlier = true;
  /** The messages of the stretches, oldest first. */
  #older: Message<T>[] = [];
  /** The first and the last record of the stretches. Undefined if the latest messages include the position. */
  #range: { first: PlaceKey; last: PlaceKey } | undefined;
  #isJoined = false;
  #latest: MessageList<T>;
  /** Stretches have no item numbers, so each record gets its own below those of any subscription. */
  #number = -(1n << 48n);
  #wake = (): void => undefined;
  readonly #listed: UnsentMessages<T>;
  readonly #toMessages: (item: Item) => Message<T>[];
  readonly #inTurn = limited(1);
  readonly #end = new AbortController();

  constructor(
    private readonly remuda: Remuda,
    private readonly plan: ListPlan<T>,
    private readonly around: Around<T>,
    private readonly changed: () => void,
    skipped: Skipped[],
  ) {
    this.#listed = plan.openUnsent();
    this.#toMessages = new MessageFilter(remuda.session, around.parse, (entry) => skipped.push(entry)).take;
    const open: ListPlan<T>["open"] = (listener) =>
      plan.open({
        ...listener,
        onItem: (item) => {
          if (item.kind === "erasure-order") this.#older = this.#older.filter((it) => !isErasedBy(item, it.record));
          listener.onItem(item);
        },
      });
    const onChange = (): void => {
      this.#wake();
      changed();
    };
    this.#latest = new MessageList(remuda, { ...plan, open }, onChange, skipped);
  }

  get hasLater(): boolean {
    return !this.#isJoined;
  }

  get hasPassed(): boolean {
    return this.#latest.hasPassed;
  }

  get unreadable(): readonly OutboxEntry[] {
    return this.#latest.unreadable;
  }

  get shown(): readonly Message<T>[] {
    return this.#isJoined ? [...this.#before, ...this.#latest.shown] : this.#older;
  }

  entries(): ListedMessage<T>[] {
    if (this.remuda.hasLostUser) this.#older = [];
    const latest = this.#latest.entries();
    return this.#isJoined ? this.#listed.after(this.#before, "").concat(latest) : this.#listed.after(this.#older, "");
  }

  async follow(withUnsent: boolean): Promise<void> {
    const following = this.#latest.follow(withUnsent, (list) => {
      this.#latest = list;
    });
    await Promise.race([following, this.#inTurn(() => this.#open()).then(() => following)]);
  }

  stop(): void {
    this.#end.abort();
    this.#latest.stop();
  }

  loadEarlier(count = 50, { signal }: Abortable = {}): Promise<number> {
    return this.#load(count, async () => {
      if (this.#range) return this.#extendBack(this.#range, count, signal);
      await this.#latest.loadEarlier(count, signal && { signal });
      ({ hasEarlier: this.hasEarlier } = this.#latest);
    });
  }

  loadLater(count = 50, { signal }: Abortable = {}): Promise<number> {
    return this.#load(count, async () => this.#range && this.#extendOn(this.#range, count, signal));
  }

  /** Resolves to the number of messages that `extend` has added. */
  async #load(count: number, extend: () => Promise<void>): Promise<number> {
    toCount(count, "count", 1);
    return this.#inTurn(async () => {
      const before = this.shown.length;
      await extend().finally(this.changed);
      return this.shown.length - before;
    });
  }

  /** The older messages that the list of the latest ones lacks. */
  get #before(): Message<T>[] {
    const start = this.#latestStart;
    return start ? this.#older.filter(({ record }) => placeOf(record) < start) : this.#older;
  }

  get #latestStart(): PlaceKey | undefined {
    const [first] = this.#latest.shown;
    return first && placeOf(first.record);
  }

  async #open(): Promise<void> {
    const { remuda } = this;
    const { signal } = this.#end;
    const { position, count } = this.around;
    const index = (): number => this.#latest.shown.findIndex(({ record }) => record.position === position);
    while (!this.#latest.isCaughtUp && index() < 0) await new Promise<void>((resolve) => (this.#wake = resolve));
    if (index() >= 0) {
      if (index() < count) await this.#latest.loadEarlier(count - index(), { signal }).catch(unlessOffline);
      this.hasEarlier = this.#latest.hasEarlier;
      this.#isJoined = true;
    } else {
      const place = placeOfPosition(remuda.session, position) ?? "";
      const records = place ? await patiently(remuda, () => this.#read(place, count + 1, signal), signal) : [];
      if (records.at(-1)?.position !== position) throw noMessage(this.plan.lane);
      const range = { first: placeOf(records[0] as PlacedItem), last: place };
      this.hasEarlier = records.length > count;
      this.#older = this.#decode(records);
      this.#range = range;
      if (count > 0) await patiently(remuda, () => this.#extendOn(range, count, signal), signal);
    }
    this.changed();
    while (!this.#latest.isCaughtUp) await new Promise<void>((resolve) => (this.#wake = resolve));
    this.isCaughtUp = true;
    this.changed();
  }

  async #extendBack(range: { first: PlaceKey }, count: number, signal: AbortSignal | undefined): Promise<void> {
    for (let left = count; left > 0 && this.hasEarlier; ) {
      const records = await this.#read(range.first, left + 1, signal);
      const earlier = records.filter((record) => placeOf(record) < range.first);
      const messages = this.#decode(earlier);
      this.hasEarlier = earlier.length >= left;
      if (earlier[0]) range.first = placeOf(earlier[0]);
      this.#older = messages.concat(this.#older);
      left -= messages.length;
    }
  }

  /** The provider names a later place. The stretch through that place must reach back to the last known record. */
  async #extendOn(range: { last: PlaceKey }, count: number, signal: AbortSignal | undefined): Promise<void> {
    const hasMet = (): boolean => (this.#latestStart ?? "") <= range.last;
    for (let left = count; left > 0 && !hasMet(); ) {
      const place = await this.#seek(range.last, left, signal);
      const records = place > range.last ? await this.#read(place, left + 1, signal, range.last) : [];
      const later = records.filter((record) => placeOf(record) > range.last);
      const last = later.at(-1);
      if (!last) throw RemudaError.client("client/snapshot-store", "it withholds the later messages");
      const messages = this.#decode(later);
      range.last = placeOf(last);
      this.#older = this.#older.concat(messages);
      left -= messages.length;
    }
    this.#isJoined = hasMet();
  }

  async #seek(after: PlaceKey, count: number, signal: AbortSignal | undefined): Promise<PlaceKey> {
    const body = JSON.stringify({ lane: await this.remuda.lane(this.plan.lane), after, count });
    const { status, bytes, cause } = await post(this.remuda, "seek", new TextEncoder().encode(body), { signal });
    const place = status === 200 && jsonObject(bytes)?.place;
    if (typeof place !== "string") throw RemudaError.client("client/snapshot-store", cause);
    return place;
  }

  #read(through: PlaceKey, count: number, signal: AbortSignal | undefined, from?: PlaceKey): Promise<PlacedItem[]> {
    return readThrough(this.remuda, this.plan.lane, { from, through, count }, signal);
  }

  #decode(records: PlacedItem[]): Message<T>[] {
    return records.flatMap((record) => this.#toMessages({ ...record, item: --this.#number }));
  }
}
