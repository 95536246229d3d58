/** Turns the items of one reader into messages. The worker has judged their authors, and marked the repeats. */
import { type PlaceKey, placeKey } from "../common/place.js";
import type { ErasureOrderItem } from "./erasure-types.js";
import { decodeItem, keyOf, type Message, type Parse, type Skipped } from "./message.js";
import { isPlaced, placeOf } from "./placed.js";
import type { Lineage } from "./position.js";
import type { Item } from "./types.js";

/** At least this many messages are remembered, and at most twice as many. */
const REMEMBERED = 20_000;

const identityOf = ({ record, author }: Message<unknown>): string => `${keyOf(record)} ${author ?? ""}`;

export class MessageFilter<T> {
  /** The item that stands for each recent message. A reader that pages backwards meets a copy before its original. */
  #given = new Map<string, bigint>();
  #givenEarlier = new Map<string, bigint>();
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
    const identity = identityOf(decoded);
    if ((this.#given.get(identity) ?? this.#givenEarlier.get(identity) ?? item.item) !== item.item) return [];
    this.#given.set(identity, item.item);
    if (this.#given.size > REMEMBERED) {
      this.#givenEarlier = this.#given;
      this.#given = new Map();
    }
    return [decoded];
  };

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
