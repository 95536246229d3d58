// Remuda's client refuses an unsigned append if its grant has a flag. A dishonest member's own client would ignore that flag.
import { ed25519 } from "@noble/curves/ed25519.js";
import { keccak_256 } from "@noble/hashes/sha3.js";

const FLAGS_AT = 88;
const NEEDS_SIGNATURES = 8;
const SIGNATURE_BYTES = 64;

/**
 * The same grant without that flag. With it, Remuda's client stands in for the dishonest one.
 * @type {(grant: Uint8Array, keys: import("remuda/admin").OwnerKeys) => Uint8Array}
 */
export function uncheckedGrant(grant, { adminSeed }) {
  if (!(grant[FLAGS_AT] & NEEDS_SIGNATURES)) return grant;
  const fields = Buffer.from(grant.subarray(0, -SIGNATURE_BYTES));
  fields[FLAGS_AT] -= NEEDS_SIGNATURES;
  const digest = keccak_256(Buffer.concat([Buffer.from("cbqs/stream-grant/v1"), fields]));
  return new Uint8Array([...fields, ...ed25519.sign(digest, Buffer.from(adminSeed, "hex"))]);
}
