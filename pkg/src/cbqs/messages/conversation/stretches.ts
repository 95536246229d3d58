/** Reads old records of a lane without the later ones (`spec/RANGE-READS.md`). */
import { RemudaError } from "../../../common/error.js";
import type { PlaceKey } from "../../../common/place.js";
import { unpack } from "../../item-page.js";
import type { Port } from "../../page/port.js";
import type { Remuda } from "../../page/remuda.js";
import { searchStored } from "../erased-positions.js";
import { isUnchecked, notePositions } from "../message.js";
import { isPlaced, type PlacedItem, placeOf } from "../placed.js";

interface Stretch {
  /** The stretch reaches back to this place, even if it then has more than `count` records. */
  from?: PlaceKey | undefined;
  through: PlaceKey;
  count: number;
}

/** The verified records, without a hole. Fewer than `count` mean that the retained history starts there. */
export async function readThrough(
  remuda: Remuda,
  lane: string,
  { through, from = through, count }: Stretch,
  signal: AbortSignal | undefined,
): Promise<PlacedItem[]> {
  const port: Port<"readStretch"> = remuda.port;
  const { spec } = remuda.subscribe({ lanes: [lane] });
  const page = await port.call("readStretch", [spec, from, through, count], signal);
  if (!page) throw RemudaError.client("client/snapshot-store", "its pages do not reach the wanted records");
  const placed = notePositions(unpack(page), remuda.session).filter(isPlaced);
  const records = placed.filter((record) => placeOf(record) <= through);
  return records.filter((record, at) => at >= records.length - count || placeOf(record) > from);
}

/** The lane's record at a place, if a list or a loop with the default start has stored it. */
async function findStored(remuda: Remuda, lane: string, place: PlaceKey): Promise<PlacedItem | undefined> {
  for (const from of [{ last: 1 }, "start"] as const) {
    const subscription = remuda.subscribe({ lanes: [lane], from });
    const boundary = await subscription.boundary();
    const found = boundary && (await searchStored(subscription, boundary.lastItem + 1n, place));
    if (found) return found;
  }
  return undefined;
}

/** As `findStored`. It fetches a record that the device lacks, or whose author it could not check. */
export async function findRecord(
  remuda: Remuda,
  lane: string,
  place: PlaceKey,
  signal?: AbortSignal,
): Promise<PlacedItem | undefined> {
  const stored = await findStored(remuda, lane, place);
  if (stored && !isUnchecked(stored)) return stored;
  const [last] = await readThrough(remuda, lane, { through: place, count: 1 }, signal);
  return last && placeOf(last) === place ? last : undefined;
}
