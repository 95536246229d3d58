/** The tombstone of a session. A database that has it refuses that session's writes, in their own transaction. */

/** A write's condition: the database has none of these tombstones. */
export interface Guard {
  /** The ids of the sessions that the write belongs to. */
  sessions?: (string | undefined)[];
  /** The write adds the tombstones of these ids, so it takes effect once. */
  ends?: string[];
}

/** The failure of a write whose condition does not hold. */
export class SessionEnded extends Error {
  override readonly name = "SessionEnded";
}

/** A text key. It lies outside every range of rows. */
export function tombstone(id: string): string {
  return `ended/${id}`;
}

/**
 * Adding a key fails if it exists, and that aborts the transaction. The check therefore needs no answer,
 * and the page can commit at once where `early-commit.ts` allows that.
 */
export function checkByAdding(store: IDBObjectStore, { sessions = [], ends = [] }: Guard, refuse: () => void): void {
  for (const id of [...sessions, ...ends]) {
    if (id === undefined) continue;
    const request = store.add(true, tombstone(id));
    request.onerror = () => request.error?.name === "ConstraintError" && refuse();
    if (!ends.includes(id)) store.delete(tombstone(id));
  }
}

/** A full disk refuses every addition, but must allow deletions. This check adds nothing. The caller must not commit early. */
export function checkByReading(store: IDBObjectStore, { sessions = [], ends = [] }: Guard, refuse: () => void): void {
  for (const id of [...sessions, ...ends]) {
    if (id === undefined) continue;
    const request = store.get(tombstone(id));
    request.onsuccess = () => request.result !== undefined && refuse();
  }
}

/** Copies a tombstone to localStorage, for the moments in which a page cannot wait for IndexedDB. */
export function publishTombstone(id: string): void {
  withLocalStorage((storage) => storage.setItem(`remuda/${tombstone(id)}`, "1"));
}

export function hasPublishedTombstone(id: string | undefined): boolean {
  return id !== undefined && Boolean(withLocalStorage((storage) => storage.getItem(`remuda/${tombstone(id)}`)));
}

/** Undefined in a worker and in Node, and if localStorage is full or denied. IndexedDB has the same facts, only later. */
export function withLocalStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return globalThis.window && use(localStorage);
  } catch {
    return undefined;
  }
}
