/** The IndexedDB database of Yjs documents, and whose rows it holds. */
import { Database } from "../common/database.js";
import { RemudaError } from "../common/error.js";
import type { UserStore } from "../keys/user-store.js";
import { removeRescued, rescuedIds } from "./rescued-edits.js";

/** The owner of edits that were made before their connection said whose they are. */
export const UNCLAIMED = "?";
export const DOCUMENTS = "remuda-documents";

export const documents = new Database(DOCUMENTS, "rows");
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

/** Whether a stored edit is the user's own, and not one that it builds on. */
export function isOwnEdit({ isPainted, isCarried }: { isPainted?: boolean; isCarried?: boolean }): boolean {
  return !isPainted && !isCarried;
}

/** Deletes a user's documents and files. */
export function deleteDocuments({ id }: UserStore): Promise<void> {
  for (const each of rescuedIds(id)) removeRescued(each);
  return transact(documents, "readwrite", (store) => void store.delete(IDBKeyRange.bound([id], [`${id}\uffff`])));
}

/**
 * The unclaimed edits of these typists and those of an unknown one, in localStorage and among the rows with `keys`.
 * `yjs/safety-net.ts` names them by a JSON list of the page's path, the room and the typist.
 */
export function earlyEdits(keys: string[][], typists: Typists): { names: string[]; remove(): Promise<void> } {
  const nameIn = (text = ""): string => text.slice(text.indexOf("["), text.lastIndexOf("]") + 1);
  const isOwn = (text: string | undefined): boolean => {
    const [, , typist] = JSON.parse(nameIn(text) || "[]");
    return typists.includes(typist);
  };
  const rows = keys.filter(([owner, , name]) => owner === UNCLAIMED && isOwn(name));
  const unloaded = rescuedIds(UNCLAIMED).filter(isOwn);
  return {
    names: [...rows.map(([, , name]) => name), ...unloaded].map(nameIn),
    async remove() {
      for (const id of unloaded) removeRescued(id);
      if (rows.length > 0)
        await transact(documents, "readwrite", (store) => rows.map((key) => store.delete(key)).at(-1));
    },
  };
}

export async function transact<T>(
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

/** Undefined stands for the pages with a cookie. */
export type Typists = (string | undefined)[];
