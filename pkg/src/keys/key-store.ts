/** Where keys are kept by name, apart from what they protect: an IndexedDB of their own, which keeps what no script can read. */
import { Database, type Work } from "../common/database.js";
import type { Profile } from "../common/profile.js";
import { type Guard, SessionEnded } from "../common/tombstone.js";
import { WorkerError } from "../common/worker-error.js";

/** A table of structured clones. */
export interface KeyStore {
  /** Whether a `CryptoKey` must be extractable to be stored. */
  needsExtractable?: boolean;
  get(name: string): Promise<unknown>;
  /** Stores it unless there is one. `onAdded` is called before the commit, if there was none. */
  add(name: string, value: unknown, onAdded?: () => void): Promise<void>;
  put(name: string, value: unknown): Promise<void>;
  /** Each of these two takes one transaction. */
  getAll(names: string[]): Promise<unknown[]>;
  putAll(entries: [name: string, value: unknown][]): Promise<void>;
  delete(names: string | IDBKeyRange): Promise<void>;
  /** The names that start with `prefix`, without it. */
  names(prefix: string): Promise<string[]>;
  close(): void;
}

/** The session that a store's writes belong to. */
export interface StoreSession {
  /** Undefined until the session is stored. */
  readonly id: string | undefined;
  join(): Promise<string | undefined>;
  /** A write has met the session's tombstone. */
  refused?(): void;
}

/** Runs a write with the guard of a session. It starts in this turn if the session is known, because the page may be unloading. */
export function inSession<T>(session: StoreSession | undefined, write: (guard?: Guard) => Promise<T>): Promise<T> {
  if (!session) return write();
  const written = session.id ? write({ sessions: [session.id] }) : session.join().then((id) => write({ sessions: [id] }));
  return written.catch((thrown: unknown) => {
    if ((thrown as WorkerError | null)?.code === "client/signed-out") session.refused?.();
    throw thrown;
  });
}

/** A page retains its connections, because its start makes about twenty requests in a row. */
const retained: Record<string, Database> = {};

/**
 * The store of that name. It connects at its first use.
 *
 * @throws {RemudaError} `client/key-store` from each method, when IndexedDB refuses or does not answer; `client/signed-out` from a write after `session` has ended.
 */
export async function openKeyStore(databaseName: string, profile: Profile = globalThis, session?: StoreSession): Promise<KeyStore> {
  const [database, close] = connect(databaseName, profile);
  const read = <T>(operation: (store: IDBObjectStore) => IDBRequest<T>): Promise<T> =>
    database.transact("readonly", operation).then(({ result }) => result, refuse);
  const write = (operation: (store: IDBObjectStore) => unknown): Promise<void> =>
    inSession(session, (guard) =>
      database.transact("readwrite", operation, guard).then(
        () => undefined,
        // Only `add` meets a constraint: another tab was first, and its value stays.
        (thrown: Error) => (thrown?.name === "ConstraintError" ? undefined : refuse(thrown)),
      ),
    );
  return {
    needsExtractable: profile.needsExtractableKeys === true,
    get: (name) => read((store) => store.get(name)),
    getAll: async (names) => {
      let requests: IDBRequest[] = [];
      // Requests end in order, so the last one is the one to wait for.
      const work = (store: IDBObjectStore): unknown => (requests = names.map((name) => store.get(name))).at(-1);
      await database.transact("readonly", work).catch(refuse);
      return requests.map(({ result, error }) => (error ? refuse(error) : result));
    },
    names: async (prefix) => {
      const names = await read((store) => store.getAllKeys(profile.IDBKeyRange.bound(prefix, `${prefix}\uffff`)));
      return names.map((name) => String(name).slice(prefix.length));
    },
    add: (name, value, onAdded) =>
      write((store) => {
        const request = store.add(value, name);
        request.onsuccess = () => onAdded?.();
      }),
    put: (name, value) => write((store) => store.put(value, name)),
    putAll: (entries) => write((store) => entries.map(([name, value]) => store.put(value, name))),
    delete: (names) => write((store) => store.delete(names)),
    close,
  };
}

/** Runs one transaction in the store of that name. It throws as the store's methods do. */
export function transactKeys<T>(databaseName: string, profile: Profile, mode: IDBTransactionMode, work: Work<T>, guard?: Guard): Promise<T> {
  const [database, close] = connect(databaseName, profile);
  return database.transact(mode, work, guard).catch(refuse).finally(close);
}

function connect(databaseName: string, profile: Profile): [database: Database, close: () => void] {
  const isPage = "document" in profile;
  const database = (isPage && retained[databaseName]) || new Database(databaseName, "keys", profile);
  if (isPage) retained[databaseName] = database;
  return [database, () => void (isPage || database.close())];
}

function refuse(error: Error | null): never {
  if (error instanceof SessionEnded) throw WorkerError.client("client/signed-out");
  throw WorkerError.client("client/key-store", error?.message, error);
}
