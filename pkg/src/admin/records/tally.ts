import { bytesToHex } from "../../common/hex.js";

/** A multiset of records, by their lanes and the digests of their payloads. */
export class Tally {
  readonly #counts = new Map<string, number>();

  get isEmpty(): boolean {
    return this.#counts.size === 0;
  }

  async add(lane: string, payload: Uint8Array): Promise<void> {
    const key = await keyOf(lane, payload);
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1);
  }

  /** Removes one such record. Returns false if there is none. */
  async remove(lane: string, payload: Uint8Array): Promise<boolean> {
    const key = await keyOf(lane, payload);
    const count = this.#counts.get(key) ?? 0;
    if (count > 1) this.#counts.set(key, count - 1);
    else this.#counts.delete(key);
    return count > 0;
  }
}

async function keyOf(lane: string, payload: Uint8Array): Promise<string> {
  return lane + bytesToHex(new Uint8Array(await crypto.subtle.digest("SHA-256", new Uint8Array(payload))));
}
