export function bytesToHex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** `hex` must already be valid. */
export function hexToBytes(hex: string): Uint8Array<ArrayBuffer> {
  // Whole recordings pass through here, so no string is made for each byte. Letters of either case have bit 6 set.
  const digit = (at: number): number => (hex.charCodeAt(at) & 15) + 9 * (hex.charCodeAt(at) >> 6);
  const bytes = new Uint8Array(hex.length >> 1);
  for (let at = 0; at < bytes.length; at++) bytes[at] = (digit(2 * at) << 4) | digit(2 * at + 1);
  return bytes;
}

/** A unique id of 64 hex digits, with 244 random bits. Engines buffer the entropy of UUIDs, so it is cheap. */
export function randomId(): string {
  return (crypto.randomUUID() + crypto.randomUUID()).replaceAll("-", "");
}
