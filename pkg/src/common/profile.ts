/** Where a client stores its data. */
import type { Abortable } from "./abort.js";

/** Durable storage in Node. It needs the package `better-sqlite3`. */
export interface StoragePath {
  /** A folder, created if necessary. It holds secret keys, and one process at a time may use it. */
  path: string;
}

/** The options of functions that use stored keys. */
export interface KeyOptions extends Abortable {
  /** @internal Gets a new key before its write has committed. */
  onAdded?(key: { publicKey: Uint8Array }): void;
  /** In Node, the folder that holds the keys. A browser has its own storage. */
  storage?: StoragePath;
  /** @internal */
  profile?: Profile | undefined;
}

/** @internal The databases and locks of a client: `globalThis` in a browser, and those of a storage folder in Node. */
export interface Profile {
  indexedDB: Pick<IDBFactory, "open">;
  IDBKeyRange: Pick<typeof IDBKeyRange, "bound">;
  navigator: { locks: Pick<LockManager, "request"> };
  /** A file can hold only the bytes of a key. A key that is read back is still not extractable. */
  needsExtractableKeys?: boolean;
  /** Deletes what only a folder stores of a user. */
  deleteSentMessages?(userId: string): void;
}
