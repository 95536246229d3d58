/** Ids, keys and small objects in the spellings that people copy them in. */
import { isUint8Array } from "../common/binary-types.js";
import { CommonError } from "../common/common-error.js";
import { concatenate } from "../common/concatenate.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { appearsToBe, asText } from "./file-kind.js";

/** Raw bytes, or hex, base64 or PEM as a string or as the bytes of a text file. */
export type Encoded = Uint8Array | string;

export const EMPTY: Uint8Array<ArrayBuffer> = new Uint8Array();
/** Twice the hex of the largest frame. */
export const MAX_OBJECT_BYTES: number = 20 << 20;
export const HEX_SEPARATORS: RegExp = /[\s"':,-]/g;
export const BASE64_SEPARATORS: RegExp = /[\s"'=]/g;
/** A value that is copied from a mail may end a sentence. */
const FULL_STOP = /(?<=[\w=])\.\s*$/;

export const invalid = (details: string): CommonError => CommonError.client("client/invalid-argument", details);

export const base64 = (bytes: Uint8Array): string => btoa(String.fromCharCode(...bytes));

/** Takes both alphabets, without padding. */
export function unbase64(digits: string): Uint8Array<ArrayBuffer> {
  const binary = atob(digits.replaceAll("-", "+").replaceAll("_", "/"));
  return new Uint8Array(binary.length).map((_, at) => binary.charCodeAt(at));
}

/** Errors never repeat the value, because it may be a secret. */
export function toBytes(value: Encoded, name: string): Uint8Array {
  if (typeof value !== "string" && !isUint8Array(value)) {
    throw invalid(`${name} must be a Uint8Array or a string, not ${typeof value}`);
  }
  if (value.length > MAX_OBJECT_BYTES) throw invalid(`${name} is larger than 20 MiB`);
  const text = typeof value === "string" ? value : asText(value);
  if (text === null) return value as Uint8Array;
  const body = /-----BEGIN [A-Z ]+-----([^-]*)/.exec(text)?.[1] ?? text.replace(FULL_STOP, "");
  const digits = body.replace(HEX_SEPARATORS, "").replace(/0x/gi, "");
  if (!/[^\da-f]/i.test(digits)) {
    if (digits.length % 2) throw invalid(`${name} has an odd number of hex digits (${digits.length}). Copy all of it`);
    return hexToBytes(digits);
  }
  // Padding separates objects that were encoded one by one.
  const parts = body.split(/=+/).map((part) => part.replace(BASE64_SEPARATORS, ""));
  if (parts.every((part) => !/[^\w+/-]/.test(part) && part.length % 4 !== 1)) return concatenate(parts.map(unbase64));
  throw invalid(`${name} appears to be ${appearsToBe(value)}. Give all of it as hex or base64`);
}

/** A value of a fixed size, in lower-case hex. */
export function toFixedHex(value: Encoded, name: string, size = 32): string {
  const bytes = isUint8Array(value) && value.length === size ? value : toBytes(value, name);
  if (bytes.length !== size)
    throw invalid(`${name} must be ${2 * size} hex digits (${size} bytes), but has ${bytes.length} bytes`);
  return bytesToHex(bytes);
}

/** The DER that precedes an Ed25519 key (RFC 8410). */
export const SPKI = "302a300506032b6570032100";
export const PKCS8 = "302e020100300506032b657004220420";

/** An Ed25519 public key in hex, from its 32 bytes, a tagged `SigningPublicKey` or SPKI. */
export function toPublicKey(value: Encoded, name: string): string {
  const bytes = isUint8Array(value) && value.length === 32 ? value : toBytes(value, name);
  const digits = bytesToHex(bytes.subarray(0, 64));
  if (bytes.length >= 32 && ["", "01", SPKI].includes(digits.slice(0, -64))) return digits.slice(-64);
  const actual = digits.startsWith(PKCS8) ? "a private key" : `${appearsToBe(value)} (${bytes.length} bytes decoded)`;
  throw invalid(`${name} must be an Ed25519 public key as PEM, DER or 64 hex digits, but appears to be ${actual}`);
}
