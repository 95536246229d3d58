/** AES-GCM for an unloading page, which cannot wait for WebCrypto. The build bundles the library into this module. */
import { gcm } from "@noble/ciphers/aes.js";
import type { Wrapped } from "../keys/wrapping.js";

/** Gives the same result as `wrap`, at once. */
export function encryptNow(key: Uint8Array, bytes: Uint8Array, purpose: string): Wrapped {
  const iv = crypto.getRandomValues(new Uint8Array(12));
  const sealed = gcm(key, iv, new TextEncoder().encode(purpose)).encrypt(bytes);
  return { iv, sealed: new Uint8Array(sealed) };
}
