/** The bytes of certificates and signed payloads, as `spec/AUTHORS.md` defines them. */

import type { AuthorCertificate } from "../cbqs/author-types.js";
import { concatenate } from "../common/concatenate.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { isSigned, SIGNS_CONTENT, SIGNS_DIGEST } from "./magic.js";

export const RECORD = 0;
export const RELAYED = 1;
export const SNAPSHOT = 2;

/** Names the authority's own key in place of a certificate. */
export const OWNER_ID = "0".repeat(32);
/** Names no certificate. */
export const UNKNOWN_ID = "00000000000000000000000000000001";
/** A snapshot has no message id. */
export const NO_MESSAGE_ID = "0".repeat(64);
/** The tenure of a certificate under which the owner copies a user's records to a successor stream. */
export const COPY_TENURE = 0xffff_ffff;
/** The most certificates that one request may ask for. */
export const MAX_LOOKUP = 64;
/** Starts the `authorIds` of a request for a stamp. The halves of the lane id and of the snapshot's digest follow. */
export const STAMP_REQUEST = "f".repeat(32);
/** The kind of the entry that has a snapshot's stamp. */
export const STAMP = 252;

const ID_AT = SIGNS_CONTENT.length + 1;
const SIGNATURE_AT = ID_AT + 16;
export const HEADER_BYTES = SIGNATURE_AT + 64;
/** A date after a record's content has 24 of these digits, and then `DATE_END`. JSON ignores them all. */
const DATE_DIGITS = " \t\n\r";
const DATE_END = "\r\t\r \r\r\t\n";
const DATE = new RegExp(`^[${DATE_DIGITS}]{24}${DATE_END}$`);
const DATE_BYTES = 32;
/** WebKitGTK crashes when it signs 64 KiB. Larger content is therefore signed by its digest. */
const MAX_DIRECTLY_SIGNED_BYTES = 60 << 10;

const encoder = /* @__PURE__ */ new TextEncoder();
const utf8 = (text: string): Uint8Array => encoder.encode(text);

export type Statement = Pick<AuthorCertificate, "user" | "key" | "tenure">;

/** Where a payload belongs. All three are 64 hexadecimal digits. */
export interface Binding {
  streamId: string;
  lane: string;
  messageId: string;
}

export interface Unsigned {
  kind: number;
  certificateId: string;
  content: Uint8Array;
}

export function certificateMessage(streamId: string, { user, key, tenure }: Statement): Uint8Array<ArrayBuffer> {
  const fixed = hexToBytes(streamId + key + tenure.toString(16).padStart(8, "0"));
  return concatenate([utf8("remuda/author-certificate/v1\n"), fixed, utf8(user)]);
}

export async function certificateId(streamId: string, statement: Statement): Promise<string> {
  return bytesToHex(await sha256(certificateMessage(streamId, statement))).slice(0, 32);
}

export async function sha256(bytes: Uint8Array): Promise<Uint8Array> {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", bytes as Uint8Array<ArrayBuffer>));
}

/** A holder key otherwise signs only digests of 32 bytes, so the longer text that it signs here can never pass for a request. */
export async function signedPayload(
  /** Null leaves the signature blank. The payload then has its final size, and proves nothing. */
  key: CryptoKey | null,
  { streamId, lane, messageId }: Binding,
  { kind, certificateId, content }: Unsigned,
): Promise<Uint8Array> {
  const [magic, domain, signed] =
    content.length > MAX_DIRECTLY_SIGNED_BYTES
      ? [SIGNS_DIGEST, "digest", await sha256(content)]
      : [SIGNS_CONTENT, "payload", content];
  const fixed = hexToBytes(streamId + lane + messageId + certificateId);
  const message = concatenate([utf8(`remuda/authored-${domain}/v1\n`), fixed, Uint8Array.of(kind), signed]);
  const signature = key ? await sign(key, message) : new Uint8Array(HEADER_BYTES - SIGNATURE_AT);
  return concatenate([Uint8Array.of(...magic, kind), hexToBytes(certificateId), signature, content]);
}

export function withDate(content: Uint8Array, atMs: bigint | number): Uint8Array {
  const digits = BigInt.asUintN(48, BigInt(atMs)).toString(4).padStart(24, "0");
  return concatenate([content, utf8(digits.replace(/./g, (digit) => DATE_DIGITS.charAt(Number(digit))) + DATE_END)]);
}

export function endsWithDate(content: Uint8Array): boolean {
  return content.at(-1) === 10 && DATE.test(String.fromCharCode(...content.subarray(-DATE_BYTES)));
}

/** Null for a payload that is not signed. It checks nothing. The content is a view of `payload`. */
export function decodeEnvelope(
  payload: Uint8Array,
): { certificateId: string; content: Uint8Array; hasDate: boolean } | null {
  if (payload.length < HEADER_BYTES || !isSigned(payload)) return null;
  const body = payload.subarray(HEADER_BYTES);
  const hasDate = payload[ID_AT - 1] === RECORD && endsWithDate(body);
  const certificateId = bytesToHex(payload.subarray(ID_AT, SIGNATURE_AT));
  return { certificateId, content: hasDate ? body.subarray(0, -DATE_BYTES) : body, hasDate };
}

export async function sign(key: CryptoKey, message: Uint8Array<ArrayBuffer>): Promise<Uint8Array> {
  return new Uint8Array(await crypto.subtle.sign("Ed25519", key, message));
}
