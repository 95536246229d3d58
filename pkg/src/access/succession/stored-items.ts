/** One subscription's stored items, by the numbers of its store. The records from before its start have 0 and below. */

import { unpack } from "../../cbqs/item-page.js";
import type { HistoryOptions } from "../../cbqs/page/pager.js";
import type { Port } from "../../cbqs/page/port.js";
import type { Item, SubscriptionSpec } from "../../cbqs/types.js";
import type { PlaceKey } from "../../common/place.js";
import { PAGE_BYTES } from "../../runtime/items.js";

export type Spec = SubscriptionSpec & HistoryOptions;
export type StoredCalls = "read" | "readBefore" | "loadEarlier" | "fillHole";
type Call = Port<StoredCalls>["call"];

const EARLIER_PAGE = 128n;

export function placeBefore(place: PlaceKey): PlaceKey {
  const number = BigInt(`0x0${place}`);
  return number > 0n ? (number - 1n).toString(16).padStart(32, "0") : "";
}

export class StoredItems {
  /** Only an online client can fetch earlier records. */
  constructor(
    private readonly call: Call,
    readonly key: string,
    readonly spec: Spec,
    private readonly isOnline: boolean,
  ) {}

  /** Whether the first subscription starts near the stream's head, and not at its oldest record. */
  get startsAtHead(): boolean {
    const { from, verification } = this.spec;
    return from ? from !== "start" : verification !== "receipts";
  }

  /** The next items, ascending. */
  async after(after: bigint, maxBytes = PAGE_BYTES): Promise<Item[]> {
    for (let from = after; from < 0n; from += EARLIER_PAGE) {
      const through = from + EARLIER_PAGE < 0n ? from + EARLIER_PAGE : 0n;
      const page = await this.before(through + 1n, through - from);
      if (page.length > 0) return page.reverse();
    }
    return unpack(await this.call("read", [this.key, after < 0n ? 0n : after, maxBytes]));
  }

  /** The records before the number `before`, which is at most 1. Newest first, and fewer only at the end of the history. */
  async before(before: bigint, count = EARLIER_PAGE): Promise<Item[]> {
    const found: Item[] = [];
    for (let left = Number(count); left > 0; left = Number(count) - found.length) {
      const { page } = await this.call("readBefore", [this.key, found.at(-1)?.item ?? before, left]);
      found.push(...unpack(page).reverse().slice(0, left));
      // Pruning deletes all earlier records. They are fetched again under the same numbers.
      if (page.length > 0) continue;
      if (!(this.isOnline && (await this.call("loadEarlier", [this.spec, left])))) break;
    }
    return found;
  }

  /** Stores more of the records that a list has left out. */
  fill(hole: bigint): Promise<void> {
    return this.call("fillHole", [this.spec, hole, Number(EARLIER_PAGE)]);
  }
}
