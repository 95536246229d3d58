/** Keccak-256 for the page, which has no WebAssembly of its own. The build bundles the library into this module. */
import { keccak_256 } from "@noble/hashes/sha3.js";

export function keccak256(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  return new Uint8Array(keccak_256(bytes));
}
