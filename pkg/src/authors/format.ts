/** The bytes of certificates and signed payloads, as `spec/AUTHORS.md` defines them. */

import type { AuthorCertificate } from "../cbqs/author-types.js";
import { concatenate } from "../common/concatenate.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { dateDigits } from "../common/message-id.js";
import { isSigned, SIGNS_CONTENT, SIGNS_DATE, SIGNS_DIGEST } from "./magic.js";

export const RECORD = 0;
export const RELAYED = 1;
export const SNAPSHOT = 2;

/** Names the authority's own key in place of a certificate. */
export const OWNER_ID = "0".repeat(32);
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
const DATE_AT = SIGNATURE_AT + 64;
/** The most bytes that precede the content. */
export const HEADER_BYTES = DATE_AT + 6;
/** WebKitGTK crashes when it signs 64 KiB. Smaller content is signed directly, so that readers of release 0.3.0 can check it. */
const MAX_DIRECTLY_SIGNED_BYTES = 60 << 10;

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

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
  atMs?: bigint | number | null;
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
  key: CryptoKey,
  { streamId, lane, messageId }: Binding,
  { kind, certificateId, content, atMs = null }: Unsigned,
): Promise<Uint8Array> {
  const date = hexToBytes(atMs === null ? "" : dateDigits(atMs));
  const [magic, domain, signed] =
    atMs === null && content.length <= MAX_DIRECTLY_SIGNED_BYTES
      ? [SIGNS_CONTENT, "payload", content]
      : [atMs === null ? SIGNS_DIGEST : SIGNS_DATE, "digest", await sha256(content)];
  const fixed = hexToBytes(streamId + lane + messageId + certificateId);
  const message = [utf8(`remuda/authored-${domain}/v${magic[2]}\n`), fixed, Uint8Array.of(kind), date, signed];
  const signature = await sign(key, concatenate(message));
  return concatenate([Uint8Array.of(...magic, kind), hexToBytes(certificateId), signature, date, content]);
}

/** Null for a payload that is not signed. It checks nothing. The content is a view of `payload`. */
export function decodeEnvelope(
  payload: Uint8Array,
): { certificateId: string; content: Uint8Array; hasDate: boolean } | null {
  const hasDate = payload[2] === SIGNS_DATE[2];
  const contentAt = hasDate ? HEADER_BYTES : DATE_AT;
  if (payload.length < contentAt || !isSigned(payload)) return null;
  const certificateId = bytesToHex(payload.subarray(ID_AT, SIGNATURE_AT));
  return { certificateId, content: payload.subarray(contentAt), hasDate };
}

export async function sign(key: CryptoKey, message: Uint8Array<ArrayBuffer>): Promise<Uint8Array> {
  return new Uint8Array(await crypto.subtle.sign("Ed25519", key, message));
}
