import { abortable } from "../../common/abort.js";
import { ItemIterator } from "../../runtime/items.js";
import type { ItemSource } from "../../runtime/items.js";
import { ReadableIterator } from "../../runtime/readable.js";
import type { TailIterator } from "./tail.js";
import type { Boundary, Item, PaintedRecord } from "../types.js";

/** A record that was painted and will not be confirmed: whatever was shown of it is to go. */
export interface WithdrawnRecord {
  kind: "withdrawn-record";
  brokerEpoch: bigint;
  sequence: bigint;
  lane: string;
  messageId: string;
  /**
   * - `void`: its broker epoch ended before it was durable (CIP-39 §12.1). Its writer may append it again.
   * - `unconfirmed`: the verified history went past its place without it. What was painted was not true.
   */
  reason: "void" | "unconfirmed";
}

/** What {@link LiveIterator} brings: of a record its paint, if that came first, then its proof, or that there is none. */
export type LiveItem = PaintedRecord | WithdrawnRecord | Item;

/** Records that are painted and not decided. Beyond them a record is not painted, and comes when it is confirmed. */
export const MOST_PAINTED = 4_096;

/** A place in a fast stream. */
type Place = Pick<PaintedRecord, "brokerEpoch" | "sequence">;

/** What is painted, in order, until the verified history reaches it. */
export class Paint {
  readonly #painted: PaintedRecord[] = [];
  /** Everything up to here is decided. */
  #decided: Place | null = null;

  get isEmpty(): boolean {
    return this.#painted.length === 0;
  }

  /** Takes a record as it came. False when it is not to be shown: it is decided already, or there are too many. */
  add(record: PaintedRecord): boolean {
    const last = this.#painted.at(-1) ?? this.#decided;
    if ((last && !isAfter(record, last)) || this.#painted.length >= MOST_PAINTED) return false;
    this.#painted.push(record);
    return true;
  }

  /** Takes a verified item, and gives what it says will not be confirmed. */
  decide(item: Item): WithdrawnRecord[] {
    switch (item.kind) {
      case "record": {
        const passed = this.#pass(item, "unconfirmed");
        // What is confirmed is told by its item. Another message in its place is no confirmation.
        // The same message in a later epoch was appended again.
        return passed.filter((it) => it.brokerEpoch !== item.brokerEpoch || it.sequence !== item.sequence || it.messageId !== item.messageId);
      }
      case "erased":
        return item.brokerEpoch === null ? [] : this.#pass(item, "unconfirmed");
      case "transition":
        return this.#pass({ brokerEpoch: item.toEpoch, sequence: -1n }, item.transition === "void" ? "void" : "unconfirmed");
      case "gap":
        if (item.before.brokerEpoch === null) return [];
        return this.#pass({ brokerEpoch: item.before.brokerEpoch, sequence: item.before.sequence - 1n }, "unconfirmed");
      default:
        return [];
    }
  }

  /** Takes how far everything is verified, once every item up to there was decided. */
  reach({ brokerEpoch, sequence }: Boundary): WithdrawnRecord[] {
    return brokerEpoch === null || sequence === null ? [] : this.#pass({ brokerEpoch, sequence }, "unconfirmed");
  }

  #pass(place: Place, reason: WithdrawnRecord["reason"]): WithdrawnRecord[] {
    if (this.#decided && !isAfter(place, this.#decided)) return [];
    this.#decided = { brokerEpoch: place.brokerEpoch, sequence: place.sequence };
    const left = this.#painted.findIndex((record) => isAfter(record, place));
    return this.#painted.splice(0, left < 0 ? this.#painted.length : left).map(({ brokerEpoch, sequence, lane, messageId }) => {
      return { kind: "withdrawn-record", brokerEpoch, sequence, lane, messageId, reason };
    });
  }
}

function isAfter(one: Place, other: Place): boolean {
  return one.brokerEpoch > other.brokerEpoch || (one.brokerEpoch === other.brokerEpoch && one.sequence > other.sequence);
}

/**
 * A subscription with its tail as one: each record comes painted as soon as it is there, with `assurance: "none"`, and once more when it is verified
 * and durable, at the same `brokerEpoch` and `sequence`; or it is withdrawn. A record that is verified first is not painted. Verified items are those
 * of a subscription, each of them once and in order, whatever was painted.
 *
 * It ends when the client is closed. It throws what ended the subscription or the tail, and the reason of its signal when that is aborted.
 */
export class LiveIterator extends ReadableIterator<LiveItem> {
  readonly #paint = new Paint();
  readonly #waiting: LiveItem[] = [];
  readonly #source: ItemSource;
  readonly #after: bigint;
  readonly #items: ItemIterator;
  readonly #tail: TailIterator;
  /** Which of the two was asked for its next. */
  readonly #asked = new Set<AsyncIterator<unknown>>();
  readonly #signal: AbortSignal | undefined;
  #isPlaced = false;
  #end: { error: unknown } | null = null;
  #wake: (() => void) | null = null;

  /** @internal Use `Remuda.live`. */
  constructor(
    source: ItemSource,
    boundary: (key: string) => Promise<Boundary | null>,
    tail: TailIterator,
    after: bigint,
    signal: AbortSignal | undefined,
  ) {
    super();
    this.#source = source;
    this.#after = after;
    this.#tail = tail;
    this.#signal = signal;
    const read: ItemSource["read"] = async (key, from, maxBytes) => {
      // Read before the items: when there are none, all up to it were handed out.
      const reached = this.#paint.isEmpty ? null : await boundary(key);
      const page = await source.read(key, from, maxBytes);
      if (page.length === 0 && reached) this.#came(this.#paint.reach(reached));
      return page;
    };
    this.#items = new ItemIterator({ ...source, read }, after, signal);
  }

  override async return(): Promise<IteratorResult<LiveItem, undefined>> {
    this.#waiting.length = 0;
    this.#ended(null);
    return this.done();
  }

  protected override async advance(): Promise<IteratorResult<LiveItem, undefined>> {
    if (!this.#isPlaced && !this.#end) await abortable({ signal: this.#signal }, () => this.#place()).catch((thrown) => this.#ended(thrown));
    for (;;) {
      const value = this.#waiting.shift();
      if (value) return { done: false, value };
      if (this.#end) {
        const { error } = this.#end;
        this.#end = { error: null };
        if (error !== null) throw error;
        return { done: true, value: undefined };
      }
      this.#ask(this.#items, (item) => this.#came([...this.#paint.decide(item), item]));
      this.#ask(this.#tail, (record) => this.#came(this.#paint.add(record) ? [record] : []));
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  /** What came before the first item is decided: a late paint of it is nothing new. */
  async #place(): Promise<void> {
    this.#isPlaced = true;
    if (this.#after === 0n || this.#source.isClosed()) return;
    const key = await this.#source.acquire();
    try {
      for (const item of await this.#source.read(key, this.#after - 1n, 1)) if (item.item <= this.#after) this.#paint.decide(item);
    } finally {
      this.#source.release(key);
    }
  }

  #ask<T>(iterator: AsyncIterator<T, undefined>, take: (value: T) => void): void {
    if (this.#asked.has(iterator)) return;
    this.#asked.add(iterator);
    iterator.next().then(
      (result) => {
        this.#asked.delete(iterator);
        if (result.done) this.#ended(null);
        else take(result.value);
      },
      (thrown) => this.#ended(thrown),
    );
  }

  #came(items: readonly LiveItem[]): void {
    if (!this.#end) this.#waiting.push(...items);
    this.#wake?.();
  }

  #ended(error: unknown): void {
    if (this.#end) return;
    this.#end = { error };
    void this.#items.return();
    void this.#tail.return();
    this.#wake?.();
  }
}
