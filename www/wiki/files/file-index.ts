/** The uploaded files. The tree's document maps each id to its reference, so a file can be copied between pages. */
import type { Remuda } from "remuda";
import { type FileReference, getFileBlob, type TransferOptions } from "remuda/files";
import type * as Y from "yjs";
import { sha256 } from "../bytes.js";

/** A page names the file, but the index does not have it. */
export class MissingFile extends Error {
  constructor() {
    super("It has not been uploaded yet. It arrives when its author opens the wiki online.");
  }
}

export class FileIndex {
  readonly references: Y.Map<FileReference>;

  constructor(tree: Y.Doc) {
    this.references = tree.getMap("files");
  }

  /** Any writer can change the index, so the content is checked against the id in the page. */
  async download(remuda: Remuda, id: string, options: TransferOptions): Promise<Blob> {
    const reference = this.references.get(id);
    if (!reference) throw new MissingFile();
    const content = await getFileBlob(remuda, reference, options);
    if ((await sha256(await content.arrayBuffer())) === id) return content;
    throw new Error("The stored file is not the one that was added to the page. Add it again.");
  }
}
