/** AES-GCM of WebCrypto, under a key that every plain client has. */
import { concat } from "./frame.js";
import type { Bytes } from "./store.js";

const NONCE_BYTES = 12;
const key = crypto.subtle.importKey("raw", new Uint8Array(32), "AES-GCM", false, ["encrypt", "decrypt"]);

export async function seal(plaintext: Bytes): Promise<Bytes> {
  const iv = crypto.getRandomValues(new Uint8Array(NONCE_BYTES));
  return concat([iv, new Uint8Array(await crypto.subtle.encrypt({ name: "AES-GCM", iv }, await key, plaintext))]);
}

export async function unseal(sealed: Bytes): Promise<ArrayBuffer> {
  const iv = sealed.subarray(0, NONCE_BYTES);
  return crypto.subtle.decrypt({ name: "AES-GCM", iv }, await key, sealed.subarray(NONCE_BYTES));
}
