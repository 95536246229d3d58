/** Reading a file. Each chunk is verified against the reference before any of its bytes is returned. */
import type { Remuda } from "../cbqs/page/remuda.js";
import { BATCH_CHUNKS } from "./batches.js";
import { openChunks } from "./chunk-source.js";
import { ChunkCipher, chunkIndexes, type FileReference, toReference } from "./format.js";
import { Transfer, type TransferOptions, WINDOW } from "./transfer.js";

/** Media types under which a browser runs no script. */
const PASSIVE_TYPES = /^(image\/(png|jpeg|gif|webp|avif)|(audio|video)\/(mp4|mpeg|ogg|wav|webm)|text\/plain)$/;
/** Parameters without a slash, which therefore cannot name a second type. */
const PARAMETERS = /^;[\w .,;="+-]*$/;

/**
 * Resolves to a stream of a file's bytes, from the queue or the cache where they have them. It reads at most 1.5 MiB ahead.
 * Every byte is verified before it is returned. The file is complete only when the stream ends without an error.
 *
 * The call and the stream throw:
 * - `client/file-not-found`, `client/file-denied` or `client/file-corrupt`.
 *   A file from another device's queue is awaited for `retryMs` first, unless it was deleted.
 * - `client/file-unreachable` after `retryMs`, or `client/file-unsupported`.
 * - `client/invalid-argument` for a malformed reference, the error that ended the client, or the reason of `signal`.
 */
export async function getFile(
  remuda: Remuda,
  reference: FileReference,
  options: TransferOptions = {},
): Promise<ReadableStream<Uint8Array<ArrayBuffer>>> {
  const [transfer, file] = [new Transfer(remuda, options), toReference(reference)];
  const mayArrive = reference.queued === true;
  const { isQueued, chunkAt } = await openChunks(transfer, file, { cache: options.cache, mayArrive });
  const cipher = await ChunkCipher.of(file.key, file.size);
  const load = (index: number): Promise<Uint8Array<ArrayBuffer>> => {
    const loading = chunkAt(index).then((chunk) => cipher.decrypt(index, chunk));
    // The reader gets the failure when it reaches this chunk.
    void Promise.allSettled([loading]);
    return loading;
  };
  const [waiting, ahead] = [chunkIndexes(file.size), [] as Promise<Uint8Array<ArrayBuffer>>[]];
  let loaded = 0;
  options.onProgress?.({ loaded, total: file.size });
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array<ArrayBuffer>>): Promise<void> => {
    try {
      ahead.push(...waiting.splice(0, WINDOW - ahead.length).map(load));
      const bytes = await ahead.shift();
      transfer.signal.throwIfAborted();
      const ended = remuda.ended;
      if (ended && (!isQueued || remuda.hasLostUser)) throw ended;
      if (!bytes?.length) return controller.close();
      loaded += bytes.length;
      options.onProgress?.({ loaded, total: file.size });
      controller.enqueue(bytes);
      if (loaded === file.size) controller.close();
    } catch (thrown) {
      transfer.end(thrown);
      throw thrown;
    }
  };
  return new ReadableStream({ pull, cancel: (reason) => transfer.end(reason) }, { highWaterMark: 0 });
}

/**
 * Reads a whole file into a `Blob`, with the options and errors of {@link getFile}.
 * The blob has the reference's type only for common images, audio, video and plain text, and `application/octet-stream` otherwise.
 * A link from `URL.createObjectURL` therefore cannot run the sender's script in your origin.
 */
export async function getFileBlob(remuda: Remuda, reference: FileReference, options?: TransferOptions): Promise<Blob> {
  const reader = (await getFile(remuda, reference, options)).getReader();
  // A browser can move each part out of the page's memory.
  const parts: Blob[] = [];
  const batch: Uint8Array<ArrayBuffer>[] = [];
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    batch.push(next.value);
    if (batch.length === BATCH_CHUNKS) parts.push(new Blob(batch.splice(0)));
  }
  return new Blob([...parts, ...batch], { type: passiveType(toReference(reference).type) });
}

/** Keeps parameters such as those of `audio/webm;codecs=opus`. */
export function passiveType(type = ""): string {
  const [start = ""] = type.split(";", 1);
  const essence = start.trim().toLowerCase();
  if (!PASSIVE_TYPES.test(essence)) return "application/octet-stream";
  const parameters = type.slice(start.length);
  return PARAMETERS.test(parameters) ? essence + parameters : essence;
}
