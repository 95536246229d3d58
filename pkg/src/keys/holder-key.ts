/** The holder key of a grant: Ed25519, not extractable, kept by the browser. */
import type { Abortable } from "../common/abort.js";
import { abortable } from "../common/abort.js";
import { invalid } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import type { KeyOptions, Profile } from "../common/profile.js";
import { openKeyStore, type StoreSession, transactKeys } from "./key-store.js";

/** An Ed25519 key pair that proves a client holds its grant. Get one from `holderKey` or `generateHolderKey`. */
export interface HolderKey {
  /** Not extractable: it signs, and no script can read it. */
  privateKey: CryptoKey;
  /** 32 bytes: what a grant names as its holder. */
  publicKey: Uint8Array;
}

const DATABASE = "remuda-holder-keys";
const origins = new WeakMap<CryptoKey, KeyOrigin>();

export interface KeyOrigin {
  name: string;
  /** Stored by a release without users, whose rows had no version. */
  isLegacy: boolean;
}

/** Where a private key is stored, if {@link holderKey} returned it. */
export function holderOrigin(privateKey: CryptoKey): KeyOrigin | undefined {
  return origins.get(privateKey);
}

/** The public key of that name, if one is stored. */
export async function storedPublicKey(name: string, profile: Profile): Promise<Uint8Array | undefined> {
  const { result } = await transactKeys(DATABASE, profile, "readonly", (store) => store.get(name));
  return (result as HolderKey | null | undefined)?.publicKey;
}

/** Stores a key that is in use, unless that name has one. */
export async function addHolderKey(name: string, key: HolderKey, profile?: Profile, session?: StoreSession): Promise<void> {
  const store = await openKeyStore(DATABASE, profile, session);
  await store.add(name, { version: 1, ...key }).finally(store.close);
}

/** Deletes the key once for each session. A second call throws `client/signed-out`. */
export function deleteHolderKey(name: string, session: string, profile: Profile): Promise<void> {
  return transactKeys(DATABASE, profile, "readwrite", (store) => void store.delete(name), { ends: [session] });
}

/**
 * Makes a holder key, and keeps it nowhere.
 *
 * @throws {RemudaError} `client/no-ed25519` when the browser has no Ed25519 here: too old, or no secure context; the reason of `signal`.
 */
export function generateHolderKey(options: Abortable = {}): Promise<HolderKey> {
  return abortable(options, () => newHolderKey());
}

async function newHolderKey(isExtractable = false): Promise<HolderKey> {
  try {
    const pair = (await crypto.subtle.generateKey("Ed25519", isExtractable, ["sign", "verify"])) as CryptoKeyPair;
    return { privateKey: pair.privateKey, publicKey: new Uint8Array(await crypto.subtle.exportKey("raw", pair.publicKey)) };
  } catch (thrown) {
    throw RemudaError.client("client/no-ed25519", undefined, thrown);
  }
}

/** Reads or makes the holder key of that name, and tries it. `client/stored-keys.ts` has the public function. */
export function holderKey(name = "default", options: KeyOptions = {}): Promise<HolderKey> {
  return abortable(options, () => storedHolderKey(name, options));
}

async function storedHolderKey(name: string, { profile, onAdded }: KeyOptions): Promise<HolderKey> {
  if (typeof name !== "string" && !Number.isFinite(name)) throw invalid("name", "a string", name);
  const store = await openKeyStore(DATABASE, profile);
  try {
    let stored = (await store.get(name)) as HolderKey | undefined;
    if (!stored) {
      const key = await newHolderKey(store.needsExtractable);
      await store.add(name, { version: 1, ...key }, () => onAdded?.(key));
      stored = (await store.get(name)) as HolderKey | undefined;
    }
    if (!stored || !(await signs(stored))) throw RemudaError.client("client/key-not-kept");
    origins.set(stored.privateKey, { name: String(name), isLegacy: !("version" in stored) });
    return { privateKey: stored.privateKey, publicKey: stored.publicKey };
  } finally {
    store.close();
  }
}

async function signs({ privateKey, publicKey }: HolderKey): Promise<boolean> {
  const digest = crypto.getRandomValues(new Uint8Array(32));
  try {
    const signature = await crypto.subtle.sign("Ed25519", privateKey, digest);
    const key = await crypto.subtle.importKey("raw", new Uint8Array(publicKey), "Ed25519", false, ["verify"]);
    return await crypto.subtle.verify("Ed25519", key, signature, digest);
  } catch {
    return false;
  }
}
