/** The IndexedDB database of Yjs documents, and whose rows it holds. */
import type { Database } from "../common/database.js";
import { RemudaError } from "../common/error.js";
import { type Guard, SessionEnded } from "../common/tombstone.js";
import type { UserStore } from "../keys/user-store.js";

export const page: {
  /** Once a page has asked for `storage: "memory"`, an unclaimed edit may be that client's, and must not reach the disk. */
  usesMemory: boolean;
  /** The documents that have edits, but no client yet. */
  earlyEditors: Set<object>;
} = { usesMemory: false, earlyEditors: new Set() };

/** Whether the edits for a client, or for the promise of one, may be stored in this browser. */
export function mayUseDisk(client: object & { session?: { store: UserStore } }): boolean {
  const isDurable = client.session?.store.isDurable ?? !page.usesMemory;
  return isDurable && Boolean(globalThis.indexedDB && globalThis.navigator?.locks);
}

/** Whether two owners differ at most in their stream. */
export function isSameUser(one: string, other: string): boolean {
  return one.startsWith(other.slice(0, other.lastIndexOf("]") + 1));
}

export async function transact<T>(
  database: Database,
  mode: IDBTransactionMode,
  work: (store: IDBObjectStore) => T,
  guard?: Guard,
): Promise<T> {
  try {
    return await database.transact(mode, work, guard);
  } catch (thrown) {
    if (thrown instanceof SessionEnded) throw RemudaError.client("client/signed-out");
    if ((thrown as Error | null)?.name !== "QuotaExceededError")
      throw RemudaError.client("client/document-store", String(thrown), thrown);
    const meaning = "The origin's storage is full. Edits stay in memory until there is space.";
    throw new RemudaError({ code: "store/quota", remedy: "surface", meaning }, { cause: thrown });
  }
}
