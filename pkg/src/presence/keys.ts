/** The keys of presence on an encrypted stream. Each derives from the data key of one generation. */
import { pageKeys } from "../cbqs/page/page-keys.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { renew } from "../cbqs/page/store/page-request.js";
import { RemudaError } from "../common/error.js";
import { hexToBytes } from "../common/hex.js";

export class PresenceKeys {
  readonly #derived = new Map<number, CryptoKey>();

  constructor(private readonly remuda: Remuda) {}

  /** Whether the client was opened with keys. It then never sends or accepts a clear state, whatever the provider says. */
  get isEncrypted(): boolean {
    return this.remuda.session.isEncrypted;
  }

  /** Throws `encryption/no-key`, and asks for the key in the background. */
  async require(generation: number): Promise<CryptoKey> {
    const key = await this.find(generation);
    if (key) return key;
    if (this.remuda.session.dataKeys) renew(this.remuda);
    const meaning = `Presence waits for the data key of generation ${generation}. In memory, a client with only \`keyStream\` must get it by \`addDataKey\`.`;
    throw new RemudaError({ code: "encryption/no-key", remedy: "retry", meaning });
  }

  async find(generation: number): Promise<CryptoKey | undefined> {
    const known = this.#derived.get(generation);
    if (known) return known;
    const secret = await dataKeyOf(this.remuda, generation);
    if (!secret) return undefined;
    const material = await crypto.subtle.importKey("raw", secret, "HKDF", false, ["deriveKey"]);
    secret.fill(0);
    const info = new TextEncoder().encode("remuda/presence/v1");
    const derivation = { name: "HKDF", hash: "SHA-256", salt: hexToBytes(this.remuda.session.streamId), info };
    const cipher = { name: "AES-GCM", length: 256 };
    const key = await crypto.subtle.deriveKey(derivation, material, cipher, false, ["encrypt", "decrypt"]);
    this.#derived.set(generation, key);
    return key;
  }
}

/** A copy of a data key, which the caller erases. */
export async function dataKeyOf({ session }: Remuda, generation: number): Promise<Uint8Array<ArrayBuffer> | undefined> {
  const given = session.dataKeys?.find((it) => Number(it.generation) === generation)?.key;
  if (given) return new Uint8Array(given);
  const keys = await pageKeys(session);
  for (const [other, key] of keys) if (other !== generation) key.fill(0);
  return keys.get(generation);
}
