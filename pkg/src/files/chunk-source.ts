/** Finds the verified chunks of one file: in the queue, in the cache, or at the provider. */
import { BATCH_CHUNKS } from "./batches.js";
import { CachedFile } from "./cache.js";
import { hasCode } from "./error.js";
import { CHUNK_BYTES, chunkIndexes, type FileId, Manifest } from "./format.js";
import { LocalStore } from "./local.js";
import { QueueStore } from "./queue-store.js";
import type { Transfer } from "./transfer.js";

export interface ChunkSource {
  /** Whether this device has queued the file. */
  isQueued: boolean;
  /** An encrypted chunk. Call it once for each index. */
  chunkAt(index: number): Promise<Uint8Array>;
}

/** With `mayArrive`, a missing file is awaited. */
export async function openChunks(
  transfer: Transfer,
  file: FileId,
  { cache, mayArrive }: { cache: boolean | undefined; mayArrive: boolean },
): Promise<ChunkSource> {
  const [local, queue] = [new LocalStore(transfer.remuda), new QueueStore(transfer.remuda)];
  const cached = new CachedFile(local, file, cache);
  const verify = async (bytes: Uint8Array | undefined): Promise<Manifest | null> =>
    bytes ? Manifest.verify(bytes, file) : null;
  const queued = await verify(await local.read(() => queue.read(file.hash, "manifest")));
  const stored = queued ?? (await verify(await cached.read("manifest")));
  if (!stored && file.size <= CHUNK_BYTES) {
    const [manifest, chunk] = await transfer.onlyChunk(file, mayArrive);
    await cached.write(manifest, new Map([[0, chunk]]));
    return { isQueued: false, chunkAt: async () => chunk };
  }
  if (stored && !queued) await cached.touch();
  const manifest = stored ?? (await transfer.manifest(file, mayArrive));

  const verified = async (index: number, chunk: Uint8Array | undefined): Promise<Uint8Array | undefined> =>
    chunk && (await manifest.lists(index, chunk)) ? chunk : undefined;
  const readLocal = async (index: number): Promise<Uint8Array | undefined> => {
    // The upload may end during this read. The cache or the provider then has the chunk.
    const own = queued && (await verified(index, await local.read(() => queue.read(file.hash, index))));
    return own ?? verified(index, await cached.read(index));
  };
  let fetched = new Map<number, Uint8Array>();
  let left = chunkIndexes(file.size).length;
  const store = async (): Promise<void> => {
    const batch = fetched;
    fetched = new Map();
    if (batch.size > 0) await cached.write(manifest, batch);
  };
  // The next attempt continues with the chunks that this one has verified.
  const onEnd = (): void => {
    const { reason } = transfer.signal;
    if (!hasCode(reason, "client/file-not-found") && !hasCode(reason, "client/file-denied")) void store();
  };
  transfer.signal.addEventListener("abort", onEnd);
  const chunkAt = async (index: number): Promise<Uint8Array> => {
    const own = stored ? await readLocal(index) : undefined;
    const chunk = own ?? (await transfer.chunk(manifest, index));
    if (!own) fetched.set(index, chunk);
    left -= 1;
    if (left === 0) transfer.signal.removeEventListener("abort", onEnd);
    if (left === 0 || fetched.size >= BATCH_CHUNKS) await store();
    return chunk;
  };
  return { isQueued: queued !== null, chunkAt };
}
