/** Writes and reads a user's queued files. `unsent/files.ts` describes their rows. */
import type { Remuda } from "../cbqs/page/remuda.js";
import { whileHeld } from "../cbqs/page/session.js";
import { type Row, type RowStore, rowId } from "../documents/row-store.js";
import type { Change, RowKey } from "../documents/table.js";
import type { Locks } from "../runtime/locks.js";
import { announceQueue, entryKeys, PARTS, QUEUE_CHANGE, queueName, removeFile, rowsOf } from "../unsent/files.js";
import { batchesOf } from "./batches.js";
import type { Part } from "./cache.js";
import type { FileReference } from "./format.js";
import type { Prepared } from "./prepare.js";

/** Such a row names a file whose deletion the provider has not heard of yet. */
const DISCARDED = "discarded";

/** The content of an entry's row. */
export interface Entry {
  reference: FileReference;
  /** A name or an id, as the application gave it. */
  lane: string;
}

export interface Discarded {
  hash: string;
  /** Call it once the provider has answered the deletion. */
  forget(): Promise<void>;
}

/** The id of an entry's row ends with the file's hash. */
const hashIn = (id: string | undefined): string | undefined => id?.slice(-64);
const deletion = (key: RowKey): Change => [key, undefined];

export class QueueStore {
  readonly #rows: RowStore;
  readonly #name: string;

  constructor(private readonly remuda: Remuda) {
    this.#rows = rowsOf(remuda);
    this.#name = queueName(remuda);
  }

  /** An encrypted part. Readers verify it. */
  async read(hash: string, part: Part): Promise<Uint8Array | undefined> {
    return (await this.#rows.table.values<Uint8Array>(this.#key(hash, String(part))))[0];
  }

  /** The entry is written last, so a listed file is complete. */
  async add(entry: Entry, { manifest, readBatch }: Prepared, signal: AbortSignal): Promise<void> {
    const check = (): void => {
      signal.throwIfAborted();
      if (this.remuda.ended) throw this.remuda.ended;
    };
    await this.locked(PARTS, { mode: "shared" }, async () => {
      try {
        const put = (part: Part, bytes: unknown): Change => [this.#key(manifest.hash, String(part)), bytes];
        for (const [batch, indexes] of batchesOf(manifest.size).entries()) {
          const chunks = await readBatch(batch);
          check();
          const changes = indexes.map((index, at) => put(index, chunks[at]));
          await this.#rows.table.write(batch === 0 ? [put("manifest", manifest.bytes), ...changes] : changes);
        }
        check();
        await this.#writeEntry(entry);
      } catch (thrown) {
        // If this fails too, the next `sweep` deletes them.
        await Promise.allSettled([this.#deleteParts(manifest.hash)]);
        throw thrown;
      }
    });
    announceQueue(this.remuda);
  }

  discard(hash: string): Promise<void> {
    const mark = ([owner = "", , streamId = ""]: RowKey): Change => [
      [owner, DISCARDED, streamId, hash],
      { version: 1 },
    ];
    return removeFile(this.remuda, hash, (entries) => entries.map(mark));
  }

  /** The discarded files of this stream, and of those that it has replaced. */
  async discarded(): Promise<Discarded[]> {
    const { table, owner } = this.#rows;
    const { streamId, predecessors } = this.remuda.session;
    const keys = await table.keys([owner, DISCARDED]);
    return keys
      .filter(([, , id = ""]) => id === streamId || predecessors.includes(id))
      .map((key) => ({ hash: key.at(-1) as string, forget: () => table.write([deletion(key)]) }));
  }

  /** Deletes parts without an entry. Their page ended while it stored them, or their entry was another user's. */
  sweep(): Promise<void> {
    return this.locked(PARTS, { ifAvailable: true }, async () => {
      const listed = new Set((await entryKeys(this.#rows)).map(([, , , id]) => hashIn(id)));
      const orphans = (await this.#rows.table.keys(this.#key())).filter(([, , hash]) => !listed.has(hash));
      if (orphans.length > 0) await this.#rows.table.write(orphans.map(deletion));
    });
  }

  /** Runs `task` under a lock of the user's tabs, unless `ifAvailable` finds it taken. A Node client in memory needs none. */
  locked(name: string, options: Parameters<Locks["request"]>[1], task: () => Promise<void>): Promise<void> {
    const locks = this.remuda.session.store.profile.navigator?.locks as Pick<Locks, "request"> | undefined;
    return locks ? locks.request(this.#name + name, options, async (lock) => (lock ? task() : undefined)) : task();
  }

  /** Calls `changed` after any tab has added or removed an entry. */
  watch(changed: () => void, signal: AbortSignal): void {
    const tabs = this.remuda.session.store.channel(this.#name);
    tabs?.addEventListener("message", changed);
    signal.addEventListener("abort", () => tabs?.close());
    this.remuda.addEventListener(QUEUE_CHANGE, changed, { signal });
  }

  async #writeEntry(entry: Entry): Promise<void> {
    const { hold, streamId } = this.remuda.session;
    const [id, bytes] = [rowId() + entry.reference.hash, new TextEncoder().encode(JSON.stringify(entry))];
    const row: Row = hold?.isActive ? { id, bytes, kind: "disputed", page: hold.page } : { id, bytes, kind: "edit" };
    await whileHeld(hold, this.#rows.write(streamId, [row]));
  }

  async #deleteParts(hash: string): Promise<void> {
    const { table } = this.#rows;
    const parts = await table.keys(this.#key(hash));
    await table.write(parts.map(deletion));
  }

  #key(...parts: string[]): RowKey {
    return [this.#rows.owner, PARTS, ...parts];
  }
}
