/** An IndexedDB database with one main object store. It replaces a dead connection, and limits every wait. */
import { mayCommitEarly, testEngine } from "./early-commit.js";
import type { Profile } from "./profile.js";
import { checkByAdding, checkByReading, type Guard, SessionEnded } from "./tombstone.js";

const TICK_MS = 1_000;
/** The time limit in ticks. It doubles after each timeout, so that a large write on a slow disk ends eventually. */
const MIN_TICKS = 5;
const MAX_TICKS = 80;

/** Why the browser has deleted databases. The next client that opens reports it. */
export const losses: string[] = [];

/** Makes the requests of a transaction. `isFull` says that the disk has just refused them, and that no tombstone is added. */
export type Work<T> = (store: IDBObjectStore, connection: IDBDatabase, isFull: boolean) => T;

export class Database {
  /** Rises when the stored rows may have been deleted from outside. */
  generation = 0;
  #opening: Promise<IDBDatabase> | undefined;
  /** The reads that share the next transaction. A later read can join them until it starts, or a write is queued. */
  #reads: { works: Work<unknown>[]; results: Promise<unknown> } | undefined;
  #wasOpen = false;
  #ticks: number;

  /** A list of stores is for a database whose version is set elsewhere. Each transaction covers those that exist. */
  constructor(
    private readonly name: string,
    private readonly store: string | string[],
    private readonly profile: Profile = globalThis,
    private readonly minTicks: number = MIN_TICKS,
  ) {
    this.#ticks = minTicks;
  }

  /**
   * Runs `work` in one strict transaction, and returns its result after the commit. `work` must make all its requests at once.
   * After a failure it runs once more on a new connection, so it must be safe to repeat.
   * It throws `SessionEnded`, and writes nothing, if the database has a tombstone of `guard`.
   */
  transact<T>(mode: IDBTransactionMode, work: Work<T>, guard?: Guard): Promise<T> {
    if (mode !== "readonly") this.#reads = undefined;
    const first = mode === "readonly" && !guard ? this.#read(work) : this.#attempt(mode, work, guard);
    return first.catch((thrown: unknown) => {
      if (guard && (thrown as Error | null)?.name === "QuotaExceededError")
        return this.#attempt(mode, work, guard, true);
      if (isOfRequest(thrown)) throw thrown;
      return this.#attempt(mode, work, guard);
    });
  }

  /** Closes the connection after its transactions. The next call opens another. */
  close(opening: Promise<IDBDatabase> | undefined = this.#opening): void {
    if (this.#opening === opening) this.#opening = undefined;
    // Whoever waited for a failed open has its error.
    opening?.then(
      (connection) => connection.close(),
      () => undefined,
    );
  }

  /** A transaction costs several times as much as a request, so the reads of one turn share one. */
  async #read<T>(work: Work<T>): Promise<T> {
    if (!this.#reads) {
      const works: Work<unknown>[] = [];
      const close = (): void => {
        if (this.#reads?.works === works) this.#reads = undefined;
      };
      const readAll: Work<unknown[]> = (...args) => {
        close();
        return works.map((one) => one(...args));
      };
      this.#reads = { works, results: this.#attempt("readonly", readAll).finally(close) };
    }
    const index = this.#reads.works.push(work) - 1;
    return ((await this.#reads.results) as T[])[index] as T;
  }

  async #attempt<T>(mode: IDBTransactionMode, work: Work<T>, guard?: Guard, isFull = false): Promise<T> {
    this.#opening ??= this.#open();
    const opening = this.#opening;
    const limit = this.#ticks;
    let timer: ReturnType<typeof setInterval> | undefined;
    let isOver = false;
    try {
      return await new Promise<T>((resolve, reject) => {
        let transaction: IDBTransaction | undefined;
        const fail = (thrown: unknown): void => {
          isOver = true;
          reject(thrown);
          try {
            transaction?.abort();
          } catch {
            // It has ended or is committing, so it is written whole or not at all.
          }
        };
        // Ticks are counted, so that a frozen page or a sleeping device does not use up the limit.
        let ticks = 0;
        timer = setInterval(() => {
          if (++ticks < limit) return;
          this.#ticks = Math.min(2 * limit, MAX_TICKS);
          fail(new Error(`IndexedDB did not answer in ${limit} s. Close any tab of this site that hangs`));
        }, TICK_MS);
        const run = (connection: IDBDatabase): void => {
          if (isOver) return;
          const [main = "", ...others] = [this.store].flat();
          const existing = others.filter((name) => Array.from(connection.objectStoreNames).includes(name));
          const { indexedDB } = this.profile;
          testEngine(indexedDB, connection, main);
          transaction = connection.transaction([main, ...existing], mode, { durability: "strict" });
          // Firefox would report a refused request to the page as an uncaught error.
          transaction.onerror = (event) => event.stopPropagation();
          transaction.onabort = () => reject(transaction?.error ?? new Error("The transaction was aborted"));
          const store = transaction.objectStore(main);
          if (guard) (isFull ? checkByReading : checkByAdding)(store, guard, () => fail(new SessionEnded()));
          const result = work(store, connection, isFull);
          const complete = (): void => {
            const request = ([result].flat() as (IDBRequest | undefined)[]).find((it) => it?.readyState === "pending");
            // Chromium completes a committed transaction before it has read a value of over 64 KiB from its file.
            if (request) {
              request.onsuccess = complete;
              request.onerror = () => reject(request.error);
              return;
            }
            this.#ticks = this.minTicks;
            resolve(result);
          };
          transaction.oncomplete = complete;
          // Otherwise the commit needs another turn of this page. It may be unloading, or showing a dialog while other tabs wait.
          if (mode === "readonly" || (!isFull && mayCommitEarly(indexedDB))) transaction.commit();
        };
        opening.then(run).catch(fail);
      });
    } catch (thrown) {
      if (!isOfRequest(thrown)) this.close(opening);
      throw thrown;
    } finally {
      clearInterval(timer);
    }
  }

  #open(): Promise<IDBDatabase> {
    const opening = new Promise<IDBDatabase>((resolve, reject) => {
      const { indexedDB } = this.profile;
      const request = Array.isArray(this.store) ? indexedDB.open(this.name) : indexedDB.open(this.name, 1);
      request.onupgradeneeded = (event: Event & { dataLoss?: string; dataLossMessage?: string }) => {
        // Chromium deletes the damaged databases of an origin, and says so only here.
        if (event.dataLoss === "total") losses.push(`${event.dataLossMessage}`);
        if (this.#wasOpen) this.generation += 1;
        for (const name of [this.store].flat()) request.result.createObjectStore(name);
      };
      request.onerror = () => reject(request.error);
      request.onsuccess = () => {
        this.#wasOpen = true;
        request.result.onclose = request.result.onversionchange = () => {
          request.result.close();
          this.close(opening);
          this.#wasOpen = false;
          this.generation += 1;
        };
        resolve(request.result);
      };
    });
    return opening;
  }
}

/** Whether a new connection would fail in the same way. */
function isOfRequest(thrown: unknown): boolean {
  return /^((QuotaExceeded|Constraint|DataClone)Error|SessionEnded)$/.test((thrown as Error | null)?.name ?? "");
}
