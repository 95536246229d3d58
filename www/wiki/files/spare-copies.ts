/** Encrypted copies of files that a space may have to get again. Unlike the package's cache, they outlast an erasure. */
import type { Remembered } from "../memory.js";

const NONCE_BYTES = 12;

/** A file, and the page that needs it. */
export interface Spare {
  id: string;
  lane: string;
}

const addressOf = ({ id, lane }: Spare): string => new URL(`/spare/${lane}/${id}`, location.href).href;
const isSame = (left: Spare, right: Spare): boolean => left.id === right.id && left.lane === right.lane;

export class SpareCopies {
  readonly #name: string;

  /** `secret` is null in a browser that cannot store a key. */
  constructor(
    storageName: string,
    private readonly remembered: Remembered,
    private readonly secret: Uint8Array | null,
  ) {
    this.#name = `${storageName} spare files`;
  }

  get all(): Spare[] {
    return this.remembered.get("spares") ?? [];
  }

  async put(spare: Spare, content: Blob): Promise<void> {
    const iv = crypto.getRandomValues(new Uint8Array(NONCE_BYTES));
    const sealed = await crypto.subtle.encrypt({ name: "AES-GCM", iv }, await this.#key(), await content.arrayBuffer());
    const cache = await caches.open(this.#name);
    await cache.put(addressOf(spare), new Response(new Blob([iv, sealed])));
    this.remembered.set("spares", [...this.#others(spare), spare]);
  }

  /** Null if another tab has deleted the copy. */
  async get(spare: Spare): Promise<Blob | null> {
    const stored = await caches.match(addressOf(spare), { cacheName: this.#name });
    if (!stored) return null;
    const bytes = new Uint8Array(await stored.arrayBuffer());
    const algorithm = { name: "AES-GCM", iv: bytes.subarray(0, NONCE_BYTES) };
    return new Blob([await crypto.subtle.decrypt(algorithm, await this.#key(), bytes.subarray(NONCE_BYTES))]);
  }

  async delete(spare: Spare): Promise<void> {
    const cache = await caches.open(this.#name);
    await cache.delete(addressOf(spare));
    this.remembered.set("spares", this.#others(spare));
  }

  async clear(): Promise<void> {
    this.remembered.delete("spares");
    await caches.delete(this.#name);
  }

  #others(spare: Spare): Spare[] {
    return this.all.filter((other) => !isSame(other, spare));
  }

  async #key(): Promise<CryptoKey> {
    if (!this.secret) throw new Error("This browser stores no key.");
    const root = await crypto.subtle.importKey("raw", new Uint8Array(this.secret), "HKDF", false, ["deriveKey"]);
    const info = new TextEncoder().encode("wiki/spare-files/v1");
    const derivation = { name: "HKDF", hash: "SHA-256", salt: new Uint8Array(), info };
    return crypto.subtle.deriveKey(derivation, root, { name: "AES-GCM", length: 256 }, false, ["encrypt", "decrypt"]);
  }
}
