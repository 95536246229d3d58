/** Where keys are kept by name, apart from what they protect: an IndexedDB of their own, which keeps what no script can read. */
import { WorkerError } from "../common/worker-error.js";

/** A table of structured clones. */
export interface KeyStore {
  get(name: string): Promise<unknown>;
  /** Stores it unless there is one. */
  add(name: string, value: unknown): Promise<void>;
  put(name: string, value: unknown): Promise<void>;
  delete(names: string | IDBKeyRange): Promise<void>;
  /** The names that start with `prefix`, without it. */
  names(prefix: string): Promise<string[]>;
  close(): void;
}

const STORE = "keys";

/**
 * Opens the store of that name.
 *
 * @throws {RemudaError} `client/key-store` when IndexedDB refuses, from each method too.
 */
export async function openKeyStore(databaseName: string): Promise<KeyStore> {
  const database = await new Promise<IDBDatabase>((resolve, reject) => {
    const request = indexedDB.open(databaseName, 1);
    request.onupgradeneeded = () => request.result.createObjectStore(STORE);
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  }).catch((thrown: DOMException | null) => Promise.reject(refused(thrown)));
  const write = (operation: (store: IDBObjectStore) => IDBRequest) =>
    new Promise<void>((resolve, reject) => {
      const transaction = database.transaction(STORE, "readwrite", { durability: "strict" });
      transaction.oncomplete = () => resolve();
      transaction.onabort = () => reject(refused(transaction.error));
      const request = operation(transaction.objectStore(STORE));
      request.onerror = (event) => {
        // Another tab was first: its key is the one. The transaction is not aborted by it.
        if (request.error?.name === "ConstraintError") event.preventDefault();
      };
    });
  const read = <T>(operation: (store: IDBObjectStore) => IDBRequest<T>) =>
    new Promise<T>((resolve, reject) => {
      const request = operation(database.transaction(STORE).objectStore(STORE));
      request.onsuccess = () => resolve(request.result);
      request.onerror = () => reject(refused(request.error));
    });
  return {
    get: (name) => read((store) => store.get(name)),
    names: async (prefix) => {
      const names = await read((store) => store.getAllKeys(IDBKeyRange.bound(prefix, `${prefix}\uffff`)));
      return names.map((name) => String(name).slice(prefix.length));
    },
    add: (name, value) => write((store) => store.add(value, name)),
    put: (name, value) => write((store) => store.put(value, name)),
    delete: (names) => write((store) => store.delete(names)),
    close: () => database.close(),
  };
}

/** Deletes entries of the store of that name. Throws as {@link openKeyStore}. */
export async function deleteKeys(databaseName: string, ...names: (string | IDBKeyRange)[]): Promise<void> {
  const store = await openKeyStore(databaseName);
  await Promise.all(names.map(store.delete)).finally(store.close);
}

function refused(error: DOMException | null): WorkerError {
  return WorkerError.client("client/key-store", error?.message, error);
}
