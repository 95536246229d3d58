/**
 * Unsent comments. They are in local storage, so they outlast a reload and all tabs share them.
 * Each keystroke is stored at once, so they are encrypted without WebCrypto, which is asynchronous.
 */
import { xchacha20poly1305 } from "@noble/ciphers/chacha.js";
import { managedNonce } from "@noble/ciphers/utils.js";
import { fromBase64, toBase64 } from "lib0/buffer";
import type { Anchor } from "./quotes.js";

const cipher = managedNonce(xchacha20poly1305);

export interface Quoted {
  /** Empty if nothing was selected. */
  quote: string;
  anchor?: Anchor;
  prefix?: string;
}

export interface Draft extends Quoted {
  text: string;
}

/** Releases through 0.7.0 stored the draft itself. */
type Stored = Draft | { sealed: string };

export class CommentDrafts {
  /** Drafts that the storage has refused. They last until the tab closes. */
  readonly #unstored = new Map<string, Draft>();

  /** Without a `secret`, new drafts stay in memory. */
  constructor(
    readonly prefix: string,
    private readonly secret: Uint8Array | null,
  ) {
    if (secret) this.#encryptClearDrafts();
  }

  get stored(): boolean {
    return this.#unstored.size === 0;
  }

  get(key: string): Draft | null {
    const stored = this.#unstored.get(key) ?? this.#read(key);
    return stored && "sealed" in stored ? this.#decrypt(stored.sealed) : stored;
  }

  /** Null deletes the draft. Throws if the storage is full, and then holds the draft in memory. */
  set(key: string, draft: Draft | null): void {
    this.#unstored.delete(key);
    try {
      if (draft) localStorage.setItem(this.prefix + key, JSON.stringify(this.#encrypt(draft)));
      else localStorage.removeItem(this.prefix + key);
    } catch (cause) {
      if (draft) this.#unstored.set(key, draft);
      throw new Error("This browser could not store your unsent comment. Send it before you close the tab.", { cause });
    }
  }

  keys(start = ""): string[] {
    return this.#allKeys().filter((key) => key.startsWith(start) && this.get(key));
  }

  /** Gives a moved page the drafts of its former lane. */
  follow(former: string, lane: string): void {
    for (const key of this.keys(former)) {
      const moved = lane + key.slice(former.length);
      if (this.get(moved)) continue;
      this.set(moved, this.get(key));
      this.set(key, null);
    }
  }

  clear(): void {
    for (const key of this.#allKeys()) this.set(key, null);
  }

  #allKeys(): string[] {
    const stored = Object.keys(localStorage).filter((key) => key.startsWith(this.prefix));
    return [...new Set([...stored.map((key) => key.slice(this.prefix.length)), ...this.#unstored.keys()])];
  }

  #read(key: string): Stored | null {
    return JSON.parse(localStorage.getItem(this.prefix + key) ?? "null");
  }

  #encrypt(draft: Draft): Stored {
    if (!this.secret) throw new Error("This browser stores no key.");
    return { sealed: toBase64(cipher(this.secret).encrypt(new TextEncoder().encode(JSON.stringify(draft)))) };
  }

  /** Null if the browser has lost the draft's key. */
  #decrypt(sealed: string): Draft | null {
    if (!this.secret) return null;
    try {
      return JSON.parse(new TextDecoder().decode(cipher(this.secret).decrypt(fromBase64(sealed))));
    } catch (error) {
      console.warn("An unsent comment could not be decrypted.", error);
      return null;
    }
  }

  #encryptClearDrafts(): void {
    for (const key of this.#allKeys()) {
      try {
        const stored = this.#read(key);
        if (stored && "text" in stored) localStorage.setItem(this.prefix + key, JSON.stringify(this.#encrypt(stored)));
      } catch (error) {
        console.warn("An unsent comment of an earlier release could not be encrypted.", error);
      }
    }
  }
}
