/** Erases the originals of erased messages, which a device keeps of the streams that this one has replaced. */
import { originalIn, placeIn } from "../access/succession/origin.js";
import { unpackPlaces } from "../access/succession/packed-places.js";
import { fromUncopied } from "../access/succession/uncopied.js";
import type { Redirection } from "../access/types.js";
import type { ListedOrder } from "../cbqs/erasure-types.js";
import type { Port } from "../cbqs/page/port.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";

export async function forgetOriginals({ session }: Remuda, orders: ListedOrder[]): Promise<void> {
  const redirection = session.redirection as Redirection | undefined;
  for (const { streamId, redirection: packed, open } of session.formers ?? []) {
    const lineage = packed ? await unpackPlaces(packed as Redirection) : undefined;
    const mapped = orders.flatMap(({ bytes, lane, places }) => {
      const named: string[] = bytesToHex(places).match(/.{32}/g) ?? [];
      const originals = named.flatMap((place) => {
        const lost = fromUncopied(lane, place);
        return (lost ? placeIn(streamId, lineage, lost) : originalIn(streamId, redirection, place)) ?? [];
      });
      return originals.length > 0 ? [{ bytes, originals }] : [];
    });
    if (mapped.length === 0) continue;
    const former = await open();
    const port: Port<"eraseOriginals"> = former.port;
    try {
      for (const { bytes, originals } of mapped) {
        const list = originals.length.toString(16).padStart(8, "0") + originals.join("");
        await port.call("eraseOriginals", [bytes, hexToBytes(list)]);
      }
    } finally {
      await former.close();
    }
  }
}
