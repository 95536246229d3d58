/** Files that are stored on the device first, and uploaded while the client is connected. */

import type { Remuda } from "../cbqs/page/remuda.js";
import { type Abortable, abortable } from "../common/abort.js";
import { invalid, toHex, toOptions } from "../common/arguments.js";
import { onOnline } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { allowProxy } from "../common/proxy.js";
import type { Backlog } from "../runtime/unsent-work.js";
import { type FileWork, files as queued, removeFile } from "../unsent/files.js";
import { batchesOf } from "./batches.js";
import { uncache } from "./cache.js";
import { fileError } from "./error.js";
import { type FileReference, Manifest, toHash } from "./format.js";
import { LocalStore } from "./local.js";
import { deleteUpload } from "./manage.js";
import { encrypt, toLabels, toSource } from "./prepare.js";
import { type Discarded, type Entry, QueueStore } from "./queue-store.js";
import { Transfer } from "./transfer.js";
import { type PutFileOptions, send } from "./upload.js";
import { UploadTurns } from "./upload-turns.js";

/** A large file then does not hold up the others. */
const PARALLEL_UPLOADS = 2;
const RETRY_MS = 5_000;
/** The pause after a refusal that a quick retry would not change. */
const REFUSED_MS = 120_000;

/** A file that waits for its upload. */
export interface QueuedFile {
  reference: FileReference;
  /** The lane's name or id, as `add` was given it. */
  lane: string;
  /** Why this tab's last attempt failed. The file stays queued and is retried. Being offline is no error. */
  error: RemudaError | null;
}

/** Options of `fileQueue`. */
export interface FileQueueOptions extends Abortable {
  /** Runs in the tab that has uploaded a file. The file stays queued until this succeeds, so it may run more than once. */
  onUploaded?(reference: FileReference): unknown;
}

const queues = new WeakMap<Remuda, Promise<FileQueue>>();

/**
 * Opens the user's queue of files for this stream, and uploads them until the client ends. Call it at every start.
 * A client has one queue, which has the options of the first call.
 *
 * Throws `client/invalid-argument`, `client/document-store`, or the reason of `signal`.
 */
export async function fileQueue(remuda: Remuda, options: FileQueueOptions = {}): Promise<FileQueue> {
  if (!remuda?.session) throw invalid("remuda", "the result of `await connect(…)`", remuda);
  const { onUploaded } = toOptions(options);
  if (onUploaded !== undefined && typeof onUploaded !== "function")
    throw invalid("onUploaded", "a function", onUploaded);
  const forget = (thrown: unknown): never => {
    queues.delete(remuda);
    throw thrown;
  };
  return abortable(options, () => {
    const opening = queues.get(remuda) ?? FileQueue.open(remuda, options).catch(forget);
    queues.set(remuda, opening);
    return opening;
  });
}

/** The files that one user's tabs have queued. It emits `change` when `files` changes. Made by `fileQueue`. */
export class FileQueue extends EventTarget {
  readonly #remuda: Remuda;
  readonly #options: FileQueueOptions;
  readonly #store: QueueStore;
  readonly #turns: UploadTurns;
  /** Both maps are by hash. */
  readonly #uploads = new Map<string, Transfer>();
  readonly #pauses = new Map<string, { untilMs: number; error: RemudaError | null }>();
  #uploadChecks = 0;
  #isDeleting = false;
  #entries: FileWork<FileReference>[] = [];
  #files: readonly QueuedFile[] = [];
  #turn: Promise<unknown> = Promise.resolve();
  /** A read of the entries that has not started yet. */
  #nextRead: Promise<void> | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  private constructor(remuda: Remuda, options: FileQueueOptions) {
    super();
    allowProxy(this);
    this.#remuda = remuda;
    this.#options = options;
    this.#store = new QueueStore(remuda);
    this.#turns = new UploadTurns(remuda, this.#store);
  }

  /** @internal Use `fileQueue`. */
  static async open(remuda: Remuda, options: FileQueueOptions): Promise<FileQueue> {
    const queue = new FileQueue(remuda, options);
    const end = new AbortController();
    if (!remuda.ended) queue.#follow(end);
    try {
      await new LocalStore(remuda).use(() => queue.#store.sweep());
      await queue.#read();
    } catch (thrown) {
      end.abort();
      throw thrown;
    }
    remuda.unsent.watch("files", () => queue.#backlog());
    return queue;
  }

  /** The files that the provider does not have yet, oldest first. Each change makes a new array. */
  get files(): readonly QueuedFile[] {
    return this.#files;
  }

  /**
   * Encrypts a file and stores it on this device, also offline. `getFile` reads the returned reference here at once.
   * Other members' reads wait for the upload, for at most their `retryMs`.
   *
   * Throws, with nothing queued: `store/quota`, `client/document-store`, `client/file-too-large`, `client/file-changed`,
   * `client/invalid-argument`, the error that ended the client, or the reason of `signal`.
   */
  async add(
    data: Blob | ArrayBuffer | ArrayBufferView | string,
    options: Pick<PutFileOptions, "lane" | "name" | "type" | "signal">,
  ): Promise<FileReference> {
    const transfer = new Transfer(this.#remuda, options);
    const [source, labels, { lane }] = [toSource(data), toLabels(data, options), options];
    // This refuses a lane that the upload could never resolve.
    await this.#remuda.lane(lane, transfer);
    const file = await encrypt(transfer, source);
    const { hash, size } = file.manifest;
    const reference: FileReference = { version: 1, hash, key: file.key, size, ...labels, queued: true };
    await this.#store.add({ reference, lane }, file, transfer.signal);
    await this.#refresh();
    this.#remuda.unsent.changed();
    return reference;
  }

  /** Resolves when `files` is empty. It waits while offline. Rejects with a file's refusal, the error that ended the client, or the reason of `signal`. */
  async whenUploaded(options: Abortable = {}): Promise<void> {
    await abortable(options, () => this.#read());
    while (this.#files.length > 0 || this.#remuda.hasLostUser) {
      const obstacle = this.#remuda.ended ?? this.#files.find(({ error }) => error && error.remedy !== "retry")?.error;
      if (obstacle) throw obstacle;
      await abortable(options, () => new Promise((wake) => this.addEventListener("change", wake, { once: true })));
    }
  }

  /** Tries the failed uploads again now. */
  retry(): void {
    this.#pauses.clear();
    this.#show();
    void this.#refresh();
  }

  /**
   * Deletes a queued file, also offline. A file that is not queued stays. Other members' reads of it end once a queue of this user's device is connected.
   * Throws `client/invalid-argument`, `client/document-store`, or the reason of `signal`.
   */
  async discard(reference: { hash: string }, options: Abortable = {}): Promise<void> {
    const hash = toHash(toOptions(reference, "reference").hash, "reference.hash");
    await abortable(options, () => this.#store.discard(hash));
    await abortable(options, () => this.#read());
  }

  get #isConnected(): boolean {
    return this.#remuda.status.connection === "open" && !this.#remuda.session.hold?.isActive;
  }

  #backlog(): Backlog {
    const count = this.#files.length;
    const refusals = this.#files.flatMap(({ error }) => (error && error.remedy !== "retry" ? error : []));
    const { ended } = this.#remuda;
    // An upload has its own time limits, so a first attempt that is still running counts as progress.
    const isUploading = this.#isConnected && [...this.#uploads.keys()].some((hash) => !this.#pauses.has(hash));
    const progress = isUploading ? `${++this.#uploadChecks}` : "";
    return { count, blocked: ended ? count : refusals.length, progress, error: ended ?? refusals[0] };
  }

  #follow(end: AbortController): void {
    const [remuda, { signal }] = [this.#remuda, end];
    let wasConnected = this.#isConnected;
    const look = (): void => {
      if (remuda.ended) {
        end.abort();
        clearTimeout(this.#timer);
        this.#show(true);
      } else if (this.#isConnected && !wasConnected) this.retry();
      wasConnected = this.#isConnected;
    };
    remuda.addEventListener("status", look);
    // A confirmation, and any change of the user's rights, comes with a grant.
    remuda.addEventListener("grant", () => this.retry(), { signal });
    remuda.addEventListener("settled", () => void this.#refresh(), { signal });
    const stopListening = onOnline(() => this.retry());
    signal.addEventListener("abort", stopListening);
    this.#turns.listen(signal);
    this.#store.watch(() => void this.#refresh(), signal);
  }

  #read(): Promise<void> {
    this.#nextRead ??= this.#turn.then(async () => {
      this.#nextRead = undefined;
      this.#entries = (await queued.list(this.#remuda)) as FileWork<FileReference>[];
      this.#entries.sort((one, other) => (one.row.id < other.row.id ? -1 : 1));
      const hashes = new Set(this.#entries.map(({ reference }) => reference.hash));
      for (const [hash, transfer] of this.#uploads) if (!hashes.has(hash)) transfer.end();
      for (const hash of this.#pauses.keys()) if (!hashes.has(hash)) this.#pauses.delete(hash);
      this.#show();
      this.#startUploads();
      if (this.#isConnected) await this.#startDeletions();
    });
    this.#turn = Promise.allSettled([this.#nextRead]);
    return this.#nextRead;
  }

  async #refresh(): Promise<void> {
    if (this.#remuda.ended) return;
    await this.#read().catch((thrown: unknown) => {
      this.#report(thrown);
      this.#refreshLater();
    });
  }

  #refreshLater(): void {
    clearTimeout(this.#timer);
    if (!this.#remuda.ended) this.#timer = setTimeout(() => void this.#refresh(), RETRY_MS);
  }

  /** A confirmed page does not start to show the files that an unconfirmed one holds, because they may be another user's. */
  #show(hasEnded = false): void {
    const { hold } = this.#remuda.session;
    const shown = new Set(this.#files.map(({ reference }) => reference.hash));
    const isShown = ({ reference, page }: FileWork): unknown =>
      !page || page === hold?.page || shown.has(reference.hash) || (hold?.isActive && !hold.hidden.includes(page));
    const files = (this.#remuda.hasLostUser ? [] : this.#entries)
      .filter(isShown)
      .map(({ reference, lane }) => ({ reference, lane, error: this.#pauses.get(reference.hash)?.error ?? null }));
    const summary = (list: readonly QueuedFile[]): string => `${list.map((it) => [it.reference.hash, it.error?.code])}`;
    if (!hasEnded && summary(files) === summary(this.#files)) return;
    this.#files = files;
    this.dispatchEvent(new Event("change"));
  }

  #startUploads(): void {
    if (!this.#isConnected || this.#entries.length === 0) return;
    this.#refreshLater();
    for (const entry of this.#entries) {
      const { hash } = entry.reference;
      const isDue = !entry.page && (this.#pauses.get(hash)?.untilMs ?? 0) <= performance.now();
      if (isDue && !this.#uploads.has(hash) && this.#uploads.size < PARALLEL_UPLOADS) void this.#attempt(entry);
    }
  }

  /** Readers would otherwise wait for a discarded file, and its uploaded chunks would use the quota for a day. */
  async #startDeletions(): Promise<void> {
    if (this.#isDeleting) return;
    const [file] = await this.#store.discarded();
    if (file) void this.#delete(file);
  }

  async #delete({ hash, forget }: Discarded): Promise<void> {
    this.#isDeleting = true;
    try {
      await uncache(new LocalStore(this.#remuda), hash);
      await deleteUpload(new Transfer(this.#remuda, {}), hash).catch((thrown: unknown) => {
        if (this.#remuda.ended || RemudaError.from(thrown).remedy === "retry") throw thrown;
        // The provider would refuse a repetition too.
        this.#report(thrown);
      });
      await forget();
      void this.#refresh();
    } catch (thrown) {
      if (this.#isConnected) this.#report(thrown);
      this.#refreshLater();
    } finally {
      this.#isDeleting = false;
    }
  }

  /** If another tab is uploading the file, this one looks again after a pause. */
  async #attempt(entry: Entry): Promise<void> {
    const [{ hash }, transfer] = [entry.reference, new Transfer(this.#remuda, {})];
    this.#uploads.set(hash, transfer);
    const error = await this.#turns.take(hash, () => this.#upload(entry, transfer)).then(() => null, RemudaError.from);
    const pauseMs = error && error.remedy !== "retry" ? REFUSED_MS : RETRY_MS;
    this.#pauses.set(hash, { untilMs: performance.now() + pauseMs, error: this.#isConnected ? error : null });
    this.#uploads.delete(hash);
    await this.#refresh();
  }

  async #upload({ reference, lane }: Entry, transfer: Transfer): Promise<void> {
    const { hash, key } = reference;
    const damaged = (): RemudaError => fileError("client/file-corrupt", "its queued copy is damaged");
    const bytes = await this.#store.read(hash, "manifest");
    const manifest = bytes && (await Manifest.verify(bytes, reference));
    if (!manifest) throw damaged();
    const chunkAt = async (index: number): Promise<Uint8Array> => {
      const chunk = await this.#store.read(hash, index);
      if (!chunk || !(await manifest.lists(index, chunk))) throw damaged();
      return chunk;
    };
    const batches = batchesOf(manifest.size);
    const readBatch = (batch: number): Promise<Uint8Array[]> => Promise.all((batches[batch] as number[]).map(chunkAt));
    const laneId = toHex(await this.#remuda.lane(lane, transfer));
    await send(transfer, new LocalStore(this.#remuda), { key, manifest, readBatch }, laneId, { lane });
    transfer.signal.throwIfAborted();
    await this.#options.onUploaded?.(reference);
    await removeFile(this.#remuda, hash);
  }

  readonly #report = (thrown: unknown): void => {
    if (!this.#remuda.ended) this.#remuda.report(thrown);
  };
}
