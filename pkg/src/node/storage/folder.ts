/// <reference types="node" />
/** A storage folder in the application's thread. It is locked while a client or a transaction uses it. */
import { invalid } from "../../common/arguments.js";
import type { Profile, StoragePath } from "../../common/profile.js";
import { ClientThread } from "../spawn.js";
import { SqliteFactory } from "./factory.js";
import { lockFolder, prepareFolder } from "./folder-lock.js";
import { KeyRange } from "./keys.js";
import { ThreadLocks } from "./locks.js";
import { deleteSentMessages } from "./sent-file.js";
import type { Location } from "./sqlite.js";
import { findDriver } from "./sqlite.js";

const folders = new Map<string, Folder>();
let driver: string | undefined;

export class Folder {
  readonly thread: ClientThread;
  readonly #factory: SqliteFactory;
  #profile: Profile | undefined;
  #holders = 0;
  #unlock: (() => void) | undefined;

  private constructor(readonly location: Location) {
    this.thread = new ClientThread(location);
    this.#factory = new SqliteFactory(location, this.hold);
  }

  /** The folder that `storage` names. Throws `client/invalid-argument` or `store/unavailable`. */
  static at(storage: unknown): Folder {
    if (typeof storage !== "object" || storage === null)
      throw invalid("storage", '`{ path }` or "memory" in Node', storage);
    const { path } = storage as StoragePath;
    if (typeof path !== "string" || path === "") throw invalid("storage.path", "the path of a folder", path);
    driver ??= findDriver();
    const real = prepareFolder(path);
    const folder = folders.get(real) ?? new Folder({ folder: real, driver });
    folders.set(real, folder);
    return folder;
  }

  /** A new object after each unlock, because anything that was cached for the last one may be out of date. */
  get profile(): Profile {
    this.#profile ??= {
      indexedDB: this.#factory,
      IDBKeyRange: KeyRange,
      navigator: { locks: new ThreadLocks() },
      needsExtractableKeys: true,
      deleteSentMessages: (user: string) => deleteSentMessages(this.location, user),
    } as unknown as Profile;
    return this.#profile;
  }

  /** Locks the folder until the result is called. Throws `store/unavailable`, `store/blocked` or `store/corrupt`. */
  readonly hold = (): (() => Promise<void>) => {
    this.#unlock ??= lockFolder(this.location);
    this.#holders += 1;
    let released: Promise<void> | undefined;
    return () => (released ??= this.#release());
  };

  async #release(): Promise<void> {
    if (--this.#holders > 0) return;
    await this.thread.stop();
    if (this.#holders > 0) return;
    this.#factory.closeFiles();
    this.#unlock?.();
    this.#unlock = this.#profile = undefined;
  }
}
