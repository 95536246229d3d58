/** The workers of one large file. */
import { EMPTY } from "./bytes.js";
import type { AuditWorker, Threads } from "./worker-pool.js";

export class Pool {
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
