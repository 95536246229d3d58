/**
 * A member's key: X25519, what envelopes of data keys are sealed for. Where WebCrypto has X25519, the private key is not extractable.
 * Where it has not, the secret is kept wrapped under an AES-GCM key that is, and is in memory for as long as one agreement takes.
 */
import type { MemberKey, SoftwareX25519 } from "./agreement.js";
import { MEMBER_KEY, agree } from "./agreement.js";
import { RemudaError } from "../common/error.js";
import type { KeyOptions, Profile } from "../common/profile.js";
import type { KeyStore, StoreSession } from "./key-store.js";
import { openKeyStore, transactKeys } from "./key-store.js";
import { wrap, wrappingKey } from "./wrapping.js";

const DATABASE = "remuda-member-keys";
const WRAPPING = "wrapping";

/** X25519 in code is loaded only where WebCrypto has none. */
export type LoadSoftware = () => Promise<SoftwareX25519>;

/** A member key that is kept nowhere. */
export async function newMemberKey(software: LoadSoftware): Promise<MemberKey> {
  if (!globalThis.crypto?.subtle) throw RemudaError.client("client/no-webcrypto");
  return generated(software);
}

async function generated(software: LoadSoftware): Promise<MemberKey> {
  const key = await nativeKey();
  if (key) return key;
  const wrapping = await crypto.subtle.generateKey({ name: "AES-GCM", length: 256 }, false, ["encrypt", "decrypt"]);
  return softwareKey(wrapping, await software());
}

/** The member key of that name, made at the first call. */
export async function storedMemberKey(name: string, software: LoadSoftware, { profile, onAdded }: KeyOptions = {}): Promise<MemberKey> {
  if (!globalThis.crypto?.subtle) throw RemudaError.client("client/no-webcrypto");
  const store = await openKeyStore(DATABASE, profile);
  try {
    return await keptMemberKey(store, name, software, onAdded);
  } finally {
    store.close();
  }
}

/** Stores a key that is in use, unless that name has one. */
export async function addMemberKey(name: string, key: MemberKey, profile?: Profile, session?: StoreSession): Promise<void> {
  const store = await openKeyStore(DATABASE, profile, session);
  await store.add(`member:${name}`, { version: 1, ...key }).finally(store.close);
}

/** Deletes the key once for each session. A second call throws `client/signed-out`. */
export function deleteMemberKey(name: string, session: string, profile: Profile): Promise<void> {
  return transactKeys(DATABASE, profile, "readwrite", (store) => void store.delete(`member:${name}`), { ends: [session] });
}

/** What comes back from a store is tried: browsers have lost keys that they said they stored. */
export async function keptMemberKey(
  store: KeyStore,
  name: string,
  software: LoadSoftware,
  onAdded?: (key: MemberKey) => void,
): Promise<MemberKey> {
  const entry = `member:${name}`;
  let stored = (await store.get(entry)) as MemberKey | undefined;
  if (!stored) {
    const key = (await nativeKey(store.needsExtractable)) ?? (await keptSoftwareKey(store, await software()));
    await store.add(entry, { version: 1, ...key }, () => onAdded?.(key));
    stored = (await store.get(entry)) as MemberKey | undefined;
  }
  if (!stored || !(await agrees(stored, software))) throw RemudaError.client("client/key-not-kept");
  return { privateKey: stored.privateKey, publicKey: stored.publicKey };
}

/** Null where WebCrypto has no X25519, or none that reaches a worker or a database: WebKit cannot clone one. */
async function nativeKey(isExtractable = false): Promise<MemberKey | null> {
  try {
    const pair = (await crypto.subtle.generateKey("X25519", isExtractable, ["deriveBits"])) as CryptoKeyPair;
    structuredClone(pair.privateKey);
    return { privateKey: pair.privateKey, publicKey: new Uint8Array(await crypto.subtle.exportKey("raw", pair.publicKey)) };
  } catch {
    return null;
  }
}

async function keptSoftwareKey(store: KeyStore, software: SoftwareX25519): Promise<MemberKey> {
  const wrapping = await wrappingKey(store, WRAPPING);
  // In the clear it is not stored.
  if (!wrapping) throw RemudaError.client("client/key-not-kept");
  return softwareKey(wrapping, software);
}

async function softwareKey(wrapping: CryptoKey, { x25519PublicKey }: SoftwareX25519): Promise<MemberKey> {
  const secret = crypto.getRandomValues(new Uint8Array(32));
  try {
    const privateKey = { ...(await wrap(wrapping, secret, MEMBER_KEY)), wrappingKey: wrapping };
    return { privateKey, publicKey: x25519PublicKey(secret) };
  } finally {
    secret.fill(0);
  }
}

async function agrees(key: MemberKey, software: LoadSoftware): Promise<boolean> {
  try {
    const other = await generated(software);
    const ours = await agree(key, other.publicKey, software);
    const theirs = await agree(other, key.publicKey, software);
    return ours.length === 32 && ours.every((byte, index) => byte === theirs[index]);
  } catch {
    return false;
  }
}
