/** A range read that asks only for the head (`spec/RANGE-READS.md`). The answer is unsigned. */
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { PlaceKey } from "../../common/place.js";

/** A `RangeQuery` for no records of one lane, or of all lanes. */
export function headQuery(lane?: string): Uint8Array {
  const scope = lane ? `02${lane}` : "01";
  return hexToBytes(["01", scope, "0400000000", "00", "00000000"].join(""));
}

/** The place after the last record. Undefined if `page` is no `RangePage`. */
export function headOf(page: Uint8Array): PlaceKey | undefined {
  return /^01(.{32})/.exec(bytesToHex(page.subarray(0, 17)))?.[1];
}
