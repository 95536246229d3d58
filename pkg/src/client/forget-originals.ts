/** Erases the originals of erased messages, which a device keeps of the streams that this one has replaced. */
import { originalIn } from "../access/origin.js";
import type { Redirection } from "../access/types.js";
import type { ListedOrder } from "../cbqs/erasure-types.js";
import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";

export async function forgetOriginals({ session }: Remuda, orders: ListedOrder[]): Promise<void> {
  const redirection = session.redirection as Redirection | undefined;
  for (const [streamId, open] of session.formers ?? []) {
    const mapped = orders.flatMap(({ bytes, lane, places }) => {
      const copies = bytesToHex(places).match(/.{32}/g) ?? [];
      // An order for records that were never copied names their stream as its lane, and marks the first digit of each place.
      const originalOf = (copy: string): string | undefined =>
        lane === streamId ? `0${copy.slice(1)}` : originalIn(streamId, redirection, copy);
      const originals = copies.flatMap((copy) => originalOf(copy) ?? []);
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
