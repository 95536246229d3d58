/** Uploading a file. The data is read twice: once for the manifest, and once for the chunks that the provider lacks. */

import { keccak256 } from "../access/keccak.js";
import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import { invalid, isName, toBytes, toHex } from "../common/arguments.js";
import { describe } from "../common/common-error.js";
import { RemudaError } from "../common/error.js";
import { isInterruption } from "../common/failure.js";
import { bytesToHex } from "../common/hex.js";
import { CachedFile, uncache } from "./cache.js";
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
import { LocalStore } from "./local.js";
import { deleteFile } from "./manage.js";
import { Transfer, type TransferOptions } from "./transfer.js";
import { UploadRecord } from "./unfinished.js";

const MAX_LABEL_LENGTH = 1_024;

/** Options of `putFile`. */
export interface PutFileOptions extends TransferOptions {
  /** The name or id of the lane whose readers may read the file. A named lane is created if it is missing. */
  lane: string;
  /** A name for the reference, of at most 1,024 characters. Defaults to that of a `File`. The provider does not get it. */
  name?: string;
  /** A media type for the reference. Defaults to that of a `Blob`. The provider does not get it. */
  type?: string;
}

interface Source {
  size: number;
  read(index: number): Promise<Uint8Array<ArrayBuffer>>;
}

/** A file that is ready to be sent. */
interface Prepared {
  key: string;
  manifest: Manifest;
  /** An encrypted chunk. Throws if the data has changed, because its nonce must not be used for other bytes. */
  chunkAt(index: number): Promise<Uint8Array>;
}

/**
 * Encrypts and uploads a file, and resolves to its reference once the provider has stored all of it durably.
 * A string is stored as UTF-8. In Node, `fs.openAsBlob(path)` uploads a file from the disk in flat memory.
 *
 * After a failure or a reload, a call with the same data and lane sends only the missing chunks.
 * Aborting `signal` deletes the upload instead.
 *
 * Throws:
 * - `client/file-too-large`, `client/file-quota` or `client/file-denied`, before any chunk is sent.
 * - `client/file-unreachable` after `retryMs`, `client/file-unsupported` or `client/file-changed`.
 * - `provider/verb-denied` if a named lane is missing and the grant lacks `LANE_ADMIN`.
 * - `client/invalid-argument`, the error that ended the client, or the reason of `signal`.
 */
export async function putFile(
  remuda: Remuda,
  data: Blob | ArrayBuffer | ArrayBufferView | string,
  options: PutFileOptions,
): Promise<FileReference> {
  const transfer = new Transfer(remuda, options);
  const [source, labels] = [toSource(data), toLabels(data, options)];
  const local = new LocalStore(remuda);
  const record = new UploadRecord(local, transfer.signal);
  let file: Prepared | undefined;
  try {
    const lane = toHex(await remuda.lane(options.lane, transfer));
    file = await prepare(transfer, source, lane, record);
    const { key, manifest, chunkAt } = file;
    const cached = new CachedFile(local, manifest, options.cache);
    let entered: Promise<void> | undefined;
    const sendAndCache = async (index: number): Promise<Uint8Array> => {
      const chunk = await chunkAt(index);
      // An upload that is refused evicts nothing.
      entered ??= cached.write("manifest", manifest.bytes);
      await entered;
      await cached.write(index, chunk);
      return chunk;
    };
    const destination = { lane, ...(isName(options.lane) && { createLane: () => createLane(transfer, options.lane) }) };
    const onStored = (loaded: number): void => options.onProgress?.({ loaded, total: source.size });
    await transfer.upload(manifest, destination, sendAndCache, onStored);
    await record.delete();
    transfer.signal.throwIfAborted();
    return { version: 1, hash: manifest.hash, key, size: source.size, ...labels };
  } catch (thrown) {
    if (file && options.signal?.aborted) await discard(local, record, file.manifest);
    throw thrown;
  } finally {
    transfer.end();
  }
}

function toSource(data: unknown): Source {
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

function toLabels(data: unknown, options: PutFileOptions): Pick<FileReference, "name" | "type"> {
  const own: Partial<File> = data instanceof Blob ? data : {};
  const labels: Pick<FileReference, "name" | "type"> = {};
  for (const label of ["name", "type"] as const) {
    const value = options[label] ?? own[label] ?? "";
    if (typeof value !== "string" || value.length > MAX_LABEL_LENGTH)
      throw invalid(label, `a string of at most ${MAX_LABEL_LENGTH} characters`, value);
    if (value) labels[label] = value;
  }
  return labels;
}

/** An earlier upload's key is used only if it gives that upload's hash, which proves that the data is the same. */
async function prepare(transfer: Transfer, source: Source, lane: string, record: UploadRecord): Promise<Prepared> {
  const fingerprint = `${lane}:${source.size}:${await sha256(await source.read(0))}`;
  const earlier = await record.find(fingerprint);
  const resumed = earlier && (await encrypt(transfer, source, earlier.key));
  if (resumed && resumed.manifest.hash === earlier.hash) return resumed;
  const file = await encrypt(transfer, source, bytesToHex(crypto.getRandomValues(new Uint8Array(32))));
  await record.save({ fingerprint, key: file.key, hash: file.manifest.hash });
  return file;
}

async function encrypt(transfer: Transfer, { size, read }: Source, key: string): Promise<Prepared> {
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

/** Creates a named lane as its first append would. The request is idempotent, so it is repeated while the session opens. */
async function createLane({ remuda, signal }: Transfer, name: string): Promise<void> {
  const digest = bytesToHex(keccak256(new TextEncoder().encode(`remuda/name/v1${name.normalize()}`)));
  const port: Port<"createLane"> = remuda.port;
  for (let delayMs = 50; ; delayMs *= 2) {
    try {
      // `Remuda.createLane` would derive another nonce after a recovery.
      await port.call("createLane", [{ laneNonce: digest, metadataHash: digest }], signal);
      return;
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      if (!isInterruption(error)) throw thrown;
      if (delayMs > 5_000) throw fileError("client/file-unreachable", error.message, thrown);
      await remuda.wait(delayMs, { signal });
    }
  }
}

/** The caller does not wait for the provider. An upload that it cannot delete now expires. */
async function discard(local: LocalStore, record: UploadRecord, { hash }: Manifest): Promise<void> {
  const { remuda } = local;
  await record.delete();
  await uncache(local, hash);
  deleteFile(remuda, { hash }).catch((thrown: unknown) => remuda.ended || remuda.report(thrown));
}
