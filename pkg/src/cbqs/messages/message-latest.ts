/** A read with `from: { last }` and `through: "now"`. Its result must not depend on what this device has read before. */
import { abortable } from "../../common/abort.js";
import { patiently } from "../page/patiently.js";
import type { Remuda } from "../page/remuda.js";
import type { Subscription } from "../page/subscription.js";
import type { Item } from "../types.js";
import { isHole, isPlaced } from "./placed.js";

/**
 * A subscription starts with the latest stored records. Those can be old, and an earlier reader may have asked for fewer.
 * The returned function must therefore resolve before `subscription` is used. It gives the records that precede that start.
 * `catchUp` reads to the lane's end through another `Subscription`.
 */
export function prepareLatest(
  remuda: Remuda,
  subscription: Subscription,
  count: number,
  catchUp: (signal: AbortSignal) => AsyncIterable<Item>,
): (signal?: AbortSignal) => Promise<Item[]> {
  let earlier: Item[] | undefined;
  let turn: Promise<unknown> = Promise.resolve();
  const load = async (signal: AbortSignal): Promise<Item[]> => {
    const isRecord: boolean[] = [];
    for await (const item of catchUp(signal)) {
      if (isHole(item)) isRecord.length = 0;
      if (isPlaced(item) && !("isRepeat" in item)) isRecord.push("record" in item);
    }
    const items: Item[] = [];
    // Erased records and orders take places in the subscription's start, but do not count.
    let missing = count - isRecord.slice(-count).filter(Boolean).length;
    for (let hasMore = isRecord.length > 0; hasMore && missing > 0; ) {
      const page = await patiently(remuda, () => subscription.loadEarlier(missing, { signal }), signal);
      items.unshift(...page);
      hasMore = page.filter(isPlaced).length >= missing;
      missing -= page.filter((item) => "record" in item && !item.isRepeat).length;
    }
    return items;
  };
  return (signal = new AbortController().signal) => {
    const loaded = turn.then(async () => {
      earlier ??= await load(signal);
      return earlier;
    });
    turn = Promise.allSettled([loaded]);
    return abortable({ signal }, () => loaded);
  };
}
