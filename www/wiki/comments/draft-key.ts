/** The key of the unsent comments. It derives from a key in IndexedDB that no script can read. */
import * as idb from "lib0/indexeddb";

const STORE = "keys";
const ROW = "drafts";

/** Null in a browser that cannot store a key. */
export async function openDraftKey(database: string): Promise<Uint8Array | null> {
  try {
    const key = await storedKey(database);
    return new Uint8Array(await crypto.subtle.sign("HMAC", key, new TextEncoder().encode("wiki/drafts/v1")));
  } catch (error) {
    console.warn("The key for unsent comments could not be stored.", error);
    return null;
  }
}

export async function deleteDraftKey(database: string): Promise<void> {
  await idb.deleteDB(database);
}

async function storedKey(name: string): Promise<CryptoKey> {
  const fresh = await crypto.subtle.generateKey({ name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
  const database = await idb.openDB(name, (created) => created.createObjectStore(STORE));
  const read = (store: IDBObjectStore): Promise<CryptoKey | undefined> => idb.rtop(store.get(ROW));
  try {
    const known = await read(database.transaction(STORE).objectStore(STORE));
    if (known) return known;
    // Of two tabs that start together, the first one's key stays.
    const store = database.transaction(STORE, "readwrite", { durability: "strict" }).objectStore(STORE);
    if (!(await read(store))) store.put(fresh, ROW);
    const stored = await read(database.transaction(STORE).objectStore(STORE));
    if (!stored) throw new Error("The browser has not kept it.");
    return stored;
  } finally {
    database.close();
  }
}
