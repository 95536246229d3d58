/** A space's tree, pages and files, for the tasks that copy them. It runs in the server and in the demo's page. */
import { type Remuda, RemudaError } from "remuda";
import { type FileReference, putFile } from "remuda/files";
import { lanesOf, RemudaProvider, type Room } from "remuda/yjs";
import * as Y from "yjs";
import { Catalog, type Page } from "../catalog.js";
import { FileIndex, MissingFile } from "../files/file-index.js";
import { FILES, TREE, treeName } from "../names.js";
import type { StartingTexts } from "../start.js";

const CHECK_MS = 500;
/** A document may report a failure for this long before a task gives up. A restart of the provider takes less. */
const PATIENCE_MS = 10_000;
/** The pages that a task handles together. */
export const WAVE = 8;
const DOWNLOAD = { cache: false, retryMs: CHECK_MS };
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

/** No task is still running when it throws. */
export async function inWaves(pages: Page[], task: (page: Page) => Promise<unknown>): Promise<void> {
  for (let start = 0; start < pages.length; start += WAVE) {
    const results = await Promise.allSettled(pages.slice(start, start + WAVE).map(task));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }
}

export const openTree = (remuda: Remuda, generation: number): RemudaProvider =>
  new RemudaProvider(remuda, treeName(generation), new Y.Doc(), VERIFIED_ONLY);

const isAbsent = (error: unknown): boolean =>
  error instanceof MissingFile || (RemudaError.is(error) && error.code === "client/file-not-found");

export const roomOf = ({ lane, room }: Page): Room => room ?? { document: lane, awareness: lane };

export class SpaceClient {
  readonly catalog: Catalog;
  readonly files: FileIndex;

  constructor(
    readonly remuda: Remuda,
    readonly tree: RemudaProvider,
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

  whenRead(): Promise<void> {
    return unlessStuck(this.tree, this.tree.whenSynced);
  }

  /** It stands for the stream, and changes with each restore. */
  async firstTreeLane(): Promise<string> {
    return (await lanesOf(this.remuda, TREE)).document;
  }

  saveTree(): Promise<void> {
    return unlessStuck(this.tree, this.tree.whenDurable());
  }

  /** Uploads a file to another stream, under a new key. Resolves to false if this space lacks the file. */
  async copyFile(id: string, target: Remuda, index: FileIndex): Promise<boolean> {
    if (index.isListed(id)) return true;
    if (!this.files.isDeleted(id)) return this.#upload(id, this.files.references.get(id), target, index);
    index.noteDeletion(id, index.withdrawnUploads(id), this.files.deleterOf(id));
    return false;
  }

  /**
   * Reads a file back from another space, and copies it if that space lacks it. This space may have erased it before a restore.
   * Resolves to false if neither space has the file, although nobody has deleted it.
   */
  async verifyFile(id: string, target: SpaceClient): Promise<boolean> {
    if (this.files.isDeleted(id) || (await target.#isStored(id))) return true;
    const reference = this.files.references.get(id) ?? this.files.withdrawn.get(id);
    if (!(await this.#upload(id, reference, target.remuda, target.files))) return false;
    await target.files.download(target.remuda, id, DOWNLOAD);
    return true;
  }

  /** Uploads a listed file that the provider has lost. The caller has checked that `id` is the hash of `content`. */
  async returnFile(id: string, content: Blob): Promise<void> {
    if (!this.files.isListed(id) || (await this.#isStored(id))) return;
    const type = this.files.references.get(id)?.type ?? "";
    this.files.add(id, await putFile(this.remuda, content, { lane: FILES, type, cache: false }));
    await this.saveTree();
  }

  async #isStored(id: string): Promise<boolean> {
    try {
      await this.files.download(this.remuda, id, DOWNLOAD);
      return true;
    } catch (error) {
      if (isAbsent(error)) return false;
      throw error;
    }
  }

  async #upload(id: string, reference: FileReference | undefined, target: Remuda, index: FileIndex): Promise<boolean> {
    try {
      const content = await this.files.download(this.remuda, id, DOWNLOAD, reference);
      const options = { lane: FILES, type: reference?.type ?? "", cache: false };
      index.add(id, await putFile(target, content, options));
      return true;
    } catch (error) {
      if (isAbsent(error)) return false;
      throw error;
    }
  }

  async close(): Promise<void> {
    // A task that leaves edits unsent has thrown already.
    await this.remuda.close({ discard: true });
    this.tree.doc.destroy();
  }
}
