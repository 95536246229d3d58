/** The items that have a place in their stream: records, erased records and erasure orders. */
import { type PlaceKey, placeKey } from "../../common/place.js";
import type { ErasedItem, ErasureOrderItem } from "../erasure-types.js";
import type { Boundary, GapItem, Item, RecordItem, StandardRecordItem } from "../types.js";

export type PlacedItem = RecordItem | StandardRecordItem | ErasedItem | ErasureOrderItem;

export function isPlaced(item: Item): item is PlacedItem {
  return "messageId" in item;
}

/** Whether it stands for records that a list has left out. Iterators load them. */
export function isHole(item: Item): item is GapItem & { hole: bigint } {
  return item.kind === "gap" && item.hole !== undefined;
}

/** Whether a member has appended it, also if it is erased. */
export function isAppended(item: Item): item is RecordItem | StandardRecordItem | ErasedItem {
  return item.kind === "erased" || ("record" in item && item.record === "application");
}

/** Null on a standard stream. */
export function epochOf(item: PlacedItem): bigint | null {
  return item.kind === "standard-record" ? null : item.brokerEpoch;
}

export function placeOf(item: PlacedItem): PlaceKey {
  return placeKey(epochOf(item), item.sequence);
}

/** Before its first checkpoint, an epoch's boundary lies after all earlier epochs. */
export function placeAfter(boundary: Boundary | null): PlaceKey {
  const { brokerEpoch = null, sequence = null } = boundary ?? {};
  return placeKey(brokerEpoch, sequence === null ? 0n : sequence + 1n);
}

/** The digest of its checkpoint on a fast stream, and of its receipt on a standard one. */
export function evidenceOf(item: PlacedItem): string {
  return "checkpoint" in item ? item.checkpoint : item.receipt;
}

export function isErasedBy(order: ErasureOrderItem, item: PlacedItem): boolean {
  if (item.lane !== order.lane) return false;
  if (order.isWholeLane) return placeOf(item) < placeOf(order);
  return order.records.some(({ brokerEpoch, sequence }) => brokerEpoch === epochOf(item) && sequence === item.sequence);
}

/** The item that a new reader would get in place of `item`, now that `order` has arrived. */
export function afterOrder(item: Item, order: ErasureOrderItem): Item {
  if (!("record" in item) || item.record !== "application" || !isErasedBy(order, item)) return item;
  return erasedItem(item, order.erasedAtMs);
}

export function erasedItem(item: RecordItem | StandardRecordItem, erasedAtMs: bigint): ErasedItem {
  const { lane, messageId, position, sequence, createdAtMs, assurance } = item;
  const proof =
    item.kind === "record"
      ? { brokerEpoch: item.brokerEpoch, checkpoint: item.checkpoint }
      : { brokerEpoch: null, receipt: item.receipt };
  const fields = { item: item.item, lane, messageId, position, sequence, createdAtMs, assurance, ...proof };
  return { kind: "erased", ...fields, erasedAtMs, payload: null };
}
