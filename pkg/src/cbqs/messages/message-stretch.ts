/** Reads old records between two places without the later ones (`spec/RANGE-READS.md`). */
import type { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import type { PlaceKey } from "../../common/place.js";
import { unpack } from "../item-page.js";
import type { Port } from "../page/port.js";
import type { Item, SubscriptionSpec } from "../types.js";
import { notePositions } from "./message.js";
import type { Lineage } from "./position.js";

/** The leader is of an earlier release, or records have expired. Paging backwards copes with both. */
const LEFT_TO_PAGING = ["client/invalid-argument", "client/unexplained-gap"] as const;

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
