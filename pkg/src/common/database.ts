/** An IndexedDB database with one object store. It replaces a dead connection, and limits every wait. */
import type { Profile } from "./profile.js";

const TICK_MS = 1_000;
/** The time limit in ticks. It doubles after each timeout, so that a large write on a slow disk ends eventually. */
const MIN_TICKS = 5;
const MAX_TICKS = 80;

/** Why the browser has deleted databases. The next client that opens reports it. */
export const losses: string[] = [];

export class Database {
  /** Rises when the stored rows may have been deleted from outside. */
  generation = 0;
  #opening: Promise<IDBDatabase> | undefined;
  #wasOpen = false;
  #ticks = MIN_TICKS;

  constructor(
    private readonly name: string,
    private readonly store: string,
    private readonly profile: Profile = globalThis,
  ) {}

  /**
   * Runs `work` in one strict transaction, and returns its result after the commit. `work` must make all its requests at once.
   * After a failure it runs once more on a new connection, so it must be safe to repeat.
   */
  transact<T>(mode: IDBTransactionMode, work: (store: IDBObjectStore) => T): Promise<T> {
    return this.#attempt(mode, work).catch((thrown: unknown) => {
      if (isOfRequest(thrown)) throw thrown;
      return this.#attempt(mode, work);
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

  async #attempt<T>(mode: IDBTransactionMode, work: (store: IDBObjectStore) => T): Promise<T> {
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
          transaction = connection.transaction(this.store, mode, { durability: "strict" });
          transaction.onabort = () => reject(transaction?.error ?? new Error("The transaction was aborted"));
          const result = work(transaction.objectStore(this.store));
          const complete = (): void => {
            const request = result as IDBRequest | undefined;
            // Chromium completes a committed transaction before it has read a value of over 64 KiB from its file.
            if (request?.readyState === "pending") {
              request.onsuccess = complete;
              request.onerror = () => reject(request.error);
              return;
            }
            this.#ticks = MIN_TICKS;
            resolve(result);
          };
          transaction.oncomplete = complete;
          // Otherwise the commit needs another turn of this page. It may be unloading, or showing a dialog while other tabs wait.
          transaction.commit();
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
      const request = this.profile.indexedDB.open(this.name, 1);
      request.onupgradeneeded = (event: Event & { dataLoss?: string; dataLossMessage?: string }) => {
        // Chromium deletes the damaged databases of an origin, and says so only here.
        if (event.dataLoss === "total") losses.push(`${event.dataLossMessage}`);
        if (this.#wasOpen) this.generation += 1;
        request.result.createObjectStore(this.store);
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
  return /^(QuotaExceeded|Constraint|DataClone)Error$/.test((thrown as Error | null)?.name ?? "");
}
