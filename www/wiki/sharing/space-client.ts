/** A space's tree, pages and files, for the tasks that copy them. It runs in the server and in the demo's page. */
import { type Remuda, RemudaError } from "remuda";
import { putFile } from "remuda/files";
import { RemudaProvider, type Room } from "remuda/yjs";
import * as Y from "yjs";
import { Catalog, type Page } from "../catalog.js";
import { FileIndex } from "../files/file-index.js";
import { FILES, TREE } from "../names.js";
import type { StartingTexts } from "../start.js";

const CHECK_MS = 500;
/** A document may report a failure for this long before a task gives up. A restart of the provider takes less. */
const PATIENCE_MS = 10_000;
const VERIFIED_ONLY = { presence: false, paint: false };

/** A document waits for ever, and shows its `error` meanwhile. A task must end, so that it can report the cause. */
export function unlessStuck<T>(provider: RemudaProvider, step: Promise<T>): Promise<T> {
  let timer: ReturnType<typeof setInterval>;
  let failingMs = 0;
  const stuck = new Promise<never>((_, reject) => {
    timer = setInterval(() => {
      failingMs = provider.error ? failingMs + CHECK_MS : 0;
      if (failingMs > PATIENCE_MS) reject(provider.error);
    }, CHECK_MS);
  });
  return Promise.race([step, stuck]).finally(() => clearInterval(timer));
}

export const roomOf = ({ lane, room }: Page): Room => room ?? { document: lane, awareness: lane };

export class SpaceClient {
  readonly catalog: Catalog;
  readonly files: FileIndex;

  constructor(
    readonly remuda: Remuda,
    readonly tree: RemudaProvider = new RemudaProvider(remuda, TREE, new Y.Doc(), VERIFIED_ONLY),
    private readonly startingTexts: StartingTexts = new Map(),
  ) {
    this.catalog = new Catalog(tree.doc);
    this.files = new FileIndex(tree.doc);
  }

  /** Opens a page, and waits for all its edits. The caller destroys its `doc`. */
  async read(page: Page): Promise<RemudaProvider> {
    const base = this.startingTexts.get(page.lane)?.() ?? null;
    const provider = new RemudaProvider(this.remuda, roomOf(page), new Y.Doc(), { ...VERIFIED_ONLY, base });
    try {
      await unlessStuck(provider, provider.whenSynced);
      if (provider.historyError) throw provider.historyError;
      return provider;
    } catch (error) {
      provider.doc.destroy();
      throw error;
    }
  }

  saveTree(): Promise<void> {
    return unlessStuck(this.tree, this.tree.whenDurable());
  }

  /** Uploads a file to another stream, under a new key. Resolves to false if this space lacks the file. */
  async copyFile(id: string, target: Remuda, index: FileIndex): Promise<boolean> {
    if (index.references.has(id)) return true;
    const reference = this.files.references.get(id);
    if (!reference) return false;
    try {
      const content = await this.files.download(this.remuda, id, { cache: false, retryMs: CHECK_MS });
      const options = { lane: FILES, type: reference.type ?? "", cache: false };
      index.references.set(id, await putFile(target, content, options));
      return true;
    } catch (error) {
      if (RemudaError.is(error) && error.code === "client/file-not-found") return false;
      throw error;
    }
  }

  async close(): Promise<void> {
    // A task that leaves edits unsent has thrown already.
    await this.remuda.close({ discard: true });
    this.tree.doc.destroy();
  }
}
