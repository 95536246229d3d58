/** Finds the positions of the records that an erasure order lists. An order has their places, but not their message ids. */
import { type PlaceKey, placeKey } from "../../common/place.js";
import type { ErasureOrderItem } from "../erasure-types.js";
import type { Item } from "../types.js";
import { isPlaced, type PlacedItem, placeOf } from "./placed.js";

const PAGE_RECORDS = 1_024;

/** The records of the order's subscription. */
export interface Records {
  /** The stored items before an item number, back to one record. */
  storedBefore(number: bigint): Promise<Item[]>;
  /** The verified records around a place. Empty unless it precedes the stored ones. */
  fetchAt(place: PlaceKey): Promise<Item[]>;
  /** As `Subscription.loadEarlier`. */
  loadBefore(number: bigint, count: number): Promise<Item[]>;
}

/** It leaves out a record that has expired. */
export async function findErased(order: ErasureOrderItem, records: Records): Promise<string[]> {
  const positions: string[] = [];
  for (const { brokerEpoch, sequence } of order.records) {
    const place = placeKey(brokerEpoch, sequence);
    const position =
      (await searchStored(records, order.item, place))?.position ??
      recordAt(await records.fetchAt(place), place)?.position ??
      (await pageBack(records, order.item, place));
    if (position) positions.push(position);
  }
  return positions;
}

function recordAt(items: Item[], place: PlaceKey): PlacedItem | undefined {
  return items.filter(isPlaced).find((item) => placeOf(item) === place);
}

/** The step doubles while the records are too late, and halves once they are too early. */
export async function searchStored(
  records: Pick<Records, "storedBefore">,
  end: bigint,
  place: PlaceKey,
): Promise<PlacedItem | undefined> {
  for (let [before, step] = [end, 1n]; step > 0n; ) {
    const items = await records.storedBefore(before - step + 1n);
    const found = recordAt(items, place);
    if (found) return found;
    const first = items.find(isPlaced);
    if (first && first.item < before && placeOf(first) > place) [before, step] = [first.item, step * 2n];
    else step /= 2n;
  }
  return undefined;
}

/** It reaches the records that a list has left out. */
async function pageBack(records: Records, end: bigint, place: PlaceKey): Promise<string | undefined> {
  for (let before = end; ; ) {
    const items = await records.loadBefore(before, PAGE_RECORDS);
    const first = items.find(isPlaced);
    if (!first || placeOf(first) <= place) return recordAt(items, place)?.position;
    before = first.item;
  }
}
