/** Saves an origin's IndexedDB databases, local storage and caches as JSON, and restores them without using Remuda. */
import { createPrivateKey } from "node:crypto";
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Page, test } from "@playwright/test";

export interface Profile {
  databases: { name: string; version: number; stores: Record<string, [key: unknown, value: unknown][]> }[];
  localStorage: Record<string, string>;
  caches: Record<string, [url: string, body: unknown][]>;
}

type TestKeys = Record<string, JsonWebKey>;

function curveKey(oid: string): JsonWebKey {
  const key = Buffer.from(`302e02010030050603${oid}04220420${"42".repeat(32)}`, "hex");
  return createPrivateKey({ key, format: "der", type: "pkcs8" }).export({ format: "jwk" });
}

/** A non-extractable key cannot be saved, so every key in a fixture is the public test key of its algorithm. */
const TEST_KEYS: TestKeys = {
  Ed25519: curveKey("2b6570"),
  X25519: curveKey("2b656e"),
  "AES-GCM": { kty: "oct", k: Buffer.alloc(32, 0x42).toString("base64url") },
  HMAC: { kty: "oct", k: Buffer.alloc(64, 0x42).toString("base64url") },
};

/** Copies a folder of pages, and makes a function run at the start of each of its pages and workers. */
async function inject<T>(page: Page, pages: string, script: (argument: T) => void, argument: T): Promise<string> {
  const source = `(${script})(${JSON.stringify(argument)});`;
  await page.addInitScript(source);
  const copy = test.info().outputPath("pages");
  // A server would prefer the compressed files, which lack the script.
  if (pages !== copy) cpSync(pages, copy, { recursive: true, filter: (path) => !/\.(br|gz)$/.test(path) });
  for (const name of readdirSync(join(copy, "assets")).filter((name) => /worker-[\w-]{8}\.js$/.test(name))) {
    const file = join(copy, "assets", name);
    writeFileSync(file, source + readFileSync(file, "utf8"));
  }
  return copy;
}

/** Makes WebCrypto generate the test keys. Returns the folder to serve. */
export function useTestKeys(page: Page, pages: string): Promise<string> {
  const script = (keys: TestKeys) => {
    const generateKey = async (algorithm: AlgorithmIdentifier, extractable: boolean, usages: KeyUsage[]) => {
      const name = typeof algorithm === "string" ? algorithm : algorithm.name;
      const key = keys[name] as JsonWebKey;
      const privateUsages = usages.filter((usage) => usage !== "verify");
      const privateKey = await crypto.subtle.importKey("jwk", key, algorithm, extractable, privateUsages);
      const { d, ...publicPart } = key;
      if (!d) return privateKey;
      return { privateKey, publicKey: await crypto.subtle.importKey("jwk", publicPart, name, true, []) };
    };
    if (crypto.subtle) Object.assign(crypto.subtle, { generateKey });
  };
  return inject(page, pages, script, TEST_KEYS);
}

/** Runs in a page or a worker. */
export function shiftNow(offsetMs: number): void {
  const { now } = Date;
  Date.now = () => now() + offsetMs;
}

/** Shifts `Date.now`, so that a fixture's grants and records do not expire with age. Returns the folder to serve. */
export function shiftClock(page: Page, pages: string, offsetMs: number): Promise<string> {
  return inject(page, pages, shiftNow, offsetMs);
}

export function saveProfile(page: Page): Promise<Profile> {
  return page.evaluate(async () => {
    const done = <T>(request: IDBRequest<T>) =>
      new Promise<T>((resolve, reject) => {
        request.onsuccess = () => resolve(request.result);
        request.onerror = () => reject(request.error);
      });
    const base64 = (bytes: Uint8Array) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
    const encode = (value: unknown): unknown => {
      if (value instanceof Uint8Array) return { $bytes: base64(value) };
      if (value instanceof ArrayBuffer) return { $buffer: base64(new Uint8Array(value)) };
      if (value instanceof CryptoKey) {
        const { name, hash } = value.algorithm as Partial<HmacKeyAlgorithm>;
        return { $key: name, hash: hash?.name, usages: value.usages };
      }
      if (typeof value === "bigint") return { $bigint: String(value) };
      if (Array.isArray(value)) return value.map(encode);
      if (typeof value !== "object" || value === null) return value;
      if (value.constructor !== Object) throw new Error(`A fixture cannot hold a ${value.constructor.name} yet.`);
      return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, encode(member)]));
    };
    const profile: Profile = { databases: [], localStorage: { ...localStorage }, caches: {} };
    for (const { name = "" } of await indexedDB.databases()) {
      const database = await done(indexedDB.open(name));
      const stores: Profile["databases"][number]["stores"] = {};
      for (const storeName of database.objectStoreNames) {
        const store = database.transaction(storeName).objectStore(storeName);
        const [keys, values] = await Promise.all([done(store.getAllKeys()), done(store.getAll())]);
        stores[storeName] = keys.map((key, index) => [encode(key), encode(values[index])]);
      }
      profile.databases.push({ name, version: database.version, stores });
      database.close();
    }
    for (const name of await caches.keys()) {
      const cache = await caches.open(name);
      const entries: [string, unknown][] = [];
      for (const { url } of await cache.keys())
        entries.push([url, encode(await (await cache.match(url))?.arrayBuffer())]);
      profile.caches[name] = entries;
    }
    return profile;
  });
}

export function restoreProfile(page: Page, profile: Profile): Promise<void> {
  return page.evaluate(
    async ({ profile, keys }) => {
      const bytes = (text: unknown) => Uint8Array.from(atob(String(text)), (character) => character.charCodeAt(0));
      const decode = async (value: unknown): Promise<unknown> => {
        if (typeof value !== "object" || value === null) return value;
        if (Array.isArray(value)) return Promise.all(value.map(decode));
        if ("$bigint" in value) return BigInt(String(value.$bigint));
        if ("$bytes" in value) return bytes(value.$bytes);
        if ("$buffer" in value) return bytes(value.$buffer).buffer;
        if ("$key" in value) {
          const { $key, hash, usages } = value as { $key: string; hash?: string; usages: KeyUsage[] };
          return crypto.subtle.importKey("jwk", keys[$key] as JsonWebKey, { name: $key, hash }, false, usages);
        }
        return Object.fromEntries((await decode(Object.entries(value))) as [string, unknown][]);
      };
      for (const { name, version, stores } of profile.databases) {
        const decoded = (await decode(stores)) as Record<string, [IDBValidKey, unknown][]>;
        await new Promise<void>((resolve, reject) => {
          const request = indexedDB.open(name, version);
          request.onupgradeneeded = () => {
            for (const [storeName, rows] of Object.entries(decoded)) {
              const store = request.result.createObjectStore(storeName);
              for (const [key, value] of rows) store.put(value, key);
            }
          };
          request.onsuccess = () => resolve(request.result.close());
          request.onerror = () => reject(request.error);
        });
      }
      Object.assign(localStorage, profile.localStorage);
      for (const [name, entries] of Object.entries(profile.caches)) {
        const cache = await caches.open(name);
        for (const [url, body] of entries) await cache.put(url, new Response((await decode(body)) as ArrayBuffer));
      }
    },
    { profile, keys: TEST_KEYS },
  );
}
