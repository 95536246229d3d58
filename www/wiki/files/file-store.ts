/** The wiki's images and attachments. A new file waits in the package's queue, and enters the index after its upload. */
import { digest } from "lib0/hash/sha256";
import { type Remuda, RemudaError } from "remuda";
import { type FileQueue, type FileReference, fileQueue, getFileBlob, putFile } from "remuda/files";
import type { RemudaProvider } from "remuda/yjs";
import { hex, sha256 } from "../bytes.js";
import { FILES } from "../names.js";
import { type FileName, fileAddress } from "./address.js";
import { FileIndex } from "./file-index.js";
import { imageExtension, imageType } from "./image-types.js";
import { LostFiles, type Supplier } from "./lost-files.js";
import type { Outbox } from "./outbox.js";

export const MAX_FILE_BYTES = 100 << 20;
const REQUEST_RETRY_MS = 4_000;
const ROUND_MS = 5_000;
const ID_DIGITS = 64;
const MAX_NAME_LENGTH = 900;

type Failure = Pick<RemudaError, "code" | "meaning">;

export interface Upload extends FileName {
  error: Failure | null;
}

/** A file that only this tab's memory has. */
type Unstored = Upload & { content: Blob; isLost: boolean };

/** The member whose browser has the store. */
export interface Holder extends Pick<Supplier, "mayWrite" | "sendToServer"> {
  nameOf(person: string): string;
}

/** The name of a queued file starts with its id. */
function fileNameOf({ name = "" }: FileReference): FileName {
  return { id: name.slice(0, ID_DIGITS), name: name.slice(ID_DIGITS) };
}

/** Emits `status` when an upload starts, fails or ends, and `available` when a read that failed may now succeed. */
export class FileStore extends EventTarget {
  readonly #index: FileIndex;
  readonly #lost: LostFiles;
  readonly #unstored = new Map<string, Unstored>();
  readonly #adding = new Map<string, Promise<void>>();
  readonly #timer: ReturnType<typeof setInterval>;
  #queue: FileQueue | null = null;
  #isListed = false;
  #isRetrying = false;
  #isChecking = false;
  /** Whether this tab has looked for lost files since it sent its stored tree, which can list more of them. */
  #hasChecked = false;
  #client: Remuda | null = null;

  constructor(
    private readonly remuda: Promise<Remuda>,
    private readonly tree: RemudaProvider,
    private readonly outbox: Outbox,
    private readonly holder: Holder,
  ) {
    super();
    this.#index = new FileIndex(tree.doc, holder.nameOf);
    this.#index.announceTo(this);
    this.#lost = new LostFiles(tree, this.#index, {
      ...holder,
      read: (id) => this.read(id),
      upload: (id, content) => this.replace(id, content),
    });
    for (const name of ["sync", "sync-status"] as const) tree.on(name, () => this.#hasChecked || this.#returnLost());
    this.#timer = setInterval(() => this.#round(), ROUND_MS);
    void this.#start();
  }

  /** Repeats failed reads and uploads at each new connection. */
  follow(remuda: Remuda): void {
    this.#client = remuda;
    let wasOpen = false;
    const look = (): void => {
      const isOpen = remuda.status.connection === "open";
      if (isOpen && !wasOpen) {
        this.#lost.reset();
        this.retry();
      }
      wasOpen = isOpen;
    };
    remuda.addEventListener("status", look);
    look();
  }

  /** A copy of the index of uploaded files. */
  get references(): Map<string, FileReference> {
    return this.#index.listed;
  }

  has(id: string): boolean {
    return this.#index.isListed(id) || this.uploads.some((upload) => upload.id === id);
  }

  /** Whether this file has left the space with a moved page. */
  hasMoved(id: string): boolean {
    return !this.has(id) && this.#index.withdrawn.get(id)?.hasMoved === true;
  }

  /** Whether a move has yet to decide if it erases this file. */
  isLeaving(id: string): boolean {
    return this.#index.references.has(id) && this.#index.storedDepartures.some((departure) => departure.id === id);
  }

  /** Adds a file of another space, unless this one has it. */
  async copyFrom(source: FileStore, id: string): Promise<void> {
    if (this.has(id)) return;
    const extension = imageExtension(source.#index.references.get(id)?.type ?? "") ?? "bin";
    const name = source.uploads.find((upload) => upload.id === id)?.name ?? `Copied file.${extension}`;
    await this.#add({ id, name }, await source.read(id));
  }

  get uploads(): Upload[] {
    const queued = this.#queue?.files.map(({ reference, error }) => ({ ...fileNameOf(reference), error })) ?? [];
    return [...queued.filter(({ id }) => !this.#unstored.has(id)), ...this.#unstored.values()];
  }

  /** Whether every new file survives closing the tab. */
  get stored(): boolean {
    return this.#unstored.size === 0;
  }

  /** The number of files that the provider lacks. It is at least one until the queue and the provider's list are read. */
  get pendingDurable(): number {
    const mayHaveLost = !this.#hasChecked && this.isOnline && this.holder.mayWrite() && this.#index.references.size > 0;
    return this.uploads.length + Number(!this.#isListed || (mayHaveLost && this.tree.synced));
  }

  /** Being offline is no error. */
  get saveError(): Failure | null {
    const counts = ({ id, error }: Upload): unknown => error && (this.#unstored.has(id) || this.isOnline);
    return this.uploads.find(counts)?.error ?? null;
  }

  get isOnline(): boolean {
    return navigator.onLine && this.#client?.status.connection === "open";
  }

  /** Resolves to the file's address after it is stored on this device, or after `saveError` says why it is not. */
  async add(content: Blob, name: string): Promise<string> {
    if (content.size > MAX_FILE_BYTES) throw new Error(`${name} is larger than 100 MB. Choose a smaller file.`);
    // The file on the disk may change or vanish before the upload.
    const bytes = await content.arrayBuffer();
    const file = { id: await sha256(bytes), name };
    await this.#add(file, new Blob([bytes]));
    return fileAddress(file);
  }

  /** As `add`, for a caller that cannot wait. */
  addNow(bytes: Uint8Array<ArrayBuffer>, name: string): string {
    const file = { id: hex(digest(bytes)), name };
    void this.#add(file, new Blob([bytes]));
    return fileAddress(file);
  }

  /** Offline, it reads the files that this browser has added or read before. */
  async read(id: string): Promise<Blob> {
    const unstored = this.#unstored.get(id);
    if (unstored) return unstored.content;
    // An uploaded file is readable without the queue, whose failure `#start` has reported.
    const [remuda] = await Promise.all([this.remuda, Promise.allSettled([this.#open()])]);
    const [queued] = this.#queued(id);
    if (queued) return getFileBlob(remuda, queued);
    await this.tree.whenLoaded;
    return this.#index.download(remuda, id, { retryMs: this.isOnline ? REQUEST_RETRY_MS : 0 });
  }

  retry(): void {
    this.#queue?.retry();
    this.#emit("available");
    this.#round();
  }

  /** Gives up an upload. */
  async discard(id: string): Promise<void> {
    this.#unstored.delete(id);
    for (const reference of this.#queued(id)) await this.#queue?.discard(reference);
    this.#emit("status");
  }

  /** Uploads again a file that the provider has lost or erased. `source` is the space that had it. */
  async replace(id: string, content: Blob, source: FileStore = this): Promise<void> {
    const reference = source.#index.references.get(id) ?? source.#index.withdrawn.get(id);
    const extension = imageExtension(reference?.type ?? "") ?? "bin";
    await this.#add({ id, name: `Restored file.${extension}` }, content, true);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #start(): Promise<void> {
    try {
      await this.#open();
      await navigator.locks.request(this.outbox.name, async () => {
        for (const file of await this.outbox.list()) {
          const content = await this.outbox.get(file.id);
          if (content) await this.#add(file, content);
          if (!this.#unstored.has(file.id)) await this.outbox.delete(file.id);
        }
      });
    } catch (error) {
      console.warn("The list of waiting files could not be read.", error);
    }
    this.#isListed = true;
    this.#changed();
  }

  async #open(): Promise<FileQueue> {
    this.#queue ??= await fileQueue(await this.remuda, { onUploaded: (reference) => this.#enter(reference) });
    this.#queue.addEventListener("change", this.#changed);
    return this.#queue;
  }

  #queued(id: string): FileReference[] {
    return this.#queue?.files.map(({ reference }) => reference).filter((it) => fileNameOf(it).id === id) ?? [];
  }

  async #add(file: FileName, content: Blob, isLost = false): Promise<void> {
    // A second upload of the same file would stay behind when the listed one is erased.
    const earlier = this.#adding.get(file.id);
    const unstored = { ...file, content, isLost, error: null };
    this.#unstored.set(file.id, unstored);
    this.#changed();
    const adding = earlier ? earlier.then(() => this.#store(unstored)) : this.#store(unstored);
    this.#adding.set(file.id, adding);
    await adding;
    if (this.#adding.get(file.id) === adding) this.#adding.delete(file.id);
  }

  /** A file that the device cannot store is uploaded from memory at a later attempt. */
  async #store(file: Unstored): Promise<void> {
    const { id, name, content } = file;
    const options = { lane: FILES, name: id + name.slice(-MAX_NAME_LENGTH), type: imageType(name) ?? "" };
    const enqueue = async (): Promise<void> => {
      const queue = await this.#open();
      if (this.#queued(id).length === 0 && (file.isLost || !(await this.#isUploaded(id))))
        await queue.add(content, options);
    };
    try {
      await enqueue().catch(async (thrown: unknown) => {
        if (!file.error || !this.isOnline) throw thrown;
        await this.#enter(await putFile(await this.remuda, content, { ...options, retryMs: REQUEST_RETRY_MS }));
      });
      this.#unstored.delete(id);
    } catch (thrown) {
      file.error = RemudaError.from(thrown);
    }
    this.#changed();
  }

  #round(): void {
    void this.#retryUnstored();
    void this.#returnLost();
  }

  async #returnLost(): Promise<void> {
    if (this.#isChecking || !this.isOnline || !this.tree.synced) return;
    const isTreeSent = (): boolean => this.tree.pendingDurable === 0;
    const wasSent = isTreeSent();
    this.#isChecking = true;
    try {
      await this.#lost.check();
    } catch (error) {
      console.warn("The files were not checked. The wiki keeps trying.", error);
      return;
    } finally {
      this.#isChecking = false;
    }
    if (this.#hasChecked || !isTreeSent()) return;
    if (!wasSent) return this.#returnLost();
    this.#hasChecked = true;
    this.#emit("status");
  }

  async #retryUnstored(): Promise<void> {
    if (this.#isRetrying) return;
    this.#isRetrying = true;
    for (const file of this.#unstored.values()) if (file.error) await this.#store(file);
    this.#isRetrying = false;
  }

  /** Offline, a cached copy counts. `LostFiles` uploads it if the provider lacks the file. */
  async #isUploaded(id: string): Promise<boolean> {
    const options = { retryMs: 0, cache: !this.isOnline };
    const [copy] = await Promise.allSettled([this.#index.download(await this.remuda, id, options)]);
    return copy.status === "fulfilled";
  }

  /** Resolves when the reference of an uploaded file is stored as an edit of the tree. */
  async #enter(uploaded: FileReference): Promise<void> {
    const { name: _name, queued: _queued, ...reference } = uploaded;
    await this.tree.whenLoaded;
    this.#index.add(fileNameOf(uploaded).id, reference);
    await this.tree.whenStored();
  }

  readonly #changed = (): void => {
    this.#emit("status");
    this.#emit("available");
  };

  #emit(name: "status" | "available"): void {
    this.dispatchEvent(new Event(name));
  }
}
