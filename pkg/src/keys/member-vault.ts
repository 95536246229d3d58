/** The data keys that a member has, at rest: wrapped, in a database apart from the records that they open. */
import type { Profile } from "../common/profile.js";
import { WorkerError } from "../common/worker-error.js";
import type { KeyStore, StoreSession } from "./key-store.js";
import { openKeyStore } from "./key-store.js";
import type { Wrapped } from "./wrapping.js";
import { unwrap, wrap, wrappingKey } from "./wrapping.js";

export interface Vault {
  /** What was kept; null when there is nothing, or nothing that opens. The caller erases it. */
  load(): Promise<Uint8Array | null>;
  /** Keeps it instead of what was kept, where something can be kept here; erases it in any case. True when it was kept. */
  keep(secret: Uint8Array): Promise<boolean>;
}

export const VAULTS = "remuda-data-keys";
/** The row of the key that wraps the others. */
export const WRAPPING_KEY = "wrapping";

/** Keeps nothing: every start follows the key stream again from the rows of the database. */
export const FORGETFUL: Vault = {
  load: async () => null,
  keep: async (secret) => {
    secret.fill(0);
    return false;
  },
};

/** The vault of that name; {@link FORGETFUL} where this browser keeps no key that no script can read. */
export async function openVault(name: string, open: (database: string) => Promise<KeyStore> = openKeyStore): Promise<Vault> {
  try {
    const store = await open(VAULTS);
    const key = await wrappingKey(store, WRAPPING_KEY);
    return key ? vault(store, key, name) : FORGETFUL;
  } catch {
    return FORGETFUL;
  }
}

/** A stream that was adopted from database version 2 retains the name that its vault had then. */
export function vaultName({ database, user, context, streamId }: Record<"database" | "user" | "context" | "streamId", string>, isAdopted: boolean): string {
  return isAdopted ? `${database}:${streamId}` : `${JSON.stringify([database, user])}${context}:${streamId}`;
}

/** Runs a task with the rows of the vaults. */
export type UseKeys = <T>(task: (store: KeyStore) => Promise<T>) => Promise<T>;

export async function withVaultStore<T>(task: (store: KeyStore) => Promise<T>, profile?: Profile, session?: StoreSession): Promise<T> {
  const store = await openKeyStore(VAULTS, profile, session);
  return task(store).finally(store.close);
}

/** The non-extractable key that wraps data keys between tabs. Throws `client/key-store` or `client/key-not-kept`. */
export async function transferKey(use: UseKeys = withVaultStore): Promise<CryptoKey> {
  const key = await use((store) => wrappingKey(store, WRAPPING_KEY));
  if (!key) throw WorkerError.client("client/key-not-kept");
  return key;
}

export function vault(store: Pick<KeyStore, "get" | "put">, key: CryptoKey, name: string): Vault {
  const entry = `stream:${name}`;
  return {
    load: async () => {
      try {
        const wrapped = (await store.get(entry)) as Wrapped | undefined;
        return wrapped ? await unwrap(key, wrapped, entry) : null;
      } catch {
        // Of another wrapping key, or damaged: as good as nothing.
        return null;
      }
    },
    keep: async (secret) => {
      try {
        await store.put(entry, { version: 1, ...(await wrap(key, secret, entry)) });
        return true;
      } catch {
        return false;
      } finally {
        secret.fill(0);
      }
    },
  };
}

/** The transfer key belongs to no user, so no session guards its write. */
export function deviceTransferKey(profile?: Profile): Promise<CryptoKey> {
  return transferKey((task) => withVaultStore(task, profile));
}

/** The row of a vault that a user has adopted from database version 2. */
export function adoptedVaultRow(database: string, streamId: string): string {
  return `stream:${database}:${streamId}`;
}
