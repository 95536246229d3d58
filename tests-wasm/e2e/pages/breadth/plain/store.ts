/** The storage of the plain clients. */

export type Bytes = Uint8Array<ArrayBuffer>;
/** Null deletes the row. */
export type Change = [key: string, value: Bytes | null];

export interface Store {
  /** Resolves when the changes are on the disk. */
  commit(changes: Change[]): Promise<void>;
  /** The values whose keys have this prefix, in the order of the keys. */
  read(prefix: string): Promise<Bytes[]>;
}

/** A key that sorts by its number. */
export const keyOf = (prefix: string, number: number): string => `${prefix}/${String(number).padStart(9, "0")}`;

function result<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

export async function openIndexedDb(): Promise<Store> {
  const opening = indexedDB.open("plain");
  opening.onupgradeneeded = () => opening.result.createObjectStore("rows");
  const database = await result(opening);
  return {
    commit(changes) {
      const transaction = database.transaction("rows", "readwrite", { durability: "strict" });
      const rows = transaction.objectStore("rows");
      for (const [key, value] of changes) {
        if (value) rows.put(value, key);
        else rows.delete(key);
      }
      return new Promise((resolve, reject) => {
        transaction.oncomplete = () => resolve();
        transaction.onabort = () => reject(transaction.error);
      });
    },
    read(prefix) {
      const rows = database.transaction("rows").objectStore("rows");
      return result(rows.getAll(IDBKeyRange.bound(prefix, `${prefix}~`)));
    },
  };
}

/** Joins the changes that arrive during one commit into the next. */
export function groupCommits(store: Store): Store["commit"] {
  let waiting: Change[] = [];
  let latest = Promise.resolve();
  return (changes) => {
    if (waiting.length === 0) {
      latest = latest.then(() => {
        const group = waiting;
        waiting = [];
        return store.commit(group);
      });
    }
    waiting.push(...changes);
    return latest;
  };
}
