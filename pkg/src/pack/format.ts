/** A packed payload: the magic, then each part as a 32-bit big-endian length and its bytes. */
import { toBytes } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";

/** No UTF-8 text and no record of a document starts with 0xA7. The last byte is the version. */
const MAGIC = [0xa7, 0x50, 1];
export const HEADER_BYTES = MAGIC.length;
export const LENGTH_BYTES = 4;

export function pack(parts: readonly Uint8Array[]): Uint8Array {
  const packed = new Uint8Array(parts.reduce((sum, { length }) => sum + LENGTH_BYTES + length, HEADER_BYTES));
  const view = new DataView(packed.buffer);
  packed.set(MAGIC);
  let at = HEADER_BYTES;
  for (const part of parts) {
    view.setUint32(at, part.length);
    packed.set(part, at + LENGTH_BYTES);
    at += LENGTH_BYTES + part.length;
  }
  return packed;
}

/**
 * The payloads that a `Packer` put into one record, in order. They are views of `payload`, and share that record's `position`.
 * A payload that is not packed is returned alone. Throws `client/invalid-argument` if a packed one is cut short.
 */
export function unpack(payload: Uint8Array): Uint8Array[] {
  const bytes = toBytes(payload, "payload");
  if (!MAGIC.every((byte, index) => bytes[index] === byte)) return [bytes];
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const parts: Uint8Array[] = [];
  for (let at = HEADER_BYTES; at < bytes.length; ) {
    const start = at + LENGTH_BYTES;
    at = start > bytes.length ? Infinity : start + view.getUint32(at);
    if (at > bytes.length)
      throw RemudaError.client("client/invalid-argument", "a packed payload is cut short; skip its record");
    parts.push(bytes.subarray(start, at));
  }
  return parts;
}
