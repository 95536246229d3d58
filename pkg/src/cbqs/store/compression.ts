/** The compression of snapshots and of answers about many documents. `spec/SNAPSHOTS.md` of the repository has the format. */
import { concatenate } from "../../common/concatenate.js";
import { readBounded } from "../../common/http.js";
import { WorkerError } from "../../common/worker-error.js";
import { MAX_SNAPSHOT_BYTES } from "./http.js";

/** Earlier releases read this as the length of an entry, and refuse the snapshot because no entry is that long. */
const MAGIC = 0xffff_ffff;
const HEADER_BYTES = 8;
const CHUNK_BYTES = 64 << 10;

/** Returns `content` itself if that is shorter, or if the engine cannot compress. */
export async function compress(content: Uint8Array): Promise<Uint8Array> {
  const gzipped = globalThis.CompressionStream && (await pipe(content, new CompressionStream("gzip"), content.length));
  if (!gzipped || HEADER_BYTES + gzipped.length >= content.length) return content;
  const header = new DataView(new ArrayBuffer(HEADER_BYTES));
  header.setUint32(0, MAGIC);
  header.setUint32(4, content.length);
  return concatenate([new Uint8Array(header.buffer), gzipped]);
}

/** Accepts uncompressed content too. Throws a `decode/…` for a false or excessive length, and for damaged gzip. */
export async function decompress(content: Uint8Array): Promise<Uint8Array> {
  const header = new DataView(content.buffer, content.byteOffset, content.length);
  if (content.length < HEADER_BYTES || header.getUint32(0) !== MAGIC) return content;
  const length = header.getUint32(4);
  if (length > MAX_SNAPSHOT_BYTES) throw damaged("decode/length-over-bound", length);
  const inflated = await pipe(content.subarray(HEADER_BYTES), new DecompressionStream("gzip"), length).catch(
    (cause: unknown) => Promise.reject(damaged("decode/truncated", length, cause)),
  );
  if (inflated?.length !== length) throw damaged(inflated ? "decode/truncated" : "decode/trailing-bytes", length);
  return inflated;
}

/** Null as soon as the output exceeds `maxBytes`. */
function pipe(input: Uint8Array, stream: GenericTransformStream, maxBytes: number): Promise<Uint8Array | null> {
  // An engine may inflate a whole chunk at once, and one byte can become a thousand.
  let at = 0;
  const chunks = new ReadableStream<Uint8Array>({
    pull(controller) {
      if (at < input.length) controller.enqueue(input.subarray(at, at + CHUNK_BYTES));
      else controller.close();
      at += CHUNK_BYTES;
    },
  });
  return readBounded({ body: chunks.pipeThrough(stream) }, maxBytes);
}

function damaged(code: string, length: number, cause?: unknown): WorkerError {
  const meaning = `A compressed snapshot or answer must inflate to its stated ${length} bytes, and to at most 64 MiB.`;
  return new WorkerError({ code, remedy: "surface", meaning }, { cause });
}
