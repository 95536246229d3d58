/** Accepts the ordinary spellings of arguments, and names the argument when it cannot. */
import { isArrayBuffer, isUint8Array } from "./binary-types.js";
import { WorkerError } from "./worker-error.js";

export function invalid(name: string, expected: string, value: unknown): WorkerError {
  const isShown = value === null || !["object", "function"].includes(typeof value);
  const actual = isShown ? String(value).slice(0, 80) : `this ${typeof value}`;
  return WorkerError.client("client/invalid-argument", `\`${name}\` must be ${expected}, not ${actual}`);
}

/** Lower-case hexadecimal without `0x`. */
export function toHex(value: string): string {
  return String(value).toLowerCase().replace(/^0x/, "");
}

export function toId(value: string, name: string, acceptsName = false): string {
  const id = toHex(value);
  if (!/^[0-9a-f]{64}$/.test(id))
    throw invalid(name, `${acceptsName ? "a name of 1 to 256 characters, or " : ""}64 hex digits`, value);
  return id;
}

export function toU64(value: bigint | number, name: string): bigint {
  const isWhole =
    typeof value === "bigint" || Number.isSafeInteger(value) || (typeof value === "string" && /^\d+$/.test(value));
  if (!isWhole || value < 0 || BigInt(value) >> 64n)
    throw invalid(name, "a whole number or bigint from 0 to 2^64 - 1", value);
  return BigInt(value);
}

/** A whole number from `least` to 1,024. */
export function toCount(value: number, name: string, least: number): number {
  if (Number.isInteger(value) && value >= least && value <= 1024) return value;
  throw invalid(name, `a whole number from ${least} to 1024`, value);
}

/** A size or a timeout for a 32-bit parameter. The generated glue would turn `Infinity` into 0. */
export function toLimit<T extends number | undefined>(value: T): T {
  return (value === undefined || value === null ? value : Math.min(Math.max(Number(value), 0), 2 ** 32 - 1)) as T;
}

/** The generated glue turns any other type into zeros or an empty array. An error shows only the type, because bytes may be a secret. */
export function toBytes(value: unknown, name: string, expected = "a Uint8Array"): Uint8Array {
  if (isUint8Array(value)) return value;
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  if (isArrayBuffer(value) || (Array.isArray(value) && value.every(Number.isInteger))) return new Uint8Array(value);
  throw invalid(name, expected, value === undefined || value === null ? value : `this ${typeof value}`);
}

/** Bytes, or a string as UTF-8. */
export function toPayload(value: unknown, name: string): Uint8Array {
  if (typeof value === "string") return new TextEncoder().encode(value);
  // A copy, because the caller may reuse its buffer before a batch of calls is posted.
  return new Uint8Array(toBytes(value, name, "a string or a Uint8Array"));
}

/** The generated glue traps on any other type. */
export function toText(value: string, name: string): string {
  if (typeof value !== "string") throw invalid(name, "a string", value);
  return value;
}

export function toOptions<T extends object>(value: T, name = "options"): T {
  if (typeof value !== "object" || value === null) throw invalid(name, "an object", value);
  return value;
}

/** Resolves a relative URL against the page. An absolute one stays exactly as given. */
export function toUrl(value: string | URL, name: string, scheme: "http" | "ws" = "http"): string {
  if (typeof value !== "string" && !(value instanceof URL)) throw invalid(name, "a URL", value);
  if (/^[^/]*:/.test(String(value))) return String(value);
  try {
    return new URL(value, globalThis.document?.baseURI ?? globalThis.location?.href).href.replace(/^http/, scheme);
  } catch {
    throw invalid(name, "an absolute URL", value);
  }
}

/**
 * Copies arrays and plain objects, because frameworks wrap them in proxies, which `postMessage` refuses.
 * A `Set` becomes an array, and an `ArrayBuffer` becomes bytes.
 */
export function plain<T>(value: T, depth = 8): T {
  if (typeof value !== "object" || value === null || depth === 0) return value;
  if (isArrayBuffer(value)) return new Uint8Array(value) as T;
  if (Array.isArray(value) || value instanceof Set) return [...value].map((item) => plain(item, depth - 1)) as T;
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  const copy = { ...value };
  for (const key in copy) copy[key] = plain(copy[key], depth - 1);
  return copy;
}

/** Whether a string names a lane or group. A long run of hex digits is an id, so a mistyped id is still refused. */
export function isName(value: unknown): value is string {
  return (
    typeof value === "string" && value.length > 0 && value.length <= 256 && !/^\s*(0x)?[0-9a-f]{48,}\s*$/i.test(value)
  );
}
