/// <reference types="node" />
/** IndexedDB keys as bytes that sort in the same order. Dates are not supported. */
import { types } from "node:util";

/** Ends a string, a byte string or an array. The tags after it are in IndexedDB's order of types. */
const END = 0;
const NUMBER = 1;
const STRING = 2;
const BINARY = 3;
const ARRAY = 4;
/** Follows a zero byte that belongs to the content. */
const ESCAPE = 0xff;

export function encodeKey(key: unknown): Buffer {
  const bytes: number[] = [];
  write(bytes, key);
  return Buffer.from(bytes);
}

function write(out: number[], key: unknown): void {
  if (typeof key === "number" && !Number.isNaN(key)) {
    const bytes = Buffer.alloc(8);
    bytes.writeDoubleBE(key || 0);
    out.push(NUMBER, ...flip(bytes, key < 0));
  } else if (typeof key === "string") {
    writeEscaped(out, STRING, Buffer.from(key, "utf16le").swap16());
  } else if (ArrayBuffer.isView(key)) {
    writeEscaped(out, BINARY, new Uint8Array(key.buffer, key.byteOffset, key.byteLength));
  } else if (types.isArrayBuffer(key)) {
    writeEscaped(out, BINARY, new Uint8Array(key));
  } else if (Array.isArray(key)) {
    out.push(ARRAY);
    for (const part of key) write(out, part);
    out.push(END);
  } else {
    throw new DOMException("A key must be a number, a string, bytes or an array of keys.", "DataError");
  }
}

function writeEscaped(out: number[], tag: number, bytes: Uint8Array): void {
  out.push(tag);
  for (const byte of bytes) {
    out.push(byte);
    if (byte === END) out.push(ESCAPE);
  }
  out.push(END);
}

/** Makes a float sort as bytes, or undoes that. */
function flip(bytes: Uint8Array, isNegative: boolean): Uint8Array {
  return bytes.map((byte, index) => byte ^ (isNegative ? 0xff : index === 0 ? 0x80 : 0));
}

export function decodeKey(bytes: Buffer): IDBValidKey {
  let at = 0;
  const next = (): number => bytes.readUInt8(at++);
  const readEscaped = (): Uint8Array<ArrayBuffer> => {
    const content: number[] = [];
    for (let byte = next(); byte !== END || bytes[at] === ESCAPE; byte = next()) {
      content.push(byte);
      if (byte === END) at += 1;
    }
    return Uint8Array.from(content);
  };
  const read = (tag: number): IDBValidKey => {
    if (tag === STRING) return Buffer.from(readEscaped()).swap16().toString("utf16le");
    if (tag === BINARY) return readEscaped().buffer;
    if (tag === NUMBER) {
      const float = Uint8Array.from({ length: 8 }, next);
      return Buffer.from(flip(float, (float[0] as number) < 0x80)).readDoubleBE();
    }
    if (tag !== ARRAY) throw new DOMException("A stored key is damaged.", "NotReadableError");
    const parts: IDBValidKey[] = [];
    for (let inner = next(); inner !== END; inner = next()) parts.push(read(inner));
    return parts;
  };
  return read(next());
}

/** `IDBKeyRange`. Both ends are included. */
export class KeyRange {
  private constructor(
    readonly first: Buffer,
    readonly last: Buffer,
  ) {}

  static bound(lower: unknown, upper: unknown, lowerOpen = false, upperOpen = false): KeyRange {
    if (lowerOpen || upperOpen) throw new DOMException("Open ranges are not supported.", "NotSupportedError");
    const range = new KeyRange(encodeKey(lower), encodeKey(upper));
    if (range.first.compare(range.last) > 0) throw new DOMException("The range ends before it starts.", "DataError");
    return range;
  }

  /** The keys that a query matches. No query matches every key. */
  static of(query: unknown): KeyRange {
    if (query instanceof KeyRange) return query;
    if (query === undefined || query === null) return new KeyRange(Buffer.of(NUMBER), Buffer.of(ARRAY + 1));
    return KeyRange.bound(query, query);
  }
}
