/** The IndexedDB database of Yjs documents. The page writes it, so an edit is stored without waiting for a worker. */
import { RemudaError } from "../common/error.js";
import { rescued } from "./rescued-edits.js";

/** An owner, a kind of row, a lane and an id. */
export type RowKey = string[];
/** A key and its value. An undefined value deletes the row. */
export type Change = [RowKey, unknown];

export interface Table {
  /** Changes when the stored rows may have been deleted from outside. */
  generation: number;
  keys(prefix: RowKey): Promise<RowKey[]>;
  values<T>(prefix: RowKey): Promise<T[]>;
  /** Atomic and strictly durable. */
  write(changes: Change[]): Promise<void>;
}

/** The owner of edits that were made before their connection said whose they are. */
export const UNCLAIMED = "?";
const STORE = "rows";

let opening: Promise<IDBDatabase> | undefined;
/** The writes of one turn share a transaction. */
let next: { changes: Change[]; written: Promise<void> } | undefined;
const writing = new Set<Promise<void>>();

export const documentTable: Table = {
  generation: 0,
  keys: async (prefix) => (await transact("readonly", (store) => store.getAllKeys(range(prefix)))).result as RowKey[],
  values: async (prefix) => (await transact("readonly", (store) => store.getAll(range(prefix)))).result,
  write(changes) {
    if (!next) {
      const all: Change[] = [];
      const detach = (): void => {
        if (next?.changes === all) next = undefined;
      };
      const start = (): Promise<void> =>
        transact("readwrite", (store) => {
          detach();
          for (const [key, value] of all) value === undefined ? store.delete(key) : store.put(value, key);
        });
      // An unloading page loses its queued transactions, so a burst must not queue many.
      const turn = (): Promise<unknown> => Promise.race([...writing, new Promise((resolve) => setTimeout(resolve))]);
      const written: Promise<void> = (writing.size < 2 ? start() : turn().then(start, start)).finally(() => {
        detach();
        writing.delete(written);
      });
      writing.add(written);
      next = { changes: all, written };
    }
    for (const change of changes) next.changes.push(change);
    return next.written;
  },
};

export function ownerKey(database: string, user: string, stream = ""): string {
  return JSON.stringify([database, user]) + stream;
}

/** Deletes a user's documents, and all unclaimed edits. */
export function deleteDocuments(database: string, user: string): Promise<void> {
  for (const { remove } of [ownerKey(database, user), UNCLAIMED].flatMap(rescued)) remove();
  return transact("readwrite", (store) => {
    store.delete(IDBKeyRange.bound([ownerKey(database, user)], [ownerKey(database, user, "\uffff")]));
    store.delete(range([UNCLAIMED]));
  });
}

function range(prefix: RowKey): IDBKeyRange {
  return IDBKeyRange.bound(prefix, [...prefix, []]);
}

function open(): Promise<IDBDatabase> {
  opening ??= new Promise<IDBDatabase>((resolve, reject) => {
    const request = indexedDB.open("remuda-documents", 1);
    request.onupgradeneeded = () => request.result.createObjectStore(STORE);
    request.onerror = () => reject(request.error);
    request.onsuccess = () => {
      const database = request.result;
      database.onclose = database.onversionchange = () => {
        database.close();
        opening = undefined;
        documentTable.generation += 1;
      };
      resolve(database);
    };
  }).catch((thrown: unknown) => {
    opening = undefined;
    throw thrown;
  });
  return opening;
}

async function transact<T>(mode: IDBTransactionMode, work: (store: IDBObjectStore) => T): Promise<T> {
  try {
    const transaction = (await open()).transaction(STORE, mode, { durability: "strict" });
    return await new Promise<T>((resolve, reject) => {
      transaction.onabort = () => reject(transaction.error);
      try {
        const result = work(transaction.objectStore(STORE));
        transaction.oncomplete = () => resolve(result);
        // Without this the commit needs another turn of the page, which may be unloading.
        if (mode === "readwrite") transaction.commit();
      } catch (thrown) {
        reject(thrown);
        transaction.abort();
      }
    });
  } catch (thrown) {
    if ((thrown as Error | null)?.name !== "QuotaExceededError")
      throw RemudaError.client("client/document-store", String(thrown), thrown);
    const meaning = "The origin's storage is full. Edits stay in memory until there is space.";
    throw new RemudaError({ code: "store/quota", remedy: "surface", meaning }, { cause: thrown });
  }
}
