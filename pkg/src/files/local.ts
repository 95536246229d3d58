/** Where a client stores cached files, queued files and unfinished uploads: beside the user's documents, which `signOut` deletes. */

import type { Remuda } from "../cbqs/page/remuda.js";
import { describe } from "../common/common-error.js";
import type { RowStore } from "../documents/row-store.js";
import { rowsOf } from "../unsent/files.js";
import { fileError } from "./error.js";

/** One call's use of the local store. The call must not fail with it, so its first failure is reported and ends its use. */
export class LocalStore {
  readonly #rows: RowStore;
  #hasFailed = false;

  constructor(readonly remuda: Remuda) {
    this.#rows = rowsOf(remuda);
  }

  /** Resolves to undefined if the store fails. A client that has ended may be signed out, so it stores nothing. */
  async use<T>(task: (rows: RowStore) => Promise<T>): Promise<T | undefined> {
    return this.remuda.ended ? undefined : this.read(task);
  }

  /** For a task that stores nothing. It also runs after a halt, so that a removed member can save their queued files. */
  async read<T>(task: (rows: RowStore) => Promise<T>): Promise<T | undefined> {
    if (this.#hasFailed || this.remuda.hasLostUser || this.remuda.port.isClosed) return undefined;
    try {
      return await task(this.#rows);
    } catch (thrown) {
      if (!this.#hasFailed && !this.remuda.ended)
        this.remuda.report(fileError("client/file-cache", describe(thrown), thrown));
      this.#hasFailed = true;
      return undefined;
    }
  }
}
