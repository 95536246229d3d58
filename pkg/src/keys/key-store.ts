/** Where keys are kept by name, apart from what they protect: an IndexedDB of their own, which keeps what no script can read. */
import { Database } from "../common/database.js";
import type { Profile } from "../common/profile.js";
import { WorkerError } from "../common/worker-error.js";

/** A table of structured clones. */
export interface KeyStore {
  /** Whether a `CryptoKey` must be extractable to be stored. */
  needsExtractable?: boolean;
  get(name: string): Promise<unknown>;
  /** Stores it unless there is one. `onAdded` is called before the commit, if there was none. */
  add(name: string, value: unknown, onAdded?: () => void): Promise<void>;
  put(name: string, value: unknown): Promise<void>;
  delete(names: string | IDBKeyRange): Promise<void>;
  /** The names that start with `prefix`, without it. */
  names(prefix: string): Promise<string[]>;
  close(): void;
}

/** A page retains its connections, because its start makes about twenty requests in a row. */
const retained: Record<string, Database> = {};

/**
 * The store of that name. It connects at its first use.
 *
 * @throws {RemudaError} `client/key-store` from each method, when IndexedDB refuses or does not answer.
 */
export async function openKeyStore(databaseName: string, profile: Profile = globalThis): Promise<KeyStore> {
  const isPage = "document" in profile;
  const database = retained[databaseName] ?? new Database(databaseName, "keys", profile);
  if (isPage) retained[databaseName] = database;
  const read = <T>(operation: (store: IDBObjectStore) => IDBRequest<T>): Promise<T> =>
    database.transact("readonly", operation).then(({ result }) => result, refuse);
  const write = (operation: (store: IDBObjectStore) => unknown): Promise<void> =>
    database.transact("readwrite", operation).then(
      () => undefined,
      // Only `add` meets a constraint: another tab was first, and its value stays.
      (thrown: Error) => (thrown?.name === "ConstraintError" ? undefined : refuse(thrown)),
    );
  return {
    needsExtractable: profile.needsExtractableKeys === true,
    get: (name) => read((store) => store.get(name)),
    names: async (prefix) => {
      const names = await read((store) => store.getAllKeys(profile.IDBKeyRange.bound(prefix, `${prefix}\uffff`)));
      return names.map((name) => String(name).slice(prefix.length));
    },
    add: (name, value, onAdded) =>
      write((store) => {
        const request = store.add(value, name);
        request.onsuccess = () => onAdded?.();
        // Firefox would report the refusal to the page as an uncaught error.
        request.onerror = (event) => event.stopPropagation();
      }),
    put: (name, value) => write((store) => store.put(value, name)),
    delete: (names) => write((store) => store.delete(names)),
    close: () => isPage || database.close(),
  };
}

/** Deletes entries of the store of that name. Throws `client/key-store` if IndexedDB refuses or does not answer. */
export async function deleteKeys(databaseName: string, ...names: (string | IDBKeyRange)[]): Promise<void> {
  const store = await openKeyStore(databaseName);
  await Promise.all(names.map(store.delete)).finally(store.close);
}

function refuse(error: Error | null): never {
  throw WorkerError.client("client/key-store", error?.message, error);
}
