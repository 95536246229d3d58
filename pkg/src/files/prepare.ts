/** Turns an application's data into an encrypted file. All but its first batch is read twice: for the manifest, and to be sent. */
import { invalid, toBytes } from "../common/arguments.js";
import { describe } from "../common/common-error.js";
import { bytesToHex } from "../common/hex.js";
import { BATCH_CHUNKS, batchesOf, type ReadBatch } from "./batches.js";
import { fileError } from "./error.js";
import { CHUNK_BYTES, ChunkCipher, type FileReference, MAX_FILE_BYTES, Manifest, sha256 } from "./format.js";
import type { Transfer } from "./transfer.js";

const MAX_LABEL_LENGTH = 1_024;
const BATCH_BYTES = BATCH_CHUNKS * CHUNK_BYTES;

type Labels = Pick<FileReference, "name" | "type">;

export interface Source {
  size: number;
  /** The plaintext of the first chunk. The next `read(0)` reuses its batch. */
  peek(): Promise<Uint8Array>;
  /** The plaintext of a batch. */
  read(batch: number): Promise<Uint8Array<ArrayBuffer>>;
}

/** A file that is ready to be sent. */
export interface Prepared {
  key: string;
  manifest: Manifest;
  /** Throws if the data has changed, because a chunk's nonce must not be used for other bytes. */
  readBatch: ReadBatch;
}

export function toSource(data: unknown): Source {
  const expected = "a Blob, bytes or a string; in Node, pass `await fs.openAsBlob(path)` for a file";
  const given = typeof data === "string" ? new TextEncoder().encode(data) : data;
  const content = given instanceof Blob ? given : toBytes(given, "data", expected);
  const size = content instanceof Blob ? content.size : content.length;
  if (size > MAX_FILE_BYTES) throw fileError("client/file-too-large", `it has ${size} bytes`);
  const read = async (batch: number): Promise<Uint8Array<ArrayBuffer>> => {
    const [start, end] = [batch * BATCH_BYTES, Math.min((batch + 1) * BATCH_BYTES, size)];
    try {
      const part =
        content instanceof Blob
          ? new Uint8Array(await content.slice(start, end).arrayBuffer())
          : content.subarray(start, end);
      if (part.length !== end - start) throw new RangeError("it has become shorter");
      // WebCrypto refuses shared memory.
      return part.buffer instanceof ArrayBuffer ? (part as Uint8Array<ArrayBuffer>) : new Uint8Array(part);
    } catch (thrown) {
      throw fileError("client/file-changed", describe(thrown), thrown);
    }
  };
  const peeked: Uint8Array<ArrayBuffer>[] = [];
  return {
    size,
    async peek() {
      peeked[0] = await read(0);
      return peeked[0].subarray(0, CHUNK_BYTES);
    },
    read: async (batch) => (batch === 0 && peeked.pop()) || read(batch),
  };
}

export function toLabels(data: unknown, options: Labels): Labels {
  const own: Partial<File> = data instanceof Blob ? data : {};
  const labels: Labels = {};
  for (const label of ["name", "type"] as const) {
    const value = options[label] ?? own[label] ?? "";
    if (typeof value !== "string" || value.length > MAX_LABEL_LENGTH)
      throw invalid(label, `a string of at most ${MAX_LABEL_LENGTH} characters`, value);
    if (value) labels[label] = value;
  }
  return labels;
}

export async function encrypt(
  transfer: Transfer,
  { size, read }: Source,
  key: string = bytesToHex(crypto.getRandomValues(new Uint8Array(32))),
): Promise<Prepared> {
  const cipher = await ChunkCipher.of(key, size);
  const batches = batchesOf(size);
  const hashes: string[] = [];
  const encryptBatch = async (batch: number): Promise<Uint8Array[]> => {
    const plain = await read(batch);
    const encryptChunk = async (index: number, at: number): Promise<Uint8Array> => {
      const chunk = await cipher.encrypt(index, plain.subarray(at * CHUNK_BYTES, (at + 1) * CHUNK_BYTES));
      const hash = await sha256(chunk);
      hashes[index] ??= hash;
      if (hashes[index] !== hash) throw fileError("client/file-changed", `in chunk ${index}`);
      return chunk;
    };
    return Promise.all((batches[batch] as number[]).map(encryptChunk));
  };
  // The first batch is held until it is sent, so a small file is encrypted once.
  const held = [await encryptBatch(0)];
  for (let batch = 1; batch < batches.length && !transfer.signal.aborted; batch++) await encryptBatch(batch);
  transfer.signal.throwIfAborted();
  const manifest = await Manifest.of(size, hashes);
  return { key, manifest, readBatch: async (batch) => (batch === 0 && held.pop()) || encryptBatch(batch) };
}
