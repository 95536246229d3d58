/** Reads old messages between two positions without the later ones (`spec/RANGE-READS.md`). */
import type { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import { NEVER, type PlaceKey } from "../../common/place.js";
import { unpack } from "../item-page.js";
import type { Port } from "../page/port.js";
import type { Remuda } from "../page/remuda.js";
import type { Item, SubscriptionSpec } from "../types.js";
import { isUnchecked, noteHidden, notePositions } from "./message.js";
import { isPlaced, placeOf } from "./placed.js";
import { type Lineage, liesBefore, originOfPosition } from "./position.js";

/** The leader is of an earlier release, or records have expired. Paging backwards copes with both. */
const LEFT_TO_PAGING = ["client/invalid-argument", "client/unexplained-gap"] as const;

/**
 * The items after `after`, through the record at `through`. They are not stored, so their numbers end with 0.
 * Null means that the caller must page backwards through the subscription `spec`.
 */
export async function readStretch(
  remuda: Remuda,
  spec: SubscriptionSpec,
  { after, through }: Record<"after" | "through", string>,
  signal: AbortSignal,
): Promise<Item[] | null> {
  const { session } = remuda;
  // A record of a replaced stream has another place in this one.
  if (![after, through].every((position) => liesBefore(session, position, NEVER))) return null;
  const mark = originOfPosition(after).place;
  const records = await readPlaces(remuda, spec, [mark, originOfPosition(through).place], signal);
  const items = records.filter(isPlaced).filter((item) => placeOf(item) > mark);
  if (items.at(-1)?.position !== through) return null;
  // A list judges an unchecked record again, and needs it stored for that.
  if (items.some(isUnchecked)) return null;
  return noteHidden(items.map((item, index) => ({ ...item, item: BigInt(index + 1 - items.length) })));
}

/** The verified records between two places, and perhaps earlier ones. Empty if the caller must page backwards. */
export async function readPlaces(
  { port, session }: { port: Port<"readStretch">; session: Lineage },
  spec: SubscriptionSpec,
  [first, last]: [PlaceKey, PlaceKey],
  signal: AbortSignal | undefined,
): Promise<Item[]> {
  const page = await port.call("readStretch", [spec, first, last], signal).catch((error: RemudaError) => {
    if (!hasCode(error, LEFT_TO_PAGING)) throw error;
    return null;
  });
  return page ? notePositions(unpack(page), session) : [];
}
