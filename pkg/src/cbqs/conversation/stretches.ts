/** Reads old records of a lane without the later ones (`spec/RANGE-READS.md`). */
import { RemudaError } from "../../common/error.js";
import type { PlaceKey } from "../../common/place.js";
import { notePositions } from "../message.js";
import { unpack } from "../page.js";
import { isPlaced, type PlacedItem, placeOf } from "../placed.js";
import type { Port } from "../port.js";
import type { Remuda } from "../remuda.js";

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
