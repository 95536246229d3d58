/** Chunks are read and stored in batches. A read of a `Blob` and a transaction each cost more than encrypting a chunk. */
import { chunkIndexes } from "./format.js";

/** The chunks of every batch but the last: 4 MiB. */
export const BATCH_CHUNKS = 8;

/** Gives the encrypted chunks of a batch, in order. */
export type ReadBatch = (batch: number) => Promise<Uint8Array[]>;

/** The indexes of the chunks in each batch of a file. */
export function batchesOf(size: number): number[][] {
  const indexes = chunkIndexes(size);
  const starts = indexes.filter((index) => index % BATCH_CHUNKS === 0);
  return starts.map((start) => indexes.slice(start, start + BATCH_CHUNKS));
}

/** Gives single chunks. It holds the latest batch, so ascending indexes read each batch once. */
export function byChunk(read: ReadBatch): (index: number) => Promise<Uint8Array> {
  let held: { batch: number; chunks: Promise<Uint8Array[]> } | undefined;
  return async (index) => {
    const batch = Math.floor(index / BATCH_CHUNKS);
    if (held?.batch !== batch) held = { batch, chunks: read(batch) };
    return (await held.chunks)[index % BATCH_CHUNKS] as Uint8Array;
  };
}
