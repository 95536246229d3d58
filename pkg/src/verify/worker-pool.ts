/** Lets workers check the signatures and lane proofs of a large file ahead of the auditor. */
import { abortable } from "../common/abort.js";
import type { AuditOptions } from "./audit-types.js";
import { EMPTY, invalid } from "./bytes.js";
import { Pool } from "./pool.js";
import type { Request } from "./worker-service.js";

export interface AuditWorker {
  postMessage(request: Request): void;
  terminate(): unknown;
}

export interface Threads {
  cores: number;
  module: WebAssembly.Module;
  /** Makes the auditor's own thread ready for this many more bytes. */
  prepare(bytes: number): Promise<void>;
  spawn(onResults: (results: Uint8Array) => void, onError: (error: unknown) => void): AuditWorker;
}

/** A smaller file is done before workers would have started. */
const SMALL_FILE_BYTES = 1e6;
/** The auditor's own thread keeps up with about this many. */
const DEFAULT_WORKERS = 6;
const MAX_WORKERS = 64;

/** Yields each chunk of one file with the results that workers computed for it. */
export async function* precompute(
  chunks: AsyncIterable<Uint8Array>,
  threads: Threads,
  options: AuditOptions,
): AsyncGenerator<[chunk: Uint8Array, results: Uint8Array]> {
  const { workers = Math.min(threads.cores, DEFAULT_WORKERS) } = options;
  if (!Number.isInteger(workers) || workers < 0 || workers > MAX_WORKERS)
    throw invalid(`workers must be a whole number from 0 to ${MAX_WORKERS}, not ${workers}`);
  const start: Uint8Array[] = [];
  const queue: Promise<[Uint8Array, Uint8Array]>[] = [];
  let pool: Pool | undefined;
  let bytes = 0;
  try {
    for await (const view of chunks) {
      // A view would be posted with its whole buffer, and its source may reuse that.
      const chunk = new Uint8Array(view);
      bytes += chunk.length;
      await threads.prepare(chunk.length);
      if (bytes <= SMALL_FILE_BYTES) {
        start.push(chunk);
        yield [chunk, EMPTY];
        continue;
      }
      pool ??= new Pool(threads, workers);
      for (const judged of start.splice(0)) void pool.push(judged, false);
      queue.push(pool.push(chunk, true).then((results) => [chunk, results]));
      for (const next of queue.splice(0, queue.length - 3 * workers)) yield abortable(options, () => next);
    }
    for (const next of queue) yield abortable(options, () => next);
  } finally {
    pool?.close();
  }
}
