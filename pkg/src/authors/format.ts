/** The bytes of certificates and signed payloads, as `spec/AUTHORS.md` defines them. */
import { concatenate } from "../common/concatenate.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { isSigned, MAGIC } from "./magic.js";
import type { AuthorCertificate } from "./types.js";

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

const ID_AT = MAGIC.length + 1;
const SIGNATURE_AT = ID_AT + 16;
const CONTENT_AT = SIGNATURE_AT + 64;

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
}

export interface Envelope extends Unsigned {
  signature: Uint8Array;
}

export function certificateMessage(streamId: string, { user, key, tenure }: Statement): Uint8Array<ArrayBuffer> {
  const fixed = hexToBytes(streamId + key + tenure.toString(16).padStart(8, "0"));
  return concatenate([utf8("remuda/author-certificate/v1\n"), fixed, utf8(user)]);
}

export async function certificateId(streamId: string, statement: Statement): Promise<string> {
  const digest = await crypto.subtle.digest("SHA-256", certificateMessage(streamId, statement));
  return bytesToHex(new Uint8Array(digest, 0, 16));
}

/** A holder key otherwise signs only digests of 32 bytes, so this longer text can never pass for a request. */
export function signedMessage(
  { streamId, lane, messageId }: Binding,
  { kind, certificateId, content }: Unsigned,
): Uint8Array<ArrayBuffer> {
  const fixed = hexToBytes(streamId + lane + messageId + certificateId);
  return concatenate([utf8("remuda/authored-payload/v1\n"), fixed, Uint8Array.of(kind), content]);
}

export function encodeEnvelope({ kind, certificateId, signature, content }: Envelope): Uint8Array {
  return concatenate([Uint8Array.of(...MAGIC, kind), hexToBytes(certificateId), signature, content]);
}

/** Null for a payload that is not signed. The signature and the content are views of `payload`. */
export function decodeEnvelope(payload: Uint8Array): Envelope | null {
  if (payload.length < CONTENT_AT || !isSigned(payload)) return null;
  return {
    kind: payload[MAGIC.length] as number,
    certificateId: bytesToHex(payload.subarray(ID_AT, SIGNATURE_AT)),
    signature: payload.subarray(SIGNATURE_AT, CONTENT_AT),
    content: payload.subarray(CONTENT_AT),
  };
}

export async function sign(key: CryptoKey, message: Uint8Array<ArrayBuffer>): Promise<Uint8Array> {
  return new Uint8Array(await crypto.subtle.sign("Ed25519", key, message));
}
