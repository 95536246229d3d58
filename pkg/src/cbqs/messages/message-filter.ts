/** Turns the items of one reader into messages. The worker has judged their authors, and marked the repeats. */
import { type PlaceKey, placeKey } from "../../common/place.js";
import type { ErasureOrderItem } from "../erasure-types.js";
import type { Item } from "../types.js";
import { decodeItem, type Message, type Parse, type Skipped } from "./message.js";
import { isPlaced, placeOf } from "./placed.js";
import type { Lineage } from "./position.js";

/** At least this many messages are remembered, and at most twice as many. */
const REMEMBERED = 20_000;

/** A message that the reader has got. It has no content, so an erasure need not reach it. */
interface Given {
  item: bigint;
  fingerprint: number | undefined;
  author: string | null;
}

export class MessageFilter<T> {
  /** The recent messages, by id. A reader that pages backwards meets a copy before its original. */
  #given = new Map<string, Given>();
  #givenEarlier = new Map<string, Given>();
  /** The records that the reader got as erased items. Their orders come later, and are no news. */
  readonly #erased = new Set<PlaceKey>();
  /** The positions of the records that each order has erased. */
  readonly #positions = new WeakMap<Item, string[]>();

  constructor(
    private readonly lineage: Lineage,
    private readonly parse: Parse<T> | undefined,
    private readonly onSkip: (skipped: Skipped) => void,
  ) {}

  /** Call it before `take`, so that the report of an order has its positions. */
  async locate(items: Item[], find: (order: ErasureOrderItem) => Promise<string[]>): Promise<void> {
    for (const item of items) {
      if (item.kind !== "erasure-order") continue;
      const isNews = item.records.some(
        ({ brokerEpoch, sequence }) => !this.#erased.has(placeKey(brokerEpoch, sequence)),
      );
      if (isNews) this.#positions.set(item, await find(item));
    }
  }

  /** The message of an item, or none. */
  readonly take = (item: Item): Message<T>[] => {
    if ("record" in item && item.isRepeat) return [];
    const decoded = this.#erasureOf(item) ?? decodeItem(item, this.parse, this.lineage);
    if (!decoded) return [];
    if ("reason" in decoded) {
      this.onSkip(decoded);
      return [];
    }
    return this.#itemOf(decoded) === item.item ? [decoded] : [];
  };

  /** The item that has first brought this message. Few ids are used twice, so only those need a longer name. */
  #itemOf({ record: { item, messageId, fingerprint }, author }: Message<T>): bigint {
    const own = { item, fingerprint, author };
    const first = this.#remember(messageId, own);
    const isSame = first.fingerprint === fingerprint && first.author === author;
    return isSame ? first.item : this.#remember(`${messageId} ${fingerprint} ${author}`, own).item;
  }

  /** Returns the first message with this name. */
  #remember(name: string, message: Given): Given {
    const first = this.#given.get(name) ?? this.#givenEarlier.get(name) ?? message;
    this.#given.set(name, first);
    if (this.#given.size > REMEMBERED) {
      this.#givenEarlier = this.#given;
      this.#given = new Map();
    }
    return first;
  }

  /** The report of an order whose records the reader may have got as messages. */
  #erasureOf(item: Item): Skipped | null {
    if (!isPlaced(item)) return null;
    if (item.kind === "erased") this.#erased.add(placeOf(item));
    if (item.kind !== "erasure-order") return null;
    const news = item.records.filter(
      ({ brokerEpoch, sequence }) => !this.#erased.delete(placeKey(brokerEpoch, sequence)),
    );
    const positions = this.#positions.get(item) ?? [];
    return news.length > 0 || item.isWholeLane ? { reason: "erased", item, positions } : null;
  }
}
