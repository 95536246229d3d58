/** Reads a standard stream to its signed end, with a bounded part of it in memory. */
import type { Remuda } from "../cbqs/remuda.js";
import type { Item } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { withinRate } from "./copy-lanes.js";
import { markEnd } from "./end-place.js";

const PAGE_BYTES = 1 << 20;
const WINDOW_BYTES = 8 << 20;
/** What an item takes besides its payload. */
const ITEM_BYTES = 512;

/** The protocol has no end marker, so the signed receipt of a new lane serves as the anchor. */
export async function* readToEnd(remuda: Remuda): AsyncGenerator<Item, void> {
  const { receipt } = await withinRate(remuda, () => markEnd(remuda));
  const isEnd = (item: Item): boolean => item.kind === "standard-record" && item.receipt === receipt;
  const subscription = remuda.subscribe({ lanes: "all" });
  for (let after = 0n; ; ) {
    // A subscription downloads only while it is iterated, so a slow consumer reads stored items instead.
    const items = await subscription.read(after, PAGE_BYTES);
    if (items.length === 0) await download(remuda, after, isEnd);
    for (const item of items) {
      if (isEnd(item)) return subscription.remove();
      yield item;
      after = item.item;
    }
    if (items.length > 0) await subscription.prune({ through: after });
  }
}

async function download(remuda: Remuda, after: bigint, isEnd: (item: Item) => boolean): Promise<void> {
  let bytes = 0;
  for await (const item of remuda.subscribe({ lanes: "all", after, onGap: "accept" })) {
    bytes += ITEM_BYTES + ((item.kind === "standard-record" && item.payload?.length) || 0);
    if (bytes > WINDOW_BYTES || isEnd(item)) return;
  }
  throw RemudaError.client("client/closed");
}
