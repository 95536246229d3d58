/**
 * Encrypted copies of a stream's certificates, links and deletions at Remuda's provider. With them, a server verifies the authors
 * whom a copy of its state has admitted, and those that it has lost.
 * The provider can withhold a copy, but not read or forge one.
 */
import { concatenate } from "../../common/concatenate.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import { nullFor } from "../base/error.js";
import type { Owner } from "./owner.js";

const IV_BYTES = 12;
/** Hides the length of the user's id. */
const PADDING = 128;
/** A provider or its proxy may refuse a large copy, and a server may lack the token. The state alone has the value then. */
const nullIfUnavailable = nullFor("admin/refused", "admin/operator-token");

export class SealedCopies<T> {
  constructor(private readonly owner: Owner) {}

  /** Resolves to whether the provider has taken the copy. */
  async store(id: string, value: T): Promise<boolean> {
    const [text, iv] = [JSON.stringify(value), crypto.getRandomValues(new Uint8Array(IV_BYTES))];
    const padded = new TextEncoder().encode(text.padEnd(Math.ceil(text.length / PADDING) * PADDING));
    const sealed = await crypto.subtle.encrypt(algorithm(id, iv), await this.#key(), padded);
    const answer = await this.#exchange({ put: { [id]: bytesToHex(concatenate([iv, new Uint8Array(sealed)])) } });
    return answer !== null;
  }

  /** One result for each id. It is null if the copy is missing or does not decrypt. */
  async find(ids: readonly string[]): Promise<(T | null)[]> {
    if (ids.length === 0) return [];
    const [copies, key] = await Promise.all([this.#exchange({ get: ids }), this.#key()]);
    const open = async (id: string): Promise<T | null> => {
      if (!copies?.[id]) return null;
      const bytes = hexToBytes(String(copies[id]));
      const text = await crypto.subtle.decrypt(algorithm(id, bytes.slice(0, IV_BYTES)), key, bytes.slice(IV_BYTES));
      return JSON.parse(new TextDecoder().decode(text));
    };
    // The provider leaves out the last ids once its answer is full.
    const count = Math.max(1, ids.length - (Array.isArray(copies?.unread) ? copies.unread.length : 0));
    const results = await Promise.allSettled(ids.slice(0, count).map(open));
    const found = results.map((result) => (result.status === "fulfilled" ? result.value : null));
    return [...found, ...(await this.find(ids.slice(count)))];
  }

  async #exchange(request: object): Promise<Record<string, unknown> | null> {
    const { chain, streamId } = this.owner;
    if (chain.isIndependent) return null;
    return chain.operate("POST", `/streams/${streamId}/certificates`, request).catch(nullIfUnavailable);
  }

  async #key(): Promise<CryptoKey> {
    const secret = await this.owner.derive(`remuda/certificate-copy/v1\n${this.owner.streamId}`);
    return crypto.subtle.importKey("raw", hexToBytes(secret), "AES-GCM", false, ["encrypt", "decrypt"]);
  }
}

function algorithm(id: string, iv: Uint8Array<ArrayBuffer>): AesGcmParams {
  return { name: "AES-GCM", iv, additionalData: hexToBytes(id) };
}
