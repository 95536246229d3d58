/**
 * The stored mark of a user's session on this device. A session starts with the user's first client, and signing out ends it.
 * A running worker learns that from its lock. A page that had no worker at that time learns it here.
 */
import { losses } from "../common/database.js";
import { RemudaError } from "../common/error.js";
import { type Table, UserStore } from "../keys/user-store.js";
import type { ServiceOptions } from "./service.js";

export class SessionMark {
  /** The database was closed from outside, so the session may have gone with it. */
  isEvicted = false;
  readonly #store: UserStore;
  readonly #rows: Table;
  #id: unknown;
  #lastSignOut: unknown;

  constructor(private readonly options: ServiceOptions) {
    this.#store = new UserStore(options);
    this.#rows = this.#store.table();
  }

  /** Each worker calls this once it holds the user's locks. Throws `client/signed-out`. */
  async check(): Promise<void> {
    const [id, signOut, all] = await Promise.all([
      this.#rows.get("session"),
      this.#store.lastSignOut(),
      indexedDB.databases?.(),
    ]);
    const hasEnded = this.#id && this.#id !== id;
    // A dead connection counts as an eviction too, and the user may sign out before the next worker starts.
    const hasSignedOut = !this.isEvicted || (signOut && signOut !== this.#lastSignOut);
    if (hasEnded && hasSignedOut) throw RemudaError.client("client/signed-out");
    if (hasEnded || (id && all?.every(({ name }) => name !== this.options.database))) losses.push("");
    [this.#id, this.#lastSignOut, this.isEvicted] = [id, signOut, false];
  }

  /** Call it once the worker has opened the database, so that a session without one means a loss. Returns that loss. */
  async join(): Promise<RemudaError | undefined> {
    this.#id ??= await this.#rows.add("session", crypto.randomUUID()).then(() => this.#rows.get("session"));
    return losses.splice(0).map((cause) => RemudaError.client("client/data-lost", cause))[0];
  }
}
