/** The start of a signed payload. No UTF-8 text and no record of a document starts with 0xA7. The last byte is the version. */
export const MAGIC = [0xa7, 0x52, 1];

export function isSigned(payload: Uint8Array): boolean {
  return MAGIC.every((byte, index) => payload[index] === byte);
}
