/** The keys of unfinished uploads, by which a later `putFile` of the same data resumes. */
import { jsonObject } from "../common/http.js";
import { type Row, rowId } from "../documents/row-store.js";
import { hold, lockName, untilAborted } from "../runtime/locks.js";
import { CHUNK_BYTES } from "./format.js";
import type { LocalStore } from "./local.js";

/** The provider deletes an upload a day after its last chunk. */
const KEEP_MS = 2 * 86_400_000;
const UPLOADS = "uploads";

export interface Unfinished {
  /** The lane, the size and the hash of the first chunk. Other data can have the same one. */
  fingerprint: string;
  key: string;
  hash: string;
}

/** The uploads that run in this page. Web Locks tell those of other tabs. */
const running = new Set<string>();

/** The record of one running upload. */
export class UploadRecord {
  #row: Row | undefined;

  /** The upload runs until `signal` is aborted. */
  constructor(
    private readonly local: LocalStore,
    private readonly signal: AbortSignal,
  ) {}

  /** Takes over an upload with this fingerprint that is not running. Two calls must not share a file. */
  async find(fingerprint: string): Promise<Unfinished | undefined> {
    return this.local.use(async (store) => {
      const rows = await store.read(UPLOADS, "state");
      const parsed = rows.map((row) => ({ row, upload: jsonObject(row.bytes) as unknown as Stored }));
      const expired = parsed.filter(({ upload }) => Math.abs(Date.now() - upload.atMs) > KEEP_MS).map(({ row }) => row);
      if (expired.length > 0) await store.write(UPLOADS, [], expired);
      for (const { row, upload } of parsed) {
        if (upload.fingerprint !== fingerprint || !(await this.#claim(row))) continue;
        // Its last holder may have finished since the first read.
        if (!(await store.read(UPLOADS, "state")).some(({ id }) => id === row.id)) continue;
        this.#row = row;
        return upload;
      }
      return undefined;
    });
  }

  /**
   * Runs `send` for a new upload of `size` bytes, which replaces the one that was found.
   * A single chunk leaves no part to resume after a reload. It is stored only after a failure, so that a retry is not charged again.
   */
  async during(upload: Unfinished, size: number, send: () => Promise<void>): Promise<void> {
    if (size > CHUNK_BYTES) return this.#save(upload).then(send);
    try {
      await send();
    } catch (thrown) {
      await this.#save(upload);
      throw thrown;
    }
  }

  async #save(upload: Unfinished): Promise<void> {
    const bytes = new TextEncoder().encode(JSON.stringify({ ...upload, atMs: Date.now() } satisfies Stored));
    const row: Row = { id: rowId(), kind: "state", bytes };
    await this.local.use(async (store) => {
      await this.#claim(row);
      await store.write(UPLOADS, [row], this.#row ? [this.#row] : []);
      this.#row = row;
    });
  }

  async delete(): Promise<void> {
    const row = this.#row;
    if (row) await this.local.use((store) => store.write(UPLOADS, [], [row]));
  }

  async #claim({ id }: Row): Promise<boolean> {
    if (running.has(id) || this.signal.aborted) return false;
    running.add(id);
    this.signal.addEventListener("abort", () => running.delete(id));
    const locks = globalThis.document && navigator.locks;
    return !locks || hold(locks, lockName("upload", id), { ifAvailable: true }, untilAborted(this.signal));
  }
}

type Stored = Unfinished & { atMs: number };
