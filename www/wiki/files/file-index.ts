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

/** Emits `available` when a read that failed may now succeed. */
export interface FileSource extends EventTarget {
  read(id: string): Promise<Blob>;
}

export class FileIndex {
  readonly references: Y.Map<FileReference>;
  /** Has `ID LANE` for each file of a page that has moved. The value says whether the page's new space has the file. */
  readonly #departures: Y.Map<boolean>;

  constructor(tree: Y.Doc) {
    this.references = tree.getMap("files");
    this.#departures = tree.getMap("moved-files");
  }

  get departures(): { id: string; lane: string; isCopied: boolean }[] {
    return [...this.#departures].map(([key, isCopied]) => {
      const [id = "", lane = ""] = key.split(" ");
      return { id, lane, isCopied };
    });
  }

  /** The ids of the files of pages that have moved. */
  get departed(): Set<string> {
    return new Set(this.departures.map(({ id }) => id));
  }

  /** The files that were not uploaded yet when their page moved. */
  get awaited(): { id: string; lane: string }[] {
    return this.departures.filter(({ isCopied }) => !isCopied);
  }

  noteDeparture(id: string, lane: string, isCopied: boolean): void {
    if (this.#departures.get(`${id} ${lane}`) !== isCopied) this.#departures.set(`${id} ${lane}`, isCopied);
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
