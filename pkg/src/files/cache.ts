/** A bounded cache of encrypted chunks. The least recently used files leave first. Readers verify what it returns. */

import type { RowStore } from "../documents/row-store.js";
import type { Change, RowKey } from "../documents/table.js";
import { chunkIndexes, type FileId, type Manifest } from "./format.js";
import type { LocalStore } from "./local.js";

/** A small file counts as this much, which bounds the number of entries. */
const MIN_ENTRY_BYTES = 64 << 10;
/** A client lists the cache's files again when it has filled this share of the cache. An eviction frees that much more. */
const SPARE_SHARE = 1 / 64;

/** The bytes that each client may add before it lists the files again. */
const spareBytes = new WeakMap<RowStore, number>();

/** A file's manifest, or the index of a chunk. */
export type Part = "manifest" | number;

export interface Entry extends FileId {
  version: 1;
  usedAtMs: number;
  /** The stream in which it was last used. Release 0.7.0 stored none. */
  streamId?: string;
}

/** The cached parts of one file. */
export class CachedFile {
  readonly #limit: number;
  readonly #isUsed: boolean;
  #isEntered = false;

  constructor(
    private readonly local: LocalStore,
    private readonly file: FileId,
    isWanted = true,
  ) {
    this.#limit = local.remuda.session.store.cacheBytes;
    this.#isUsed = isWanted && file.size <= this.#limit;
  }

  async read(part: Part): Promise<Uint8Array | undefined> {
    if (!this.#isUsed) return undefined;
    const rows = await this.local.use((store) => store.table.values(partKey(store, this.file.hash, part)));
    return rows?.[0] instanceof Uint8Array ? rows[0] : undefined;
  }

  /**
   * Stores verified chunks by their index, and marks the file as used. The entry and the manifest are written with them,
   * so an eviction by another tab leaves no chunk without those.
   */
  async write(manifest: Manifest, chunks: Map<number, Uint8Array>): Promise<void> {
    if (!this.#isUsed) return;
    const isFirst = !this.#isEntered;
    this.#isEntered = true;
    const parts: [Part, Uint8Array][] = [["manifest", manifest.bytes], ...chunks];
    await this.#put((store) => parts.map(([part, bytes]) => [partKey(store, manifest.hash, part), bytes]));
    const isLast = chunks.has(chunkIndexes(manifest.size).length - 1);
    if (isFirst || isLast) await this.local.use((store) => this.#evict(store));
  }

  /** Marks a file whose manifest was found as used. */
  async touch(): Promise<void> {
    await this.#put(() => []);
  }

  #put(parts: (store: RowStore) => Change[]): Promise<unknown> {
    const { hash, size } = this.file;
    const { streamId } = this.local.remuda.session;
    const entry: Entry = { version: 1, hash, size, usedAtMs: Date.now(), streamId };
    return this.local.use((store) => store.table.write([[entryKey(store, hash), entry], ...parts(store)]));
  }

  async #evict(store: RowStore): Promise<void> {
    const spare = (spareBytes.get(store) ?? 0) - charge(this.file);
    spareBytes.set(store, spare);
    if (spare >= 0) return;
    const entries = await cachedFiles(store);
    const others = entries.filter(({ hash }) => hash !== this.file.hash).sort((a, b) => a.usedAtMs - b.usedAtMs);
    const mostSpare = this.#limit * SPARE_SHARE;
    let free = others.reduce((left, entry) => left - charge(entry), this.#limit - charge(this.file));
    const wanted = free < 0 ? mostSpare : 0;
    const evicted: Entry[] = [];
    for (const entry of others) {
      if (free >= wanted) break;
      evicted.push(entry);
      free += charge(entry);
    }
    await remove(store, evicted);
    spareBytes.set(store, Math.min(free, mostSpare));
  }
}

function charge({ size }: FileId): number {
  return Math.max(size, MIN_ENTRY_BYTES);
}

export async function uncache(local: LocalStore, hash: string): Promise<void> {
  await local.use(async (store) => remove(store, await store.table.values<Entry>(entryKey(store, hash))));
}

export function cachedFiles({ table, owner }: RowStore): Promise<Entry[]> {
  return table.values<Entry>([owner, "entries"]);
}

export async function remove(store: RowStore, entries: Entry[]): Promise<void> {
  const keys = entries.flatMap(({ hash, size }) => [
    entryKey(store, hash),
    ...["manifest" as const, ...chunkIndexes(size)].map((part) => partKey(store, hash, part)),
  ]);
  if (keys.length > 0) await store.table.write(keys.map((key) => [key, undefined]));
}

function entryKey({ owner }: RowStore, hash: string): RowKey {
  return [owner, "entries", hash];
}

function partKey({ owner }: RowStore, hash: string, part: Part): RowKey {
  return [owner, "parts", hash, String(part)];
}
