/** The uploaded files. The tree's document maps each id to its reference, so a file can be copied between pages. */
import type { Remuda } from "remuda";
import { type FileReference, getFileBlob, type TransferOptions } from "remuda/files";
import type * as Y from "yjs";
import { sha256 } from "../bytes.js";

/** A page names the file, but the index does not have it. */
export class MissingFile extends Error {
  constructor(readonly isErased = false) {
    super(
      isErased ? "It was deleted." : "It has not been uploaded yet. It arrives when its author opens the wiki online.",
    );
  }
}

/** Emits `available` when a read that failed may now succeed, and `erased ID` when an owner has deleted a file. */
export interface FileSource extends EventTarget {
  read(id: string): Promise<Blob>;
}

/** A file of a page that has moved. */
export interface Departure {
  id: string;
  lane: string;
}

export class FileIndex {
  readonly references: Y.Map<FileReference>;
  /** The files that are erased. A restore can bring such a file back without its copy, and the server then needs its key. */
  readonly withdrawn: Y.Map<FileReference & { hasMoved?: boolean }>;
  /** Has `ID LANE` for each file of a moved page, until the server has verified its copy and erased it here. */
  readonly #departures: Y.Map<boolean>;
  /** The file's id by the hash of each upload. Two browsers can upload one file, and `references` then has only one of them. */
  readonly #uploads: Y.Map<string>;

  constructor(tree: Y.Doc) {
    this.references = tree.getMap("files");
    this.withdrawn = tree.getMap("erased-files");
    this.#departures = tree.getMap("moved-files");
    this.#uploads = tree.getMap("uploads");
  }

  add(id: string, reference: FileReference): void {
    this.references.doc?.transact(() => {
      this.references.set(id, reference);
      this.#uploads.set(reference.hash, id);
    });
  }

  /** The hashes of a file's uploads other than the listed one. An erasure must include them. */
  unlistedUploads(id: string): string[] {
    const hashes = [...this.#uploads].flatMap(([hash, file]) => (file === id ? hash : []));
    return hashes.filter((hash) => hash !== this.references.get(id)?.hash);
  }

  /** The hashes of all uploads of a file that was taken out of the index. */
  withdrawnUploads(id: string): string[] {
    const hash = this.withdrawn.get(id)?.hash;
    return hash ? [...new Set([hash, ...this.unlistedUploads(id)])] : [];
  }

  /** Leaves out the files that are not uploaded yet. */
  get storedDepartures(): Departure[] {
    const departures = [...this.#departures.keys()].map((key) => {
      const [id = "", lane = ""] = key.split(" ");
      return { id, lane };
    });
    return departures.filter(({ id }) => this.references.has(id) || this.withdrawn.has(id));
  }

  noteDeparture({ id, lane }: Departure): void {
    if (!this.#departures.has(`${id} ${lane}`)) this.#departures.set(`${id} ${lane}`, true);
  }

  forgetDeparture({ id, lane }: Departure): void {
    this.#departures.delete(`${id} ${lane}`);
  }

  /** Takes a file out of the index, before it is erased. */
  withdraw(id: string, hasMoved: boolean): void {
    const reference = this.references.get(id);
    if (!reference) return;
    this.withdrawn.set(id, { ...reference, hasMoved });
    this.references.delete(id);
  }

  /** Any writer can change the index, so the content is checked against the id in the page. */
  async download(
    remuda: Remuda,
    id: string,
    options: TransferOptions,
    reference = this.references.get(id),
  ): Promise<Blob> {
    if (!reference) throw new MissingFile(this.withdrawn.has(id));
    const content = await getFileBlob(remuda, reference, options);
    if ((await sha256(await content.arrayBuffer())) === id) return content;
    throw new Error("The stored file is not the one that was added to the page. Add it again.");
  }
}
