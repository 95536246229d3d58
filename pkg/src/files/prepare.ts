/** Turns an application's data into an encrypted file. The data is read twice: for the manifest, and for each chunk. */
import { invalid, toBytes } from "../common/arguments.js";
import { describe } from "../common/common-error.js";
import { bytesToHex } from "../common/hex.js";
import { fileError } from "./error.js";
import {
  CHUNK_BYTES,
  ChunkCipher,
  chunkIndexes,
  type FileReference,
  MAX_FILE_BYTES,
  Manifest,
  sha256,
} from "./format.js";
import type { Transfer } from "./transfer.js";

const MAX_LABEL_LENGTH = 1_024;

type Labels = Pick<FileReference, "name" | "type">;

export interface Source {
  size: number;
  read(index: number): Promise<Uint8Array<ArrayBuffer>>;
}

/** A file that is ready to be sent. */
export interface Prepared {
  key: string;
  manifest: Manifest;
  /** An encrypted chunk. Throws if the data has changed, because its nonce must not be used for other bytes. */
  chunkAt(index: number): Promise<Uint8Array>;
}

export function toSource(data: unknown): Source {
  const expected = "a Blob, bytes or a string; in Node, pass `await fs.openAsBlob(path)` for a file";
  const given = typeof data === "string" ? new TextEncoder().encode(data) : data;
  const content = given instanceof Blob ? given : toBytes(given, "data", expected);
  const size = content instanceof Blob ? content.size : content.length;
  if (size > MAX_FILE_BYTES) throw fileError("client/file-too-large", `it has ${size} bytes`);
  const read = async (index: number): Promise<Uint8Array<ArrayBuffer>> => {
    const [start, end] = [index * CHUNK_BYTES, Math.min((index + 1) * CHUNK_BYTES, size)];
    try {
      const part =
        content instanceof Blob ? await content.slice(start, end).arrayBuffer() : content.subarray(start, end);
      if (part.byteLength !== end - start) throw new RangeError("it has become shorter");
      return new Uint8Array(part);
    } catch (thrown) {
      throw fileError("client/file-changed", describe(thrown), thrown);
    }
  };
  return { size, read };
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
  const [cipher, hashes] = [await ChunkCipher.of(key, size), [] as string[]];
  await transfer.each(chunkIndexes(size), async (index) => {
    hashes[index] = await sha256(await cipher.encrypt(index, await read(index)));
  });
  const manifest = await Manifest.of(size, hashes);
  const chunkAt = async (index: number): Promise<Uint8Array> => {
    const chunk = await cipher.encrypt(index, await read(index));
    if (!(await manifest.lists(index, chunk))) throw fileError("client/file-changed", `in chunk ${index}`);
    return chunk;
  };
  return { key, manifest, chunkAt };
}
