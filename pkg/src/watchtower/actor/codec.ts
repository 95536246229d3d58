/**
 * Converts between the package's objects and the CBOR values of a call. Field names are snake case in CBOR and camel
 * case here. Enum values are `UPPER_CASE` in CBOR and `lower-case` here.
 */

import { invalid, toBytes, toHex } from "../../common/arguments.js";
import { isUint8Array } from "../../common/binary-types.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { Stream } from "../types.js";
import { actorError } from "./error.js";

/** Checks one decoded value. `path` names it in the error. */
export type Decoder<T> = (value: unknown, path: string) => T;
export type Fields<T> = { [Name in keyof T]-?: Decoder<T[Name]> };

const snakeCase = (name: string): string => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
export const camelCase = (name: string): string => name.replace(/_([a-z])/g, (_, letter) => letter.toUpperCase());
const upperCase = (name: string): string => name.toUpperCase().replaceAll("-", "_");

function checked<T>(expected: string, isValid: (value: unknown) => boolean): Decoder<T> {
  return (value, path) => {
    if (!isValid(value)) throw actorError("actor/bad-answer", `\`${path}\` must be ${expected}`);
    return value as T;
  };
}

export const u64 = checked<bigint>("an unsigned integer", (value) => typeof value === "bigint" && value >= 0n);
export const text = checked<string>("text", (value) => typeof value === "string");
export const bytes = checked<Uint8Array>("bytes", (value) => isUint8Array(value));
export const map = checked<Map<string, unknown>>("a map", (value) => value instanceof Map);

export function ranged(least: bigint, most = 2n ** 64n - 1n): Decoder<bigint> {
  return checked(`from ${least} to ${most}`, (value) => typeof value === "bigint" && value >= least && value <= most);
}

export function count(least: number, most: number): Decoder<number> {
  return (value, path) => Number(ranged(BigInt(least), BigInt(most))(value, path));
}

export function sized(length: number): Decoder<Uint8Array> {
  return checked(`${length} bytes`, (value) => isUint8Array(value) && value.length === length);
}

export const hex32: Decoder<string> = (value, path) => bytesToHex(sized(32)(value, path));
export const address: Decoder<string> = (value, path) => bytesToHex(sized(20)(value, path));
export const streamId: Decoder<Stream> = (value, path) => (typeof value === "string" ? value : sized(32)(value, path));

export function oneOf<const Name extends string>(...names: Name[]): Decoder<Name> {
  const spellings = names.map(upperCase);
  const spelling = checked<string>(`one of ${spellings.join(", ")}`, (value) => spellings.includes(value as string));
  return (value, path) => names[spellings.indexOf(spelling(value, path))] as Name;
}

export function nullable<T>(decode: Decoder<T>): Decoder<T | null> {
  return (value, path) => (value === null || value === undefined ? null : decode(value, path));
}

export function list<T>(decode: Decoder<T>, most = Number.POSITIVE_INFINITY): Decoder<T[]> {
  const expected = Number.isFinite(most) ? `a list of at most ${most}` : "a list";
  const array = checked<unknown[]>(expected, (value) => Array.isArray(value) && value.length <= most);
  return (value, path) => array(value, path).map((element, at) => decode(element, `${path}[${at}]`));
}

/** Fields that this version does not know are ignored. */
export function record<T>(fields: Fields<T>): Decoder<T> {
  return (value, path) => {
    const entries = map(value, path);
    const decoded = Object.entries<Decoder<unknown>>(fields).map(([name, decode]) => {
      const key = snakeCase(name);
      return [name, decode(entries.get(key), `${path}.${key}`)];
    });
    return Object.fromEntries(decoded) as T;
  };
}

/** Decodes a map to one of its fields. */
export function field<T>(key: string, decode: Decoder<T>): Decoder<T> {
  return (value, path) => decode(map(value, path).get(key), `${path}.${key}`);
}

/** Turns plain objects into CBOR maps, and leaves out undefined fields. */
export function toCborValue(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(toCborValue);
  if (typeof value !== "object" || value === null || isUint8Array(value) || value instanceof Map) return value;
  const entries = Object.entries(value).filter(([, member]) => member !== undefined);
  return new Map(entries.map(([name, member]) => [snakeCase(name), toCborValue(member)]));
}

/** Accepts bytes, or hexadecimal with or without `0x`. */
export function toFixed(value: string | Uint8Array, name: string, length: number): Uint8Array {
  const expected = `${length} bytes, or ${2 * length} hex digits`;
  if (typeof value === "string" && /^([0-9a-f]{2})*$/.test(toHex(value)) && toHex(value).length === 2 * length)
    return hexToBytes(toHex(value));
  const given = toBytes(value, name, expected);
  if (given.length !== length) throw invalid(name, expected, `${given.length} bytes`);
  return given;
}

export const toAddress = (value: string, name: string): Uint8Array => toFixed(value, name, 20);

export function toEnum(value: string, name: string, names: readonly string[]): string {
  if (!names.includes(value)) throw invalid(name, `one of ${names.join(", ")}`, value);
  return upperCase(value);
}

/** Converts an argument that may be left out. */
export function ifGiven<T, R>(
  value: T | undefined,
  name: string,
  convert: (value: T, name: string) => R,
): R | undefined {
  return value === undefined || value === null ? undefined : convert(value, name);
}
