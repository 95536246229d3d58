/**
 * A new tab cannot read the chosen files again, so it says how far their import came.
 * A running import has a small database, and holds the lock of the same name. Local storage reaches the disk too late for a crash.
 */
import { createStores, deleteDB, openDB, rtop } from "lib0/indexeddb";
import { element, grouped } from "../../shared/dom.js";
import { action } from "../dialog.js";
import { showNote } from "../note.js";

const STORES = ["progress"];
const prefixOf = (database: string): string => `${database}-import-`;
const open = (name: string): Promise<IDBDatabase> => openDB(name, (db) => createStores(db, [STORES]));

async function importsOf(database: string): Promise<string[]> {
  const names = (await indexedDB.databases()).map(({ name = "" }) => name);
  return names.filter((name) => name.startsWith(prefixOf(database)));
}

function storeCount(db: IDBDatabase, added: number): Promise<unknown> {
  const transaction = db.transaction(STORES, "readwrite", { durability: "strict" });
  transaction.objectStore("progress").put(added, "added");
  return new Promise((resolve, reject) => {
    transaction.oncomplete = resolve;
    transaction.onabort = () => reject(transaction.error);
  });
}

/** Until `run` ends, leaving the tab needs a confirmation, and leaves a note for the next visit. */
export async function guardImport<T>(
  database: string,
  run: (onAdding: (pages: number) => Promise<unknown>) => Promise<T>,
): Promise<T> {
  const name = prefixOf(database) + crypto.randomUUID();
  const confirm = (event: Event): void => event.preventDefault();
  return await navigator.locks.request(name, async () => {
    const db = await open(name);
    let added = 0;
    addEventListener("beforeunload", confirm);
    try {
      await forgetInterruptedImports(database);
      return await run((pages) => {
        added += pages;
        return storeCount(db, added);
      });
    } finally {
      removeEventListener("beforeunload", confirm);
      await deleteDB(name);
    }
  });
}

export async function forgetInterruptedImports(database: string): Promise<void> {
  for (const name of await importsOf(database))
    await navigator.locks.request(name, { ifAvailable: true }, (lock) => lock && deleteDB(name));
}

/** Waits for the imports that other tabs are running. The note returns until it is dismissed, or another import starts. */
export async function showInterruptedImport(database: string): Promise<void> {
  const show = async (name: string): Promise<void> => {
    if (!(await importsOf(database)).includes(name)) return;
    const db = await open(name);
    const added: number | undefined = await rtop(db.transaction(STORES).objectStore("progress").get("added"));
    db.close();
    const text = added
      ? `The import was interrupted after at most ${grouped(added)} of its pages. Archive them, and import the files again.`
      : "The import was interrupted. Import the files again.";
    const dismiss = action("Dismiss", { class: "plain" }, async () => {
      await forgetInterruptedImports(database);
      showNote("import");
    });
    showNote("import", text, element("span", { class: "buttons" }, dismiss));
  };
  await Promise.all((await importsOf(database)).map((name) => navigator.locks.request(name, () => show(name))));
}
