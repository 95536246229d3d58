/**
 * A user's session on this device. It starts with the user's first client, and signing out ends it.
 * A running worker learns that from its lock. A page that had no worker at that time learns it here.
 */
import { losses } from "../common/database.js";
import { RemudaError } from "../common/error.js";
import { userPrefix, withVaultStore } from "../keys/member-vault.js";
import type { ServiceOptions } from "./service.js";

export class Session {
  /** The database was closed from outside, so the session may have gone with it. */
  isEvicted = false;
  readonly #row: string;
  #id: unknown;

  constructor(private readonly options: ServiceOptions) {
    this.#row = `${userPrefix(options.database, `${options.user}`)}session`;
  }

  /** Each worker calls this once it holds the user's locks. Throws `client/signed-out`. */
  async check(): Promise<void> {
    const [id, all] = await Promise.all([withVaultStore((store) => store.get(this.#row)), indexedDB.databases?.()]);
    const hasEnded = this.#id && this.#id !== id;
    if (hasEnded && !this.isEvicted) throw RemudaError.client("client/signed-out");
    if (hasEnded || (id && all?.every(({ name }) => name !== this.options.database))) losses.push("");
    [this.#id, this.isEvicted] = [id, false];
  }

  /** Call it once the worker has opened the database, so that a session without one means a loss. Returns that loss. */
  async join(): Promise<RemudaError | undefined> {
    this.#id ??= await withVaultStore((store) =>
      store.add(this.#row, crypto.randomUUID()).then(() => store.get(this.#row)),
    );
    return losses.splice(0).map((cause) => RemudaError.client("client/data-lost", cause))[0];
  }
}
