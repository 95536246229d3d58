/** The entries of one lane as they change, without their edits and reactions. */
import type { Abortable } from "../../common/abort.js";
import { RemudaError } from "../../common/error.js";
import { hasCode, unlessOffline } from "../../common/failure.js";
import type { PlaceKey } from "../../common/place.js";
import type { ErasureOrderItem } from "../erasure-types.js";
import type { Remuda } from "../page/remuda.js";
import type { Item, OutboxEntry } from "../types.js";
import { isHidden, isUnchecked, type Message, positionOfRecord, type Skipped } from "./message.js";
import { OwnMessages, type OwnRow } from "./own-messages.js";
import { afterOrder, isErasedBy, isHole, isPlaced, placeOf } from "./placed.js";
import { isThrough, recordPosition } from "./position.js";
import type { ListedMessage, UnsentMessages } from "./unsent.js";

/** What a list learns from its reader, besides the messages. */
export interface ListListener<T> {
  /** The reader has given the messages that the provider had when the subscription opened. */
  onCaughtUp(): void;
  /** These messages precede the reader's first. */
  onEarlier(earlier: Message<T>[]): void;
  /** Takes each item before its message. */
  onItem(item: Item): void;
  onSkip(skipped: Skipped): void;
}

/** The reader of a list. */
export interface ListSource<T> extends AsyncIterable<Message<T>> {
  loadEarlier(count?: number, options?: Abortable): Promise<Message<T>[]>;
  /** Reads a stored item again, and gives its message or none. */
  reread(item: bigint): Promise<Message<T>[]>;
  /** A mark of the place at which the reader's next message can lie. Only a reader from `"now"` with range reads has one. */
  mark(signal: AbortSignal): Promise<string | undefined>;
  /** Makes `loadEarlier` continue before this item. */
  rewind(before: bigint): void;
}

export interface ListPlan<T> {
  lane: string;
  open(listener: ListListener<T>): ListSource<T>;
  openUnsent(): UnsentMessages<T>;
  /** The number of latest messages that the list starts with, or zero. */
  last: number;
  /** Earlier messages are added only after this item. */
  after: bigint;
  /** Whether the application has passed an item number as `after`. */
  startsAtItem: boolean;
  /** Whether the start depends on the time at which the reader opens. */
  startsLate: boolean;
}

export class MessageList<T> {
  /** Oldest first. */
  messages: Message<T>[] = [];
  isCaughtUp = false;
  /** False once `loadEarlier` has found the start of the retained history. */
  hasEarlier = true;
  /** Whether `trim` has dropped messages. */
  #isTrimmed = false;
  /** Whether it has left out missed messages, and has dropped those before them. */
  #hasLeapt = false;
  /** Whether a record has taken a place among the latest ones without being a message. */
  #hasPassedOver = false;
  #hasUnchecked = false;
  /** Whether the reader has caught up. The list may still load messages before that reader's first. */
  #hasReachedEnd = false;
  #loads = 0;
  /** The newest record that was read. */
  #passed: PlaceKey = "";
  /** The last of the hidden records that follow the newest message. */
  #hidden: Item | undefined;
  /** The position of the oldest message in the list that this one replaces, or the mark of its start. */
  #formerStart: string | undefined;
  /** The messages of the list that this one replaces. They show until this one has read them again. */
  #formerMessages: Message<T>[] = [];
  /** Where the list began, and in which worker. A reader without a message cannot notice a new database. */
  #emptyStart: { mark: string; generation: number } | undefined;
  #hasRead = false;
  #isStopped = false;
  readonly #unsent: UnsentMessages<T>;
  #fail: (thrown: unknown) => void = () => undefined;
  readonly #source: ListSource<T>;
  readonly #end = new AbortController();

  constructor(
    private readonly remuda: Remuda,
    private readonly plan: ListPlan<T>,
    private readonly changed: () => void,
    readonly skipped: Skipped[] = [],
  ) {
    this.#unsent = plan.openUnsent();
    this.#source = plan.open({
      onCaughtUp: () => this.#fill(),
      // A list that has dropped its first messages would get a hole.
      onEarlier: (earlier) => this.#isTrimmed || this.#hasLeapt || this.#prepend(earlier),
      onItem: (item) => this.#pass(item),
      onSkip: (skipped) => this.#skip(skipped),
    });
  }

  get unreadable(): readonly OutboxEntry[] {
    return this.#unsent.unreadable;
  }

  /** Whether it has read a record. */
  get hasPassed(): boolean {
    return this.#passed !== "";
  }

  /** The messages that the user sees. */
  get shown(): readonly Message<T>[] {
    if (this.isCaughtUp || this.messages.length >= this.#formerMessages.length) this.#formerMessages = [];
    return this.#formerMessages.length > 0 ? this.#formerMessages : this.messages;
  }

  /** The messages, and then the user's others. It is empty once the user was signed out, or has turned out to be another. */
  entries(): ListedMessage<T>[] {
    if (this.remuda.hasLostUser) {
      this.messages = [];
      this.#formerMessages = [];
      this.#setSkipped([]);
      return [];
    }
    this.#markNewest();
    return this.#unsent.after(this.shown, this.#passed);
  }

  /**
   * Reads until the range ends, the client closes or `stop` is called. Rejects with the failure that ends the subscription.
   * After an eviction the items have new numbers. A new list then takes over, and `onReplaced` gets it.
   */
  async follow(withUnsent: boolean, onReplaced: (list: MessageList<T>) => void): Promise<void> {
    try {
      await this.#follow(withUnsent);
    } catch (thrown) {
      const hasStarted = this.#passed !== "" || this.#emptyStart !== undefined;
      const isEvicted = hasCode(thrown as RemudaError, ["client/items-gone"]) && hasStarted;
      if (!isEvicted || this.plan.startsAtItem) throw thrown;
      if (this.#isStopped) return;
      const list = this.#replacement();
      onReplaced(list);
      this.changed();
      await list.follow(withUnsent, onReplaced);
    }
  }

  #replacement(): MessageList<T> {
    this.#setSkipped([]);
    const list = new MessageList(this.remuda, this.plan, this.changed, this.skipped);
    const oldest = this.plan.startsLate ? this.messages[0] : undefined;
    list.#formerStart = this.#formerStart ?? (oldest ? recordPosition(oldest.position) : this.#emptyStart?.mark);
    list.#formerMessages = [...this.shown];
    return list;
  }

  async #follow(withUnsent: boolean): Promise<void> {
    const reader = this.#source[Symbol.asyncIterator]();
    const { signal } = this.#end;
    try {
      await new Promise<void>((resolve, reject) => {
        this.#fail = (thrown) => (this.remuda.port.isClosed ? resolve() : reject(thrown));
        signal.addEventListener("abort", () => resolve());
        this.#read(reader).then(resolve, this.#fail);
        const unwatch = this.remuda.statuses.watch(null, () => {
          if (this.#mayHaveMissed) this.#fail(RemudaError.client("client/items-gone"));
          this.#recheck().catch(this.#fail);
        });
        signal.addEventListener("abort", unwatch);
        if (withUnsent) this.#followOutbox().catch(this.#fail);
      });
    } finally {
      this.#end.abort();
      await reader.return?.();
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#end.abort();
  }

  /** Resolves to the number of messages that it has added. */
  async loadEarlier(count = 50, options?: Abortable): Promise<number> {
    this.#loads += 1;
    const loaded = await this.#source.loadEarlier(count, options).finally(() => this.#loads--);
    const { after } = this.plan;
    const earlier = loaded.filter(({ record }) => !after || record.item > after);
    this.hasEarlier = earlier.length >= count || this.remuda.status.connection !== "open";
    this.#prepend(earlier);
    return earlier.length;
  }

  /** Drops all but the latest messages. While earlier ones load it drops none, so that the list has no hole. */
  trim(count: number): void {
    if (this.#loads > 0 || this.messages.length <= count) return;
    this.#dropOldest(this.messages.length - count);
    this.#isTrimmed = true;
  }

  #dropOldest(count: number): void {
    const last = this.messages[count - 1];
    if (!last) return;
    this.messages = this.messages.slice(count);
    const first = this.messages[0]?.record.item ?? last.record.item + 1n;
    this.#setSkipped(this.skipped.filter(({ item }) => item.item >= first));
    this.#source.rewind(first);
    this.hasEarlier = true;
  }

  async #read(reader: AsyncIterator<Message<T>>): Promise<void> {
    for (let next = await reader.next(); !next.done; next = await reader.next()) {
      if (this.#mayHaveMissed) throw RemudaError.client("client/items-gone");
      this.#hasRead = true;
      this.messages.push(next.value);
      this.changed();
    }
    // A read with `through` has reached its end.
    if (!this.#end.signal.aborted && !this.remuda.port.isClosed) this.#markCaughtUp();
  }

  async #followOutbox(): Promise<void> {
    const { lane } = this.plan;
    let isFirst = true;
    const onRows = (rows: OwnRow[]): void => {
      if (this.#unsent.take(rows) || isFirst) this.changed();
      isFirst = false;
    };
    const listener = { lane: await this.remuda.lane(lane), onRows, onError: this.#fail };
    OwnMessages.of(this.remuda).add(listener, this.#end.signal);
  }

  /** Judges the messages that were read while the device lacked their certificates. A connected read waits for them. */
  async #recheck(): Promise<void> {
    if (!this.#hasUnchecked || this.remuda.status.connection !== "open") return;
    this.#hasUnchecked = false;
    for (const { record } of this.messages.filter(({ record }) => record.authorship === "unchecked")) {
      const checked = await this.#source.reread(record.item);
      const at = this.messages.findIndex((message) => message.record === record);
      if (at >= 0) this.messages.splice(at, 1, ...checked);
      this.changed();
    }
  }

  #pass(item: Item): void {
    if (isHole(item)) this.#leap(item.item + 1n);
    this.#hasPassedOver ||= isHidden(item);
    if (isUnchecked(item)) {
      this.#hasUnchecked = true;
      // The client may have connected since the read.
      setTimeout(() => this.#recheck().catch(this.#fail));
    }
    const place = isPlaced(item) ? placeOf(item) : "";
    if (place <= this.#passed) return;
    this.#passed = place;
    this.#markNewest();
    this.#hidden = isHidden(item) ? item : undefined;
    if (this.#hidden) this.changed();
  }

  /** Starts again with the latest messages, as on a new device. `loadEarlier` loads the missed ones. */
  #leap(first: bigint): void {
    this.messages = [];
    this.#setSkipped([]);
    this.#source.rewind(first);
    this.#hasLeapt = true;
    this.#hasPassedOver = true;
    this.#isTrimmed = false;
    this.hasEarlier = true;
  }

  /** A message's position covers the hidden records after it, also those that come later. */
  #markNewest(): void {
    const newest = this.messages.at(-1);
    if (!newest || !this.#hidden || this.#hidden.item < newest.record.item) return;
    const position = recordPosition(newest.position) + positionOfRecord(this.#hidden, this.remuda.session);
    if (position > newest.position) this.messages.splice(-1, 1, { ...newest, position });
  }

  #prepend(earlier: Message<T>[]): void {
    this.messages = earlier.concat(this.messages);
    this.changed();
  }

  #fill(): void {
    if (this.#hasReachedEnd) return;
    this.#hasReachedEnd = true;
    const filled = this.#makeUp(this.#hasPassedOver && !this.#isTrimmed ? this.#shortfall : 0);
    const restored = filled.then(() => this.#noteStart()).then(() => this.#restoreStart());
    restored.catch(unlessOffline).then(() => this.#markCaughtUp(), this.#fail);
  }

  async #noteStart(): Promise<void> {
    const { generation } = this.remuda.port;
    const mark = this.#hasRead ? undefined : await this.#source.mark(this.#end.signal);
    if (mark !== undefined && generation === this.remuda.port.generation) this.#emptyStart = { mark, generation };
  }

  /** Whether a new worker may have started the empty list's subscription anew, at a later time. */
  get #mayHaveMissed(): boolean {
    if (this.#hasRead || !this.#emptyStart || this.remuda.ended) return false;
    return this.#emptyStart.generation !== this.remuda.port.generation;
  }

  /** How many of the latest messages that the list starts with are missing. */
  get #shortfall(): number {
    return this.plan.last - this.messages.length;
  }

  /** Earlier messages make up for the latest records that are none. */
  async #makeUp(count: number): Promise<void> {
    if (count > 0) await this.loadEarlier(count, { signal: this.#end.signal });
  }

  /** Loads the messages that the replaced list had before this one's start. */
  async #restoreStart(): Promise<void> {
    const start = this.#formerStart;
    if (start === undefined) return;
    const isMissing = ([oldest]: Message<T>[]): boolean =>
      !oldest || !isThrough(recordPosition(oldest.position), start);
    while (isMissing(this.messages)) {
      if ((await this.loadEarlier(undefined, { signal: this.#end.signal })) === 0) break;
    }
    const isFormer = ({ position }: Message<T>): boolean =>
      position.startsWith(start) || isThrough(start, recordPosition(position));
    const former = this.messages.filter(isFormer);
    this.#dropOldest(this.messages.length - Math.max(former.length, this.plan.last));
    this.#formerStart = undefined;
  }

  #markCaughtUp(): void {
    if (this.isCaughtUp) return;
    this.isCaughtUp = true;
    this.changed();
  }

  #skip(entry: Skipped): void {
    const { item } = entry;
    this.#hasPassedOver ||= isPlaced(item);
    if (entry.reason === "invalid" && isPlaced(item) && placeOf(item) === this.#passed) this.#hidden = item;
    if (item.kind === "erasure-order") this.#erase(item);
    else this.skipped.push(entry);
    this.changed();
  }

  /** Leaves the list as a new reader would have it. */
  #erase(order: ErasureOrderItem): void {
    const erase = (entry: Skipped): Skipped => {
      const item = afterOrder(entry.item, order);
      return item === entry.item ? entry : { reason: "erased", item, positions: entry.positions };
    };
    const erased = this.messages.filter(({ record }) => isErasedBy(order, record));
    this.messages = this.messages.filter(({ record }) => !isErasedBy(order, record));
    const added = erased.map(
      ({ record }): Skipped => ({
        reason: "erased",
        item: afterOrder(record, order),
        positions: [record.position],
      }),
    );
    this.#setSkipped(this.skipped.map(erase).concat(added));
    const missing = this.#isTrimmed ? erased.length : Math.min(erased.length, this.#shortfall);
    if (this.#hasReachedEnd && !order.isWholeLane) this.#makeUp(missing).catch(unlessOffline).catch(this.#fail);
  }

  /** The application may hold the array. */
  #setSkipped(entries: Skipped[]): void {
    this.skipped.length = 0;
    for (const entry of entries) this.skipped.push(entry);
  }
}
