/** Reads a stream from its oldest retained record to its end, with a bounded part of it in memory. */
import { epochOf, evidenceOf, isPlaced, type PlacedItem, placeOf } from "../../cbqs/messages/placed.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { storeClient } from "../../cbqs/page/store/client.js";
import type { Item } from "../../cbqs/types.js";
import { RemudaError } from "../../common/error.js";
import { coverageAfter } from "../../documents/coverage.js";
import { pointOf } from "../../documents/proof-mark.js";
import { adminError } from "../base/error.js";
import type { End } from "./end-place.js";

const PAGE_BYTES = 1 << 20;
const WINDOW_BYTES = 8 << 20;
/** What an item takes besides its payload. */
const ITEM_BYTES = 512;

type Lanes = readonly string[] | "all";

/** Without a signed `end`, it stops at the head that the provider claims. */
export async function* readToEnd(remuda: Remuda, end: End | null, lanes: Lanes = "all"): AsyncGenerator<Item, void> {
  const isEnd = (item: Item): boolean => end !== null && isPlaced(item) && placeOf(item) >= end.place;
  const subscription = remuda.subscribe({ lanes, from: "start" });
  for (let after = 0n, isAtHead = false; ; ) {
    // A subscription downloads only while it is iterated, so a slow consumer reads stored items instead.
    const items = await subscription.read(after, PAGE_BYTES);
    if (items.length === 0 && isAtHead) return;
    if (items.length === 0) isAtHead = await download(remuda, lanes, after, isEnd, end === null);
    for (const item of items) {
      // After a signed floor, a gap item comes first.
      if (lanes === "all" && after === 0n && isPlaced(item) && epochOf(item) === null && item.sequence > 0n)
        throw adminError(
          "admin/copy-incomplete",
          `the stream starts at record ${item.sequence} without a signed floor`,
        );
      if (end && isEnd(item)) await requireEnd(remuda, item as PlacedItem, end);
      yield item;
      if (isEnd(item)) return subscription.remove();
      after = item.item;
    }
    if (items.length > 0) await subscription.prune({ through: after });
  }
}

/** The subscription has linked its items through `last`, and reported each gap. The lane reader joins them to the end. */
async function requireEnd(remuda: Remuda, last: PlacedItem, { place, goal, receipt }: End): Promise<void> {
  const read = { place: placeOf(last), checkpoint: evidenceOf(last) };
  const coverage = { ...coverageAfter(read), goal: pointOf(goal ?? { place, checkpoint: receipt }) };
  if ((await storeClient(remuda).judge([coverage])).verdicts[0]?.kind !== "proven")
    throw adminError("admin/copy-incomplete", "its records are of another history than its signed end");
}

/** Stores the next items. Returns whether it has stopped at the claimed head. */
async function download(
  remuda: Remuda,
  lanes: Lanes,
  after: bigint,
  isEnd: (item: Item) => boolean,
  stopsAtHead: boolean,
): Promise<boolean> {
  const stop = new AbortController();
  const { signal } = stop;
  const subscription = remuda.subscribe({ lanes, from: "start", after, onGap: "accept", signal });
  const fillWindow = async (): Promise<boolean> => {
    let bytes = 0;
    for await (const item of subscription) {
      bytes += ITEM_BYTES + (("payload" in item && item.payload?.length) || 0);
      if (bytes > WINDOW_BYTES || isEnd(item)) return false;
    }
    throw RemudaError.client("client/closed");
  };
  const reachHead = async (): Promise<boolean> => {
    if (await subscription.caughtUp({ signal })) return true;
    throw adminError("admin/refused", "This call needs the range reads of Remuda's provider.");
  };
  return Promise.race(stopsAtHead ? [fillWindow(), reachHead()] : [fillWindow()]).finally(() => stop.abort());
}
