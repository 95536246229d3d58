/** The last answer of an access endpoint, for an offline start. It is stored wrapped, because it can hold data keys. */
import { RemudaError } from "../common/error.js";
import { jsonObject } from "../common/http.js";
import type { Profile } from "../common/profile.js";
import { transferKey, userPrefix, withVaultStore } from "../keys/member-vault.js";
import type { Wrapped } from "../keys/wrapping.js";
import { unwrap, wrap } from "../keys/wrapping.js";
import type { AccessAnswer } from "./types.js";

/** `previous` is the last answer that named another stream. `disputed` holds changes whose author is unknown. */
type Slot = "current" | "previous" | "disputed";

/** The user whom an endpoint last named for the keys called `keyName`. */
export async function lastUser(database: string, keyName: string, profile?: Profile): Promise<string> {
  const row = await withVaultStore((store) => store.get(`${userPrefix(database, keyName)}user`), profile);
  return (row as { user: string } | undefined)?.user ?? keyName;
}

export function setLastUser(database: string, keyName: string, user: string, profile?: Profile): Promise<void> {
  return withVaultStore((store) => store.put(`${userPrefix(database, keyName)}user`, { version: 1, user }), profile);
}

/** The start of the rows that name a user's partitions. A partition stores the records of one access URL apart. */
export function partitionPrefix(database: string, user: string): string {
  return `${userPrefix(database, user)}partition:`;
}

/** The answers of one endpoint to one user. Signing out deletes them. */
export class AccessCache {
  readonly #prefix: string;
  readonly #profile: Profile | undefined;

  constructor(database: string, user: string, url: URL, profile?: Profile) {
    this.#profile = profile;
    this.#prefix = `${userPrefix(database, user)}access:${url.href}:`;
  }

  async get(slot: Slot): Promise<AccessAnswer | null> {
    const entry = this.#prefix + slot;
    const row = (await withVaultStore((store) => store.get(entry), this.#profile)) as Wrapped | undefined;
    if (!row) return null;
    const bytes = await unwrap(await transferKey(this.#profile), row, entry).catch(async (thrown: unknown) => {
      await this.delete(slot);
      throw RemudaError.client("client/key-not-kept", "the cached access was deleted; connect again", thrown);
    });
    return jsonObject(bytes) as AccessAnswer | null;
  }

  delete(slot: Slot): Promise<void> {
    return withVaultStore((store) => store.delete(this.#prefix + slot), this.#profile);
  }

  async put(slot: Slot, answer: AccessAnswer): Promise<void> {
    const entry = this.#prefix + slot;
    const wrapped = await wrap(
      await transferKey(this.#profile),
      new TextEncoder().encode(JSON.stringify(answer)),
      entry,
    );
    await withVaultStore((store) => store.put(entry, { version: 1, ...wrapped }), this.#profile);
  }
}
