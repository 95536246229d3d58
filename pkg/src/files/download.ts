/** Reading a file. Each chunk is verified against the reference before any of its bytes is returned. */
import type { Remuda } from "../cbqs/remuda.js";
import { CachedFile } from "./cache.js";
import { ChunkCipher, chunkIndexes, type FileReference, Manifest, toReference } from "./format.js";
import { LocalStore } from "./local.js";
import { QueueStore } from "./queue-store.js";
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
  const [local, queue] = [new LocalStore(remuda), new QueueStore(remuda)];
  const cached = new CachedFile(local, file, options.cache);
  const bytes = await local.read(() => queue.read(file.hash, "manifest"));
  const queued = bytes && (await Manifest.verify(bytes, file));
  const manifest = queued ?? (await loadManifest(transfer, cached, file, reference.queued === true));
  const cipher = await ChunkCipher.of(file.key, file.size);
  const chunkAt = async (index: number): Promise<Uint8Array> => {
    // The upload may end during this read. The cache or the provider then has the chunk.
    const own = queued && (await local.read(() => queue.read(file.hash, index)));
    return own && (await manifest.lists(index, own)) ? own : loadChunk(transfer, cached, manifest, index);
  };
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
      if (ended && (!queued || remuda.hasLostUser)) throw ended;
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
  for (let next = await reader.read(); !next.done; next = await reader.read()) parts.push(new Blob([next.value]));
  return new Blob(parts, { type: passiveType(toReference(reference).type) });
}

/** Keeps parameters such as those of `audio/webm;codecs=opus`. */
export function passiveType(type = ""): string {
  const [start = ""] = type.split(";", 1);
  const essence = start.trim().toLowerCase();
  if (!PASSIVE_TYPES.test(essence)) return "application/octet-stream";
  const parameters = type.slice(start.length);
  return PARAMETERS.test(parameters) ? essence + parameters : essence;
}

async function loadManifest(
  transfer: Transfer,
  cached: CachedFile,
  file: FileReference,
  mayArrive: boolean,
): Promise<Manifest> {
  const bytes = await cached.read("manifest");
  const stored = bytes && (await Manifest.verify(bytes, file));
  const manifest = stored ?? (await transfer.manifest(file, mayArrive));
  await (stored ? cached.touch() : cached.write("manifest", manifest.bytes));
  return manifest;
}

async function loadChunk(
  transfer: Transfer,
  cached: CachedFile,
  manifest: Manifest,
  index: number,
): Promise<Uint8Array> {
  const stored = await cached.read(index);
  if (stored && (await manifest.lists(index, stored))) return stored;
  const chunk = await transfer.chunk(manifest, index);
  await cached.write(index, chunk);
  return chunk;
}
