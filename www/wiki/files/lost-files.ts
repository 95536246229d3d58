/** Finds the listed files that the provider has lost in a restore, and returns those that this browser has. */
import { type FileReference, listFiles } from "remuda/files";
import type { RemudaProvider } from "remuda/yjs";
import { whenCurrent } from "../heads.js";
import { FileIndex } from "./file-index.js";

export interface Supplier {
  mayWrite(): boolean;
  /** This browser's copy. Rejects if it has none. */
  read(id: string): Promise<Blob>;
  upload(id: string, content: Blob): Promise<void>;
  /** A reader cannot upload, so the wiki's server does. */
  sendToServer(id: string, content: Blob): Promise<void>;
}

export class LostFiles {
  /** The hashes of the uploads that were checked on this connection. */
  #checked = new Set<string>();

  constructor(
    private readonly tree: RemudaProvider,
    private readonly index: FileIndex,
    private readonly supplier: Supplier,
  ) {}

  /** Makes the next check cover every file. */
  reset(): void {
    this.#checked = new Set();
  }

  /** Checks the uploads that are new in the index. Calls must not overlap. After a failure, the next call continues. */
  async check(): Promise<void> {
    const { tree, index } = this;
    const checked = this.#checked;
    const due = [...index.listed].filter(([id, { hash }]) => !checked.has(hash) && this.#maySupply(id));
    if (due.length === 0 || !tree.remuda) return;
    const stored = new Set<string>();
    for await (const { hash } of listFiles(tree.remuda)) stored.add(hash);
    // The server takes a file out of the index before it erases that file.
    if (due.some(([, { hash }]) => !stored.has(hash))) await whenCurrent(tree);
    const errors: unknown[] = [];
    for (const [id, reference] of due) {
      try {
        if (!stored.has(reference.hash)) await this.#supply(id, reference, stored);
        checked.add(reference.hash);
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }

  /** The server takes only a listed file. After a restore, an editor's browser must first bring that entry. */
  #maySupply(id: string): boolean {
    return this.supplier.mayWrite() || new FileIndex(this.tree.durableDoc).isListed(id);
  }

  async #supply(id: string, lost: FileReference, stored: Set<string>): Promise<void> {
    const { index, supplier } = this;
    const isStillLost = (): boolean => index.isListed(id) && index.references.get(id)?.hash === lost.hash;
    if (!isStillLost()) return;
    const other = index.otherUploads(id).find(({ hash }) => stored.has(hash));
    if (other) {
      if (supplier.mayWrite()) index.add(id, other);
      return;
    }
    const [copy] = await Promise.allSettled([supplier.read(id)]);
    // Without a copy here, the page shows the file as lost until another browser returns it.
    if (copy.status === "rejected" || !isStillLost()) return;
    await (supplier.mayWrite() ? supplier.upload(id, copy.value) : supplier.sendToServer(id, copy.value));
  }
}
