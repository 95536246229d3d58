/** Lets workers check the signatures and lane proofs of a large file ahead of the auditor. */
import { abortable } from "../common/abort.js";
import type { AuditOptions } from "./audit-types.js";
import { EMPTY, invalid } from "./bytes.js";
import type { Request } from "./worker-service.js";

export interface AuditWorker {
  postMessage(request: Request): void;
  terminate(): unknown;
}

export interface Threads {
  cores: number;
  module: WebAssembly.Module;
  spawn(onResults: (results: Uint8Array) => void, onError: (error: unknown) => void): AuditWorker;
}

/** A smaller file is done before workers would have started. */
const SMALL_FILE_BYTES = 1e6;
/** The auditor's own thread keeps up with about this many. */
const DEFAULT_WORKERS = 6;
const MAX_WORKERS = 64;

class Pool {
  readonly #workers: { worker: AuditWorker; waiting: ((results: Uint8Array) => void)[] }[] = [];
  #isClosed = false;

  constructor(threads: Threads, count: number) {
    try {
      while (this.#workers.length < count) {
        const waiting: ((results: Uint8Array) => void)[] = [];
        const worker = threads.spawn((results) => waiting.shift()?.(results), this.#fail);
        this.#workers.push({ worker, waiting });
        worker.postMessage(threads.module);
      }
    } catch (thrown) {
      this.#fail(thrown);
    }
  }

  /** Every worker gets every chunk, because items span chunks. The least busy one computes its results. */
  push(chunk: Uint8Array, needsResults: boolean): Promise<Uint8Array> {
    const [assigned] = needsResults ? this.#workers.sort((a, b) => a.waiting.length - b.waiting.length) : [];
    for (const each of this.#workers) each.worker.postMessage({ chunk, isAssigned: each === assigned });
    return new Promise((resolve) => (assigned ? assigned.waiting.push(resolve) : resolve(EMPTY)));
  }

  close(): void {
    this.#isClosed = true;
    for (const { worker, waiting } of this.#workers.splice(0)) {
      worker.terminate();
      for (const resolve of waiting) resolve(EMPTY);
    }
  }

  /** Without results the auditor does all checks itself, so only time is lost. */
  readonly #fail = (error: unknown): void => {
    if (!this.#isClosed)
      console.warn("Remuda audits on one thread, because a worker failed. Pass `workers: 0` to start none.", error);
    this.close();
  };
}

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
