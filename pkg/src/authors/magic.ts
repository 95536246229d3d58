/** The start of a signed payload. No UTF-8 text and no record of a document starts with 0xA7. The last byte is the version. */
export const SIGNS_CONTENT = [0xa7, 0x52, 1];
/** The same for a payload whose signature covers the digest of its content. */
export const SIGNS_DIGEST = [0xa7, 0x44, 1];

export function isSigned(payload: Uint8Array): boolean {
  return [SIGNS_CONTENT, SIGNS_DIGEST].some((magic) => magic.every((byte, index) => payload[index] === byte));
}
