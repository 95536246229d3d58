/** The secrets of a stream owner. One set serves any number of streams. */
import { invalid, toHex, toId } from "../../common/arguments.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";

/** Plain JSON. Store it like a password: without it, nobody can be admitted again. */
export interface OwnerKeys {
  version: 1;
  /** The owner's account address. On a real chain, set it to the account that signs in `submit`. */
  owner: string;
  /** The Ed25519 seed that signs grants. */
  adminSeed: string;
  /** Replaced admin seeds. Each signs for a stream only until `rotateAdminKey` has run on that stream. Earlier backups and absent devices still need them. */
  earlierAdminSeeds?: string[];
  /** Rotation keys and data keys derive from it and the stream id (§9.2). */
  root: string;
}

export function randomHex(bytes: number): string {
  return bytesToHex(crypto.getRandomValues(new Uint8Array(bytes)));
}

/**
 * Generates a random owner address, admin seed and root secret. It stores nothing.
 * Store the result like a password: without it, nobody can be admitted to the owner's streams.
 */
export function generateOwnerKeys(): OwnerKeys {
  return { version: 1, owner: randomHex(20), adminSeed: randomHex(32), root: randomHex(32) };
}

/**
 * Returns the keys with a new admin seed. They still manage streams that name an earlier one.
 * Store them before you call `rotateAdminKey` on any stream.
 */
export function withNewAdminKey(keys: OwnerKeys): OwnerKeys {
  const { adminSeed, earlierAdminSeeds = [] } = checkOwnerKeys(keys);
  return { ...keys, adminSeed: randomHex(32), earlierAdminSeeds: [adminSeed, ...earlierAdminSeeds] };
}

export function checkOwnerKeys(keys: OwnerKeys): OwnerKeys {
  const earlier = keys?.earlierAdminSeeds ?? [];
  if (!Array.isArray(earlier)) throw invalid("keys.earlierAdminSeeds", "a list", `this ${typeof earlier}`);
  return {
    version: 1,
    owner: checkSecret(keys?.owner, "keys.owner", 40),
    adminSeed: checkSecret(keys?.adminSeed, "keys.adminSeed"),
    earlierAdminSeeds: earlier.map((seed, index) => checkSecret(seed, `keys.earlierAdminSeeds[${index}]`)),
    root: checkSecret(keys?.root, "keys.root"),
  };
}

export function checkSecret(secret: string, name: string, digits = 64): string {
  const value = toHex(secret);
  if (value.length === digits && /^[0-9a-f]+$/.test(value)) return value;
  // The value is secret, so only its type is shown.
  throw invalid(name, `${digits} hex digits, as \`remuda keygen\` writes`, `this ${typeof secret}`);
}

export function publicKeyHex(key: string | Uint8Array, name: string): string {
  return toId(ArrayBuffer.isView(key) ? bytesToHex(key) : key, name);
}

export async function sha256Hex(text: string): Promise<string> {
  return bytesToHex(new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text))));
}

/** HMAC-SHA-256, in hexadecimal. */
export async function deriveSecret(secret: string, purpose: string): Promise<string> {
  const key = await crypto.subtle.importKey("raw", hexToBytes(secret), { name: "HMAC", hash: "SHA-256" }, false, [
    "sign",
  ]);
  return bytesToHex(new Uint8Array(await crypto.subtle.sign("HMAC", key, new TextEncoder().encode(purpose))));
}

export function signingKey(seed: string): Promise<CryptoKey> {
  // RFC 8410: the PKCS #8 header of an Ed25519 seed.
  return crypto.subtle.importKey("pkcs8", hexToBytes(`302e020100300506032b657004220420${seed}`), "Ed25519", false, [
    "sign",
  ]);
}
