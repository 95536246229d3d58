/** The wiki's images and attachments. A new file is stored on this device first, and uploaded when that is possible. */
import { digest } from "lib0/hash/sha256";
import { type Remuda, RemudaError } from "remuda";
import { type FileReference, listFiles, putFile } from "remuda/files";
import type { RemudaProvider } from "remuda/yjs";
import { hex, sha256 } from "../bytes.js";
import { type FileName, fileAddress } from "./address.js";
import { FileIndex } from "./file-index.js";
import { imageExtension, imageType } from "./image-types.js";
import type { Outbox } from "./outbox.js";

export const MAX_FILE_BYTES = 100 << 20;
/** One lane holds all files, because every member may read every page. */
const LANE = "wiki/files";
const PARALLEL_UPLOADS = 3;
const REQUEST_RETRY_MS = 4_000;
const ROUND_MS = 5_000;
/** The pause after a refusal that a quick retry would not change. */
const REFUSED_MS = 120_000;

type Failure = Pick<RemudaError, "code" | "meaning">;

export interface Upload extends FileName {
  /** Set until the outbox has the file. */
  content?: Blob | undefined;
  error?: Failure | undefined;
  dueMs?: number;
}

/** Emits `status` when an upload starts, fails or ends, and `available` when a read that failed may now succeed. */
export class FileStore extends EventTarget {
  readonly #index: FileIndex;
  readonly #uploads = new Map<string, Upload>();
  readonly #tabs: BroadcastChannel;
  readonly #timer: ReturnType<typeof setInterval>;
  #isListed = false;
  #isSending = false;
  #isDue = false;
  #client: Remuda | null = null;

  constructor(
    private readonly remuda: Promise<Remuda>,
    private readonly tree: RemudaProvider,
    private readonly outbox: Outbox,
  ) {
    super();
    this.#index = new FileIndex(tree.doc);
    this.#index.references.observe(() => this.#emit("available"));
    this.#tabs = new BroadcastChannel(outbox.name);
    this.#tabs.onmessage = () => void this.#list().then(() => this.#emit("available"));
    this.#timer = setInterval(() => this.#uploads.size > 0 && this.#send(), ROUND_MS);
    void this.#list();
  }

  /** Starts uploading. */
  follow(remuda: Remuda): void {
    this.#client = remuda;
    let wasOpen = false;
    const look = (): void => {
      const isOpen = remuda.status.connection === "open";
      if (isOpen && !wasOpen) this.retry();
      wasOpen = isOpen;
    };
    remuda.addEventListener("status", look);
    look();
  }

  /** A copy of the index of uploaded files. */
  get references(): Map<string, FileReference> {
    return new Map(this.#index.references);
  }

  get uploads(): Upload[] {
    return [...this.#uploads.values()];
  }

  /** Whether every new file survives closing the tab. */
  get stored(): boolean {
    return this.uploads.every(({ content }) => !content);
  }

  /** The number of files that the provider lacks. It is at least one until the outbox has been read. */
  get pendingDurable(): number {
    return this.#uploads.size + Number(!this.#isListed);
  }

  /** Being offline is no error. */
  get saveError(): Failure | null {
    const counts = ({ error, content }: Upload): unknown => error && (content || this.isOnline);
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
    await this.#queue(file, new Blob([bytes]));
    return fileAddress(file);
  }

  /** As `add`, for a caller that cannot wait. */
  addNow(bytes: Uint8Array<ArrayBuffer>, name: string): string {
    const file = { id: hex(digest(bytes)), name };
    void this.#queue(file, new Blob([bytes]));
    return fileAddress(file);
  }

  /** Offline, it reads the files that this browser has added or read before. */
  async read(id: string): Promise<Blob> {
    const waiting = this.#uploads.get(id)?.content ?? (await this.outbox.get(id));
    if (waiting) return waiting;
    const remuda = await this.remuda;
    await this.tree.whenLoaded;
    return this.#index.download(remuda, id, { retryMs: this.isOnline ? REQUEST_RETRY_MS : 0 });
  }

  retry(): void {
    for (const upload of this.#uploads.values())
      Object.assign(upload, { dueMs: 0 }, !upload.content && { error: undefined });
    this.#emit("available");
    this.#send();
  }

  /** Gives up an upload. */
  async discard(id: string): Promise<void> {
    await this.outbox.delete(id);
    this.#uploads.delete(id);
    this.#changed();
  }

  /** Uploads again the files that the provider lost in a restore, if this browser has a copy. */
  async replaceLost(): Promise<void> {
    const [remuda, references] = [await this.remuda, this.references];
    if (references.size === 0) return;
    const stored = new Set<string>();
    for await (const { hash } of listFiles(remuda)) stored.add(hash);
    for (const [id, reference] of references) {
      if (stored.has(reference?.hash)) continue;
      // Without a copy here, the page shows the file as lost until another member's browser supplies it.
      const [copy] = await Promise.allSettled([this.read(id)]);
      if (copy.status === "rejected") continue;
      await this.#queue({ id, name: `Restored file.${imageExtension(reference.type ?? "") ?? "bin"}` }, copy.value);
    }
  }

  close(): void {
    clearInterval(this.#timer);
    this.#tabs.close();
  }

  async #queue(file: FileName, content: Blob): Promise<void> {
    const upload: Upload = { ...file, content };
    this.#uploads.set(file.id, upload);
    this.#emit("status");
    try {
      await this.outbox.put(file, content);
      upload.content = undefined;
    } catch (error) {
      const isFull = error instanceof DOMException && error.name === "QuotaExceededError";
      upload.error = isFull ? { code: "store/quota", meaning: error.message } : RemudaError.from(error);
    }
    this.#changed();
    this.#emit("available");
    this.#send();
  }

  /** Follows the outbox, which other tabs change too. */
  async #list(): Promise<void> {
    const stored = this.uploads.filter(({ content }) => !content);
    try {
      const files = new Map((await this.outbox.list()).map((file) => [file.id, file]));
      for (const upload of stored)
        if (!files.has(upload.id) && this.#uploads.get(upload.id) === upload) this.#uploads.delete(upload.id);
      for (const [id, file] of files) if (!this.#uploads.has(id)) this.#uploads.set(id, file);
    } catch (error) {
      // A browser without Cache Storage has stored nothing. Its new files are uploaded from memory.
      console.warn("The list of waiting files could not be read.", error);
    }
    this.#isListed = true;
    this.#emit("status");
  }

  #send(): void {
    this.#isDue = true;
    if (this.#isSending || !this.isOnline) return;
    this.#isSending = true;
    const round = async (): Promise<void> => {
      this.#isDue = false;
      await this.#list();
      const queue = this.uploads.filter(({ dueMs = 0 }) => dueMs <= Date.now()).values();
      const work = async (): Promise<void> => {
        for (const upload of queue) if (this.isOnline) await this.#attempt(upload);
      };
      await Promise.all(Array.from({ length: PARALLEL_UPLOADS }, work));
    };
    void navigator.locks.request(this.outbox.name, round).finally(() => {
      this.#isSending = false;
      if (this.#isDue) this.#send();
    });
  }

  async #attempt(upload: Upload): Promise<void> {
    try {
      const content = upload.content ?? (await this.outbox.get(upload.id));
      if (content) await this.#upload(upload, content);
      await this.discard(upload.id);
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      Object.assign(upload, { error, dueMs: Date.now() + (error.remedy === "retry" ? ROUND_MS : REFUSED_MS) });
      this.#emit("status");
    }
  }

  /** Resolves when the provider has the file, and its reference is stored as an edit of the tree. */
  async #upload({ id, name }: FileName, content: Blob): Promise<void> {
    const [remuda, options] = [await this.remuda, { retryMs: REQUEST_RETRY_MS }];
    await this.tree.whenLoaded;
    const [known] = await Promise.allSettled([this.#index.download(remuda, id, { ...options, cache: false })]);
    if (known.status === "rejected")
      this.#index.references.set(
        id,
        await putFile(remuda, content, { ...options, lane: LANE, type: imageType(name) ?? "" }),
      );
    await this.tree.whenStored();
  }

  #changed(): void {
    this.#tabs.postMessage(null);
    this.#emit("status");
  }

  #emit(name: "status" | "available"): void {
    this.dispatchEvent(new Event(name));
  }
}
