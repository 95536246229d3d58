/**
 * The page's part of deleting a user's records, so that a sign-out needs no WebAssembly. It knows only the users' key prefixes.
 * `crate/web/src/database/{sessions,users}.rs` check the same tombstones, and delete the data that has no prefix.
 */
import { Database } from "../../common/database.js";
import { RemudaError } from "../../common/error.js";
import { bytesToHex } from "../../common/hex.js";
import type { Profile } from "../../common/profile.js";
import { SessionEnded, tombstone } from "../../common/tombstone.js";
import { DATABASE_VERSION } from "../database-version.js";
import { hash } from "./registry.js";

/** Every write starts with one of these, so each has its own tombstones. */
const GUARDED = ["positions", "outbox", "ordered"];
const STORES = ["meta", ...GUARDED, "rows", "catalog"];
const PREFIXED = 0xff;
/** Sorts after every key. */
const END = new Uint8Array(128).fill(0xff);
const ADOPTION = new TextEncoder().encode("adoption");
/** Deleting a range is one request, however many rows it covers. */
const TICKS = 80;

const userHash = (user: string): Uint8Array => hash(`remuda/user/v1${user}`);
const prefixOf = (user: string): Uint8Array => Uint8Array.of(PREFIXED, ...userHash(user).subarray(0, 16));
/** Tells the next handle of this user to delete their data without a prefix. */
const markOf = (user: string): string => `leftovers/${bytesToHex(prefixOf(user))}`;

export class Records {
  readonly #database: Database;

  constructor(
    name: string,
    private readonly profile: Profile,
  ) {
    this.#database = new Database(name, STORES, profile, TICKS);
  }

  /** Adds the session's tombstone, and deletes the rows of these names. Does nothing if the tombstone exists. */
  async delete(session: string, names: string[]): Promise<void> {
    const work = (meta: IDBObjectStore, connection: IDBDatabase, isFull: boolean): void => {
      if (connection.version > DATABASE_VERSION) throw newerVersion();
      for (const name of STORES.filter((it) => Array.from(connection.objectStoreNames).includes(it))) {
        const store = meta.transaction.objectStore(name);
        if (!isFull && GUARDED.includes(name)) store.put(true, tombstone(session));
        for (const user of names) store.delete(this.#under(prefixOf(user)));
      }
      // With a full disk, only a user who has such data gets this mark.
      for (const user of isFull ? withLeftovers : names) meta.put(true, markOf(user));
    };
    const withLeftovers = await this.#withLeftovers(names);
    await this.#database.transact("readwrite", work, { ends: [session] }).catch(explain);
  }

  /** The ids of the streams that these users have adopted from database version 2. */
  async adoptedStreams(names: string[]): Promise<string[]> {
    const read = this.#database.transact("readonly", (meta) => meta.getAll(this.#under(ADOPTION)));
    const rows: Uint8Array[] = (await read.catch(explain))?.result ?? [];
    const hashes = names.map((name) => bytesToHex(userHash(name)));
    // A row ends with the hashes of the user and of the stream, and the stream's id.
    const own = rows.filter((row) => hashes.includes(bytesToHex(row.subarray(-96, -64))));
    return own.map((row) => bytesToHex(row.subarray(-32)));
  }

  /** The signed-out users among these whose data without a prefix is still there. */
  async markedLeftovers(names: string[]): Promise<string[]> {
    const marked: string[] = [];
    for (const name of names) {
      const read = this.#database.transact("readonly", (meta) => meta.get(markOf(name)));
      if ((await read.catch(explain))?.result) marked.push(name);
    }
    return this.#withLeftovers(marked);
  }

  async #withLeftovers(names: string[]): Promise<string[]> {
    const found: string[] = [];
    for (const name of names) {
      const hasSources = name === "default" && (await this.#hasUnprefixedSources());
      if (hasSources || (await this.adoptedStreams([name])).length > 0) found.push(name);
    }
    return found;
  }

  close(): void {
    this.#database.close();
  }

  async #hasUnprefixedSources(): Promise<boolean> {
    const range = this.profile.IDBKeyRange.bound(Uint8Array.of(0), Uint8Array.of(PREFIXED));
    const read = this.#database.transact("readonly", (meta) =>
      meta.transaction.objectStore("ordered").getAllKeys(range, 1),
    );
    return Boolean((await read.catch(explain))?.result.length);
  }

  #under(prefix: Uint8Array): IDBKeyRange {
    return this.profile.IDBKeyRange.bound(prefix, Uint8Array.of(...prefix, ...END));
  }
}

function newerVersion(): RemudaError {
  const meaning = "A newer release wrote this database. Reload the page, or upgrade the program.";
  return new RemudaError({ code: "store/newer-version", remedy: "surface", meaning });
}

function explain(cause: Error): undefined {
  // A database of an early version lacks some object stores, and so has no rows there.
  if (cause instanceof SessionEnded || cause?.name === "NotFoundError") return undefined;
  if (RemudaError.is(cause)) throw cause;
  const meaning = "The stored records could not be deleted. Close any tab of this site that hangs, and sign out again.";
  const code = cause?.name === "QuotaExceededError" ? "store/quota" : "store/unavailable";
  throw new RemudaError({ code, remedy: "surface", meaning, details: String(cause) }, { cause });
}
