/** The uploaded files. The tree's document maps each id to its reference, so a file can be copied between pages. */
import { type Remuda, RemudaError } from "remuda";
import { type FileReference, getFileBlob, type TransferOptions } from "remuda/files";
import type * as Y from "yjs";
import { sha256 } from "../bytes.js";

const NOT_UPLOADED = "It has not been uploaded yet. It arrives when its author opens the wiki online.";

/** A page names the file, but the index does not have it. */
export class MissingFile extends Error {
  /** `deleter` is a name. Guests get none, and releases through 0.8.0 stored none. */
  constructor(
    readonly isErased = false,
    readonly deleter: string | null = null,
  ) {
    const deleted = deleter ? `${deleter} has deleted it for good.` : "It was deleted.";
    super(isErased ? deleted : NOT_UPLOADED);
  }
}

interface Deletion {
  /** The hashes of the deleted uploads. A later upload of the same content is not deleted. */
  hashes: string[];
  /** The person who deleted it. */
  by?: string;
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

const keyOf = ({ id, lane }: Departure): string => `${id} ${lane}`;

function departuresIn(map: Y.Map<boolean>): Departure[] {
  return [...map.keys()].map((key) => {
    const [id = "", lane = ""] = key.split(" ");
    return { id, lane };
  });
}

const isOutOfReach = (error: unknown): boolean =>
  RemudaError.is(error) && ["client/file-not-found", "client/file-unreachable"].includes(error.code);

export class FileIndex {
  readonly references: Y.Map<FileReference>;
  /** The files that are erased. A restore can bring such a file back without its copy, and the server then needs its key. */
  readonly withdrawn: Y.Map<FileReference & { hasMoved?: boolean }>;
  /** Has `ID LANE` for each file of a moved page, until the server has verified its copy and erased it here. */
  readonly #departures: Y.Map<boolean>;
  /** The file's id by the hash of each upload. Two browsers can upload one file, and `references` then has only one of them. */
  readonly #uploads: Y.Map<string>;
  /** The key of each upload, by its hash. After a restore, the provider or a browser may have only an unlisted upload. */
  readonly #keys: Y.Map<string>;
  /** By `ID LANE`, whether the file has stayed here too. A restore can lose its copy, and the server then copies it again. */
  readonly #finishedDepartures: Y.Map<boolean>;
  /** By the file's id. It also has files that this index has never listed. */
  readonly #deletions: Y.Map<Deletion>;

  /** `nameOf` gives a person's name. */
  constructor(
    tree: Y.Doc,
    private readonly nameOf: (person: string) => string | null = () => null,
  ) {
    this.references = tree.getMap("files");
    this.withdrawn = tree.getMap("erased-files");
    this.#departures = tree.getMap("moved-files");
    this.#uploads = tree.getMap("uploads");
    this.#keys = tree.getMap("upload-keys");
    this.#finishedDepartures = tree.getMap("copied-files");
    this.#deletions = tree.getMap("deleted-files");
  }

  /** Makes `source` emit the events of a `FileSource`. */
  announceTo(source: EventTarget): void {
    const announce = ({ keysChanged }: { keysChanged: Set<string> }): void => {
      for (const id of keysChanged) if (this.isDeleted(id)) source.dispatchEvent(new Event(`erased ${id}`));
      source.dispatchEvent(new Event("available"));
    };
    for (const map of [this.references, this.withdrawn, this.#deletions]) map.observe(announce);
  }

  /** After a restore, a browser can bring the reference of a deleted file. That file is not listed. */
  isListed(id: string): boolean {
    return Boolean(this.references.get(id)) && !this.isDeleted(id);
  }

  get listed(): Map<string, FileReference> {
    return new Map([...this.references].filter(([id]) => this.isListed(id)));
  }

  add(id: string, reference: FileReference): void {
    this.references.doc?.transact(() => {
      // An earlier release has not stored the key of the upload that this one replaces.
      for (const { hash, key } of [this.references.get(id) ?? reference, reference]) {
        if (!this.#uploads.has(hash)) this.#uploads.set(hash, id);
        if (!this.#keys.has(hash)) this.#keys.set(hash, key);
      }
      this.references.set(id, reference);
    });
  }

  /** The references of a file's other uploads, as far as their keys are known. */
  otherUploads(id: string, reference = this.references.get(id)): FileReference[] {
    if (!reference) return [];
    const keys = new Map(this.unlistedUploads(id).map((hash) => [hash, this.#keys.get(hash)]));
    const withdrawn = this.withdrawn.get(id);
    if (withdrawn?.hasMoved) keys.set(withdrawn.hash, withdrawn.key);
    for (const hash of [reference.hash, ...this.#deletedHashes(id)]) keys.delete(hash);
    return [...keys].flatMap(([hash, key]) => (key ? { ...reference, hash, key } : []));
  }

  /** Whether a person has deleted the file for good. */
  isDeleted(id: string): boolean {
    const withdrawn = this.withdrawn.get(id);
    const last = this.references.get(id) ?? withdrawn;
    if (!last) return this.#deletions.has(id);
    // Releases through 0.8.0 only withdrew a deleted file.
    return (last === withdrawn && !withdrawn.hasMoved) || this.#deletedHashes(id).includes(last.hash);
  }

  deleterOf(id: string): string | undefined {
    return this.isDeleted(id) ? this.#deletions.get(id)?.by : undefined;
  }

  /** `hashes` are those of the deleted uploads, if this index has had any. */
  noteDeletion(id: string, hashes: string[], by?: string): void {
    const known = this.#deletedHashes(id);
    if (this.#deletions.has(id) && hashes.every((hash) => known.includes(hash))) return;
    this.#deletions.set(id, { hashes: [...new Set([...known, ...hashes])], ...(by && { by }) });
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
    return departuresIn(this.#departures).filter(({ id }) => this.references.has(id) || this.withdrawn.has(id));
  }

  noteDeparture(departure: Departure): void {
    if (!this.#departures.has(keyOf(departure))) this.#departures.set(keyOf(departure), true);
  }

  finishDeparture(departure: Departure): void {
    this.#departures.delete(keyOf(departure));
    this.#finishedDepartures.set(keyOf(departure), this.references.has(departure.id));
  }

  /** Whether another page used the file at this departure. After a restore, that page's text may not have returned yet. */
  hasStayed(departure: Departure): boolean {
    return this.#finishedDepartures.get(keyOf(departure)) === true;
  }

  /** Call it after a restore. The restored original of a page may not name the files that were added to it later. */
  reopenDepartures(lane: string): void {
    for (const departure of departuresIn(this.#finishedDepartures))
      if (departure.lane === lane) this.noteDeparture(departure);
  }

  /** Lists a file that has left with a moved page again. A browser that has a copy then uploads it. */
  recall(id: string): void {
    const withdrawn = this.withdrawn.get(id);
    if (!withdrawn?.hasMoved || this.references.has(id)) return;
    const { hasMoved: _, ...reference } = withdrawn;
    this.add(id, reference);
  }

  /** Takes a file out of the index, before it is erased. */
  withdraw(id: string, hasMoved: boolean): void {
    const reference = this.references.get(id);
    if (!reference) return;
    this.withdrawn.set(id, { ...reference, hasMoved });
    this.references.delete(id);
  }

  /** Tries the file's other uploads if the provider and this device lack the first. */
  async download(
    remuda: Remuda,
    id: string,
    options: TransferOptions,
    reference = this.isListed(id) ? this.references.get(id) : undefined,
  ): Promise<Blob> {
    if (!reference) throw this.#absence(id);
    try {
      return await readUpload(remuda, id, reference, options);
    } catch (error) {
      let failure = error;
      for (const other of isOutOfReach(error) ? this.otherUploads(id, reference) : []) {
        const [copy] = await Promise.allSettled([readUpload(remuda, id, other, options)]);
        if (copy.status === "fulfilled") return copy.value;
        // An outage must not pass for a loss.
        if (RemudaError.from(copy.reason).code === "client/file-unreachable") failure = copy.reason;
      }
      throw failure;
    }
  }

  /** Any writer can change the entry, and that must not stop a deletion. */
  #deletedHashes(id: string): string[] {
    const hashes = this.#deletions.get(id)?.hashes;
    return Array.isArray(hashes) ? hashes : [];
  }

  #absence(id: string): MissingFile {
    const deleter = this.deleterOf(id);
    return new MissingFile(this.isDeleted(id) || this.withdrawn.has(id), deleter ? this.nameOf(deleter) : null);
  }
}

/** Any writer can change the index, so the content is checked against the id in the page. */
async function readUpload(
  remuda: Remuda,
  id: string,
  reference: FileReference,
  options: TransferOptions,
): Promise<Blob> {
  const content = await getFileBlob(remuda, reference, options);
  if ((await sha256(await content.arrayBuffer())) === id) return content;
  throw new Error("The stored file is not the one that was added to the page. Add it again.");
}
