/** The rows of Yjs documents. The page writes them, so an edit is stored without waiting for a worker. */
import type { Database } from "../common/database.js";
import { RemudaError } from "../common/error.js";
import type { Profile } from "../common/profile.js";
import { documentDatabase } from "../keys/document-rows.js";
import { inSession, type StoreSession } from "../keys/key-store.js";
import { transact } from "./database.js";

/** An owner, a kind of row, a lane and an id. */
export type RowKey = string[];
/** A key and its value. An undefined value deletes the row. */
export type Change = [RowKey, unknown];

export interface Table {
  /** The same for all tables of one browser or folder. Undefined in memory. */
  readonly database?: Database;
  /** Changes when the stored rows may have been deleted from outside. */
  readonly generation: number;
  keys(prefix: RowKey, count?: number): Promise<RowKey[]>;
  /** The values under each prefix in turn, read in one transaction. */
  values<T>(...prefixes: RowKey[]): Promise<T[]>;
  /** Atomic and strictly durable. */
  write(changes: Change[]): Promise<void>;
}

const tables = new WeakMap<StoreSession, Table>();

/** The documents of a browser, for reading and for rows that belong to no session. */
export const documentTable: Table = /* @__PURE__ */ newTable(globalThis);

/** The table refuses its writes with `client/signed-out` once `session` has ended. */
export function documentTableOf(profile: Profile, session?: StoreSession): Table {
  if (!session) return newTable(profile);
  const table = tables.get(session) ?? newTable(profile, session);
  tables.set(session, table);
  return table;
}

/** Whether a table is in this browser's own database. */
export function isInBrowser({ database }: Table): boolean {
  return database === documentTable.database;
}

function newTable(profile: Profile, session?: StoreSession): Table {
  const database = documentDatabase(profile);
  /** The writes of one turn share a transaction. */
  let next: { changes: Change[]; written: Promise<void> } | undefined;
  const writing = new Set<Promise<void>>();
  const range = (prefix: RowKey): IDBKeyRange => profile.IDBKeyRange.bound(prefix, [...prefix, []]);
  return {
    database,
    get generation(): number {
      return database.generation;
    },
    keys: async (prefix, count) =>
      (await transact(database, "readonly", (store) => store.getAllKeys(range(prefix), count))).result as RowKey[],
    async values<T>(...prefixes: RowKey[]): Promise<T[]> {
      let requests: IDBRequest<T[]>[] = [];
      await transact(database, "readonly", (store) => {
        requests = prefixes.map((prefix) => store.getAll(range(prefix)));
        // Requests end in order, so the last one is the one to wait for.
        return requests.at(-1);
      });
      const failed = requests.find(({ error }) => error);
      if (failed) throw RemudaError.client("client/document-store", String(failed.error), failed.error);
      return requests.flatMap(({ result }) => result);
    },
    write(changes) {
      if (!next) {
        const all: Change[] = [];
        const detach = (): void => {
          if (next?.changes === all) next = undefined;
        };
        const work = (store: IDBObjectStore): void => {
          detach();
          for (const [key, value] of all) value === undefined ? store.delete(key) : store.put(value, key);
        };
        const start = (): Promise<void> => inSession(session, (guard) => transact(database, "readwrite", work, guard));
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
}
