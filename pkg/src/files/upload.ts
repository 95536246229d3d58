/** Uploading a file. */

import type { Port } from "../cbqs/page/port.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { isName, toHex } from "../common/arguments.js";
import { Backoff } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { isInterruption } from "../common/failure.js";
import { bytesToHex } from "../common/hex.js";
import { keccak256 } from "../common/keccak.js";
import { BATCH_CHUNKS, byChunk } from "./batches.js";
import { CachedFile, uncache } from "./cache.js";
import { fileError, hasCode } from "./error.js";
import { type FileReference, type Manifest, sha256 } from "./format.js";
import { LocalStore } from "./local.js";
import { deleteUpload } from "./manage.js";
import { encrypt, type Prepared, type Source, toLabels, toSource } from "./prepare.js";
import { Transfer, type TransferOptions } from "./transfer.js";
import { UploadRecord } from "./unfinished.js";

/** Options of `putFile`. */
export interface PutFileOptions extends TransferOptions {
  /** The name or id of the lane whose readers may read the file. A named lane is created if it is missing. */
  lane: string;
  /** A name for the reference, of at most 1,024 characters. Defaults to that of a `File`. The provider does not get it. */
  name?: string;
  /** A media type for the reference. Defaults to that of a `Blob`. The provider does not get it. */
  type?: string;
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
    const fingerprint = `${lane}:${source.size}:${await sha256(await source.peek())}`;
    file = await resume(transfer, source, fingerprint, record);
    if (!file || !(await send(transfer, local, file, lane, options).then(() => true, unlessErased))) {
      const fresh = await encrypt(transfer, source);
      file = fresh;
      const upload = { fingerprint, key: fresh.key, hash: fresh.manifest.hash };
      await record.during(upload, source.size, () => send(transfer, local, fresh, lane, options));
    }
    await record.delete();
    transfer.signal.throwIfAborted();
    return { version: 1, hash: file.manifest.hash, key: file.key, size: source.size, ...labels };
  } catch (thrown) {
    if (file && options.signal?.aborted) await discard(local, record, file.manifest);
    throw thrown;
  } finally {
    transfer.end();
  }
}

/** Sends the chunks that the provider lacks, and caches them. `lane` is the id of `options.lane`. */
export async function send(
  transfer: Transfer,
  local: LocalStore,
  { manifest, readBatch }: Prepared,
  lane: string,
  options: PutFileOptions,
): Promise<void> {
  const cached = new CachedFile(local, manifest, options.cache);
  // It runs only once the provider has accepted the upload, so a refused one evicts nothing.
  const readAndCache = async (batch: number): Promise<Uint8Array[]> => {
    const chunks = await readBatch(batch);
    await cached.write(manifest, new Map(chunks.map((chunk, at) => [batch * BATCH_CHUNKS + at, chunk])));
    return chunks;
  };
  const destination = {
    lane,
    ...(isName(options.lane) && {
      createLane: (signal: AbortSignal) => createLane(transfer.remuda, options.lane, signal),
    }),
  };
  const onStored = (loaded: number): void => options.onProgress?.({ loaded, total: manifest.size });
  await transfer.upload(manifest, destination, byChunk(readAndCache), onStored);
}

/** An earlier upload's key is used only if it gives that upload's hash, which proves that the data is the same. */
async function resume(
  transfer: Transfer,
  source: Source,
  fingerprint: string,
  record: UploadRecord,
): Promise<Prepared | undefined> {
  const earlier = await record.find(fingerprint);
  const resumed = earlier && (await encrypt(transfer, source, earlier.key));
  return resumed && resumed.manifest.hash === earlier.hash ? resumed : undefined;
}

/** The provider refuses an erased hash for good. The same data has another hash under a new key. */
function unlessErased(thrown: unknown): false {
  if (hasCode(thrown, "client/file-not-found")) return false;
  throw thrown;
}

/** Creates a named lane as its first append would. The request is idempotent, so it is repeated while the session opens. */
async function createLane(remuda: Remuda, name: string, signal: AbortSignal): Promise<void> {
  const digest = bytesToHex(keccak256(new TextEncoder().encode(`remuda/name/v1${name.normalize()}`)));
  const port: Port<"createLane"> = remuda.port;
  const backoff = new Backoff({ firstMs: 50, totalMs: 6_400 }, remuda);
  for (;;) {
    try {
      // `Remuda.createLane` would derive another nonce after a recovery.
      await port.call("createLane", [{ laneNonce: digest, metadataHash: digest }], signal);
      return;
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      if (!isInterruption(error)) throw thrown;
      if (backoff.isSpent) throw fileError("client/file-unreachable", error.message, thrown);
      await backoff.wait({ signal });
    }
  }
}

/** The caller does not wait for the provider. An upload that it cannot delete now expires. */
async function discard(local: LocalStore, record: UploadRecord, { hash }: Manifest): Promise<void> {
  const { remuda } = local;
  await record.delete();
  await uncache(local, hash);
  deleteUpload(new Transfer(remuda, {}), hash).catch((thrown: unknown) => remuda.ended || remuda.report(thrown));
}
