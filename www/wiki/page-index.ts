/** What this browser remembers of each page, so that a search and a reload need not open it. All of it can be rebuilt. */
import { createStores, deleteDB, openDB, rtop } from "lib0/indexeddb";

export interface Summary {
  /** The provider's version that this browser has in full. Null if the next visit must open the page. */
  version: string | null;
  /** The lane that holds the page now. After a move to another stream, it is not the lane that names the page. */
  lane: string;
  isEmpty: boolean;
  /** As `threadsToRead` returns them. Releases through 0.7.0 did not store them. */
  threads?: string[][];
  /** Whether this browser has imported the page, and has not sent its text and its snapshot yet. */
  isUnsent?: boolean;
}

export interface PageText {
  text: string;
  /** As `countTerms` writes them. */
  terms: string;
}

interface Sealed {
  page: string;
  iv: Uint8Array<ArrayBuffer>;
  bytes: ArrayBuffer;
}

const STORES = ["summaries", "texts", "keys"];
const nameOf = (database: string): string => `${database}-pages`;
const warn = (error: unknown): void =>
  console.warn("The index of pages is not stored, so the next visit reads them again.", error);

export const deletePageIndex = (database: string): Promise<void> => deleteDB(nameOf(database));

/** Like the documents, the texts are encrypted under a key that no script can read. */
export class PageIndex {
  readonly summaries = new Map<string, Summary>();
  /** The pages whose summary has `isUnsent`, until they are sent. */
  readonly unsent = new Set<string>();
  readonly whenLoaded: Promise<unknown>;
  readonly #opened: Promise<{ db: IDBDatabase; key: CryptoKey } | null>;

  /** An index that was made for another `scope` is dropped. */
  constructor(database: string, scope: Promise<string>) {
    this.whenLoaded = this.#opened = this.#open(database, scope).catch((error) => {
      warn(error);
      return null;
    });
  }

  async #open(database: string, known: Promise<string>): Promise<{ db: IDBDatabase; key: CryptoKey }> {
    const scope = await known;
    const db = await openDB(nameOf(database), (db) =>
      createStores(
        db,
        STORES.map((name) => [name]),
      ),
    );
    const fresh = await crypto.subtle.generateKey({ name: "AES-GCM", length: 256 }, false, ["encrypt", "decrypt"]);
    const transaction = db.transaction(STORES, "readwrite");
    const key: CryptoKey | undefined = await rtop(transaction.objectStore("keys").get(scope));
    if (!key) {
      for (const name of STORES) transaction.objectStore(name).clear();
      transaction.objectStore("keys").put(fresh, scope);
    }
    // A page whose threads are unknown must be opened once more.
    for (const { page, ...summary } of await rtop(transaction.objectStore("summaries").getAll()))
      this.#note(page, summary.threads ? summary : { ...summary, version: null });
    return { db, key: key ?? fresh };
  }

  /** A page whose text cannot be read is left out. */
  async texts(): Promise<[page: string, PageText][]> {
    const { db, key } = (await this.#opened) ?? {};
    if (!db || !key) return [];
    const rows: Sealed[] = await rtop(db.transaction("texts").objectStore("texts").getAll());
    const open = async ({ page, iv, bytes }: Sealed): Promise<[string, PageText]> => [
      page,
      JSON.parse(new TextDecoder().decode(await crypto.subtle.decrypt({ name: "AES-GCM", iv }, key, bytes))),
    ];
    return (await Promise.allSettled(rows.map(open))).flatMap((it) => (it.status === "fulfilled" ? [it.value] : []));
  }

  /** A summary is stored together with its text, or not at all. */
  async store(pages: [page: string, Summary, PageText][]): Promise<void> {
    for (const [page, summary] of pages) this.#note(page, summary);
    if (pages.length > 0) await this.#write(pages).catch(warn);
  }

  #note(page: string, summary: Summary): void {
    this.summaries.set(page, summary);
    if (summary.isUnsent) this.unsent.add(page);
    else this.unsent.delete(page);
  }

  async #write(pages: [page: string, Summary, PageText][]): Promise<void> {
    const { db, key } = (await this.#opened) ?? {};
    if (!db || !key) return;
    const seal = async (page: string, text: PageText): Promise<Sealed> => {
      const [iv, plain] = [crypto.getRandomValues(new Uint8Array(12)), new TextEncoder().encode(JSON.stringify(text))];
      return { page, iv, bytes: await crypto.subtle.encrypt({ name: "AES-GCM", iv }, key, plain) };
    };
    const rows = await Promise.all(pages.map(([page, , text]) => seal(page, text)));
    const transaction = db.transaction(STORES, "readwrite");
    for (const row of rows) transaction.objectStore("texts").put(row, row.page);
    for (const [page, summary] of pages) transaction.objectStore("summaries").put({ page, ...summary }, page);
    await new Promise((resolve, reject) => {
      transaction.oncomplete = resolve;
      transaction.onabort = () => reject(transaction.error);
    });
  }
}
