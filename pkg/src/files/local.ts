/** Where a client stores cached files and unfinished uploads: beside the user's documents, which `signOut` deletes. */

import type { Remuda } from "../cbqs/remuda.js";
import { describe } from "../common/common-error.js";
import { RowStore } from "../documents/row-store.js";
import { fileError } from "./error.js";

const stores = new WeakMap<Remuda, RowStore>();

/** One call's use of the local store. The call must not fail with it, so its first failure is reported and ends its use. */
export class LocalStore {
  readonly #rows: RowStore;
  #hasFailed = false;

  constructor(readonly remuda: Remuda) {
    // The rows belong to no stream, so they outlive a recovery as references do.
    this.#rows = stores.get(remuda) ?? RowStore.confirmed(remuda, "files");
    stores.set(remuda, this.#rows);
  }

  /** Resolves to undefined if the store fails. A client that has ended may be signed out, so it stores nothing. */
  async use<T>(task: (rows: RowStore) => Promise<T>): Promise<T | undefined> {
    if (this.#hasFailed || this.remuda.ended) return undefined;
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
