import { bytesToHex } from "./hex.js";

/** The SHA-256 of a text, in hexadecimal. */
export async function digest(text: string): Promise<string> {
  return bytesToHex(new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text))));
}
