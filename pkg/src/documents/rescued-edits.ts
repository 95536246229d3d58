/**
 * An unloading page loses its queued IndexedDB writes. localStorage is synchronous, so it carries them to the next page.
 * Only the edits of a stream that is known to be unencrypted lie there in clear. `rescue-key.ts` encrypts the others.
 */
import { concatenate } from "../common/concatenate.js";
import { RemudaError } from "../common/error.js";
import { hexToBytes } from "../common/hex.js";
import { CLEAR, ENCRYPTED, idsUnder, removeRescued, rescuedIds, TAB_KEY } from "../keys/document-rows.js";
import { transferKey } from "../keys/member-vault.js";
import { withTabStorage } from "../keys/user-store.js";
import { unwrap, type Wrapped } from "../keys/wrapping.js";

export const PURPOSE = "remuda/rescued-edits/v1";

/** localStorage holds about five million characters. */
const MAX_BYTES = 2_000_000;
const IV_BYTES = 12;

export interface Rescued {
  bytes: Uint8Array;
  /** What follows the name that was looked for. */
  name: string;
  /** When its page closed. Release 0.5.0 stored no time, which gives zero. */
  atMs: number;
  remove(): Promise<void> | void;
}

export interface Encrypter {
  /** `key` is the wrapped key in hex, or its name in sessionStorage. */
  encrypt(update: Uint8Array): { key: string; content: Wrapped };
}

/** `name` starts with the owner. Throws if localStorage is full or denied. */
export function rescue(name: string, update: Uint8Array, encrypter: Encrypter | null): void {
  if (update.length <= MAX_BYTES) store(`${name}${crypto.randomUUID()}@${Date.now()}`, update, encrypter);
}

/** Replaces the clear updates whose name starts with `name`. Releases through 0.7.0 stored early edits so. */
export function encryptRescued(name: string, encrypter: Encrypter): void {
  for (const id of idsUnder(CLEAR, name)) {
    const text = localStorage.getItem(CLEAR + id);
    if (text === null) continue;
    store(id, toBytes(text), encrypter);
    localStorage.removeItem(CLEAR + id);
  }
}

/** An id ends with its lane, a UUID and perhaps a time. */
export function laneOfRescued(id: string): string {
  return /(\w{64})[\w-]{36}(@\d+)?$/.exec(id)?.[1] ?? id;
}

/** The rescued updates whose name starts with `name`. One that this page has no key for is left out, and stays stored. */
export async function rescued(name: string): Promise<Rescued[]> {
  const found: Rescued[] = [];
  for (const id of rescuedIds(name)) {
    const bytes = await read(id);
    const atMs = Number(id.split("@").pop()) || 0;
    if (bytes) found.push({ bytes, name: id.slice(name.length), atMs, remove: () => removeRescued(id) });
  }
  return found;
}

export function joinWrapped({ iv, sealed }: Wrapped): Uint8Array {
  return concatenate([iv, sealed]);
}

function splitWrapped(bytes: Uint8Array): Wrapped {
  return { iv: bytes.slice(0, IV_BYTES), sealed: bytes.slice(IV_BYTES) };
}

function store(id: string, update: Uint8Array, encrypter: Encrypter | null): void {
  const encrypted = encrypter?.encrypt(update);
  if (encrypted) localStorage.setItem(ENCRYPTED + id, `${encrypted.key} ${toText(joinWrapped(encrypted.content))}`);
  else localStorage.setItem(CLEAR + id, toText(update));
}

async function read(id: string): Promise<Uint8Array | null> {
  const clear = localStorage.getItem(CLEAR + id);
  if (clear !== null) return toBytes(clear);
  const text = localStorage.getItem(ENCRYPTED + id);
  // Another tab has taken it.
  if (text === null) return null;
  const space = text.indexOf(" ");
  try {
    const secret = await secretOf(text.slice(0, space));
    if (!secret) return null;
    const key = await crypto.subtle.importKey("raw", secret, "AES-GCM", false, ["decrypt"]);
    return await unwrap(key, splitWrapped(toBytes(text.slice(space + 1))), PURPOSE);
  } catch (thrown) {
    // The browser has lost IndexedDB with its key, but not localStorage. That must not keep the document from opening.
    if (["OperationError", "DataError"].includes((thrown as Error).name)) return null;
    throw RemudaError.from(thrown);
  }
}

async function secretOf(key: string): Promise<Uint8Array<ArrayBuffer> | null> {
  if (!key.startsWith(TAB_KEY))
    return new Uint8Array(await unwrap(await transferKey(), splitWrapped(hexToBytes(key)), PURPOSE));
  const hex = withTabStorage((storage) => storage.getItem(key));
  return hex ? hexToBytes(hex) : null;
}

function toText(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");
}

function toBytes(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}
