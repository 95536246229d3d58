/** The secrets of a stream owner. One set serves any number of streams. */
import { invalid, toHex, toId } from "../common/arguments.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";

/** Plain JSON. Store it like a password: without it, nobody can be admitted again. */
export interface OwnerKeys {
  version: 1;
  /** The owner's account address. On a real chain, set it to the account that signs in `submit`. */
  owner: string;
  /** The Ed25519 seed that signs grants. */
  adminSeed: string;
  /** Rotation keys and data keys derive from it and the stream id (§9.2). */
  root: string;
}

export function randomHex(bytes: number): string {
  return bytesToHex(crypto.getRandomValues(new Uint8Array(bytes)));
}

export function generateOwnerKeys(): OwnerKeys {
  return { version: 1, owner: randomHex(20), adminSeed: randomHex(32), root: randomHex(32) };
}

export function checkOwnerKeys(keys: OwnerKeys): OwnerKeys {
  const field = (name: "owner" | "adminSeed" | "root", digits: number): string => {
    const value = toHex(keys?.[name]);
    if (value.length === digits && /^[0-9a-f]+$/.test(value)) return value;
    // The value is secret, so only its type is shown.
    throw invalid(`keys.${name}`, `${digits} hex digits, as \`remuda keygen\` writes`, `this ${typeof keys?.[name]}`);
  };
  return { version: 1, owner: field("owner", 40), adminSeed: field("adminSeed", 64), root: field("root", 64) };
}

export function publicKeyHex(key: string | Uint8Array, name: string): string {
  return toId(ArrayBuffer.isView(key) ? bytesToHex(key) : key, name);
}

export function signingKey(seed: string): Promise<CryptoKey> {
  // RFC 8410: the PKCS #8 header of an Ed25519 seed.
  return crypto.subtle.importKey("pkcs8", hexToBytes(`302e020100300506032b657004220420${seed}`), "Ed25519", false, [
    "sign",
  ]);
}
