/**
 * Unpacks a gzipped export. The build bundles the library into this module.
 * `DecompressionStream` would not do: platforms differ on a second member, on trailing bytes and on the output before damage.
 */
import {
  Z_BUF_ERROR,
  Z_NO_FLUSH,
  Z_OK,
  Z_STREAM_END,
  ZStream,
  zlibInflate,
  zlibInflateInit2,
  zlibInflateReset,
} from "pako";
import type { Chunks } from "../../verify/file-decoding.js";

/** zlib's `windowBits` for gzip with the largest window. */
const GZIP = 16 + 15;
const OUTPUT_BYTES = 1 << 16;

/** Yields the bytes of all members, up to the first byte that is no valid gzip. The export's seal shows whether any are missing. */
export async function* gunzipMembers(source: Chunks): Chunks {
  const stream = new ZStream();
  zlibInflateInit2(stream, GZIP);
  stream.output = new Uint8Array(OUTPUT_BYTES);
  for await (const chunk of source) {
    Object.assign(stream, { input: chunk, next_in: 0, avail_in: chunk.length });
    do {
      Object.assign(stream, { next_out: 0, avail_out: OUTPUT_BYTES });
      const status = zlibInflate(stream, Z_NO_FLUSH);
      if (stream.next_out > 0) yield stream.output.slice(0, stream.next_out);
      if (status === Z_STREAM_END) zlibInflateReset(stream);
      else if (status !== Z_OK && status !== Z_BUF_ERROR) return;
    } while (stream.avail_in > 0 || stream.avail_out === 0);
  }
}
