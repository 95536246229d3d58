/// <reference types="node" />
/** IndexedDB values as bytes. The first byte names the format. */
import type { webcrypto } from "node:crypto";
import { KeyObject, subtle } from "node:crypto";
import { types } from "node:util";
import { deserialize, serialize } from "node:v8";

const BYTES = 1;
/** V8's serialization, which later versions of Node can read. */
const CLONE = 2;
/** The same, with a {@link StoredKey} in place of each `CryptoKey`. */
const CLONE_WITH_KEYS = 3;

interface StoredKey {
  storedCryptoKey: "raw" | "pkcs8";
  bytes: Uint8Array;
  algorithm: webcrypto.KeyAlgorithm;
  usages: webcrypto.KeyUsage[];
}

/** A `CryptoKey` must be extractable, and be the value itself or a member of a plain object. */
export function encodeValue(value: unknown): Buffer {
  if (types.isUint8Array(value)) return Buffer.concat([Buffer.of(BYTES), value]);
  let format = CLONE;
  const replaceKeys = (part: unknown): unknown => {
    if (types.isCryptoKey(part)) {
      format = CLONE_WITH_KEYS;
      return exportKey(part);
    }
    if (!isPlainObject(part)) return part;
    return Object.fromEntries(Object.entries(part).map(([name, member]) => [name, replaceKeys(member)]));
  };
  try {
    const bytes = serialize(replaceKeys(value));
    return Buffer.concat([Buffer.of(format), bytes]);
  } catch (thrown) {
    throw new DOMException((thrown as Error).message, "DataCloneError");
  }
}

/** Returns a promise only for a value with keys. They come back non-extractable. */
export function decodeValue(stored: Buffer): unknown {
  const content = stored.subarray(1);
  if (stored[0] === BYTES) return new Uint8Array(content);
  try {
    if (stored[0] === CLONE) return deserialize(content);
    if (stored[0] === CLONE_WITH_KEYS) return importKeys(deserialize(content));
    throw new Error(`format ${stored[0]} is unknown`);
  } catch (thrown) {
    throw new DOMException(`A stored value is damaged: ${(thrown as Error).message}`, "NotReadableError");
  }
}

function exportKey(key: webcrypto.CryptoKey): StoredKey {
  if (!key.extractable) throw new Error("A key must be extractable to be stored in a file.");
  const { algorithm, usages } = key;
  const object = KeyObject.from(key);
  return key.type === "secret"
    ? { storedCryptoKey: "raw", bytes: object.export(), algorithm, usages }
    : { storedCryptoKey: "pkcs8", bytes: object.export({ format: "der", type: "pkcs8" }), algorithm, usages };
}

async function importKeys(part: unknown): Promise<unknown> {
  if (!isPlainObject(part)) return part;
  if ("storedCryptoKey" in part) {
    const { storedCryptoKey: format, bytes, algorithm, usages } = part as StoredKey;
    return subtle.importKey(format, bytes, algorithm, false, usages);
  }
  const members = Object.entries(part).map(async ([name, member]) => [name, await importKeys(member)]);
  return Object.fromEntries(await Promise.all(members));
}

function isPlainObject(value: unknown): value is object {
  return Object.prototype.toString.call(value) === "[object Object]";
}
