/** The reason of a rejection is a field of 32 bytes. It holds a hash, or a short text with zeros after it. */
import { toHex, toText } from "../../common/arguments.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";

/** Returns the field for 64 hex digits, or for the whole characters of a text that fit. */
export function encodeReason(reason: string): string {
  if (/^[0-9a-f]{64}$/.test(toHex(toText(reason, "reason")))) return reason;
  const bytes = new Uint8Array(32);
  new TextEncoder().encodeInto(reason.replace(/\p{Cc}/gu, " "), bytes);
  return bytesToHex(bytes);
}

/** Returns null for a hash, which is almost never valid UTF-8 without control characters. */
export function decodeReason(field: string | null): string | null {
  const text = new TextDecoder().decode(hexToBytes(field ?? "")).replace(/\0+$/, "");
  return /^[^\p{Cc}\ufffd]+$/u.test(text) ? text : null;
}
