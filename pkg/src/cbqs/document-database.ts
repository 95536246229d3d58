/** The IndexedDB database of Yjs documents. The page writes it, so an edit is stored without waiting for a worker. */
import { Database } from "../common/database.js";
import { RemudaError } from "../common/error.js";
import type { Profile } from "../common/profile.js";
import { rescued } from "./rescued-edits.js";

/** An owner, a kind of row, a lane and an id. */
export type RowKey = string[];
/** A key and its value. An undefined value deletes the row. */
export type Change = [RowKey, unknown];

export interface Table {
  /** Changes when the stored rows may have been deleted from outside. */
  readonly generation: number;
  keys(prefix: RowKey): Promise<RowKey[]>;
  values<T>(prefix: RowKey): Promise<T[]>;
  /** Atomic and strictly durable. */
  write(changes: Change[]): Promise<void>;
}

/** The owner of edits that were made before their connection said whose they are. */
export const UNCLAIMED = "?";

const NAME = "remuda-documents";
const documents = new Database(NAME, "rows");
const tables = new WeakMap<Profile, Table>();

/** The documents of a browser. */
export const documentTable: Table = /* @__PURE__ */ newTable(documents, globalThis);

export function documentTableOf(profile: Profile): Table {
  if (profile === globalThis) return documentTable;
  const table = tables.get(profile) ?? newTable(new Database(NAME, "rows", profile), profile);
  tables.set(profile, table);
  return table;
}

function newTable(database: Database, profile: Profile): Table {
  /** The writes of one turn share a transaction. */
  let next: { changes: Change[]; written: Promise<void> } | undefined;
  const writing = new Set<Promise<void>>();
  const range = (prefix: RowKey): IDBKeyRange => profile.IDBKeyRange.bound(prefix, [...prefix, []]);
  return {
    get generation(): number {
      return database.generation;
    },
    keys: async (prefix) =>
      (await transact(database, "readonly", (store) => store.getAllKeys(range(prefix)))).result as RowKey[],
    values: async (prefix) => (await transact(database, "readonly", (store) => store.getAll(range(prefix)))).result,
    write(changes) {
      if (!next) {
        const all: Change[] = [];
        const detach = (): void => {
          if (next?.changes === all) next = undefined;
        };
        const start = (): Promise<void> =>
          transact(database, "readwrite", (store) => {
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
}

export function ownerKey(database: string, user: string, stream = ""): string {
  return JSON.stringify([database, user]) + stream;
}

/** Deletes a user's documents, and all unclaimed edits. */
export function deleteDocuments(database: string, user: string): Promise<void> {
  for (const { remove } of [ownerKey(database, user), UNCLAIMED].flatMap(rescued)) remove();
  return transact(documents, "readwrite", (store) => {
    store.delete(IDBKeyRange.bound([ownerKey(database, user)], [ownerKey(database, user, "\uffff")]));
    store.delete(IDBKeyRange.bound([UNCLAIMED], [UNCLAIMED, []]));
  });
}

async function transact<T>(
  database: Database,
  mode: IDBTransactionMode,
  work: (store: IDBObjectStore) => T,
): Promise<T> {
  try {
    return await database.transact(mode, work);
  } catch (thrown) {
    if ((thrown as Error | null)?.name !== "QuotaExceededError")
      throw RemudaError.client("client/document-store", String(thrown), thrown);
    const meaning = "The origin's storage is full. Edits stay in memory until there is space.";
    throw new RemudaError({ code: "store/quota", remedy: "surface", meaning }, { cause: thrown });
  }
}
