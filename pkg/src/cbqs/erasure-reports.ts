/** Tells a reader of messages about each erasure once. */
import { type PlaceKey, placeKey } from "../common/place.js";
import type { Skipped } from "./message.js";
import { placeOf } from "./placed.js";
import type { Item } from "./types.js";

export class ErasureReports {
  /** The records that the reader got as erased items. Their orders come later, and are no news. */
  readonly #known = new Set<PlaceKey>();

  /** Takes each item. Returns the report of an order whose records the reader may have got as messages. */
  skipOf(item: Item): Skipped | null {
    if (item.kind === "erased") this.#known.add(placeOf(item));
    if (item.kind !== "erasure-order") return null;
    const news = item.records.filter(
      ({ brokerEpoch, sequence }) => !this.#known.delete(placeKey(brokerEpoch, sequence)),
    );
    return news.length > 0 || item.isWholeLane ? { reason: "erased", item } : null;
  }
}
