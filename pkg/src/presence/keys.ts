/** The keys of presence on an encrypted stream. Each derives from the data key of one generation. */
import type { Remuda } from "../cbqs/remuda.js";
import { renew } from "../cbqs/store/page-request.js";
import { RemudaError } from "../common/error.js";
import { hexToBytes } from "../common/hex.js";

/** A stored key is its generation and 32 bytes. */
const STORED_KEY_BYTES = 40;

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

/** A copy of a data key, which the caller erases. The worker stores the keys from the key stream in the member's vault. */
export async function dataKeyOf({ session }: Remuda, generation: number): Promise<Uint8Array<ArrayBuffer> | undefined> {
  const given = session.dataKeys?.find((it) => Number(it.generation) === generation)?.key;
  if (given) return new Uint8Array(given);
  const vaults = await session.vaults();
  const [key] = vaults.flatMap((content) => findStoredKey(content, generation) ?? []);
  for (const content of vaults) content.fill(0);
  return key;
}

/** A vault ends with a 32-bit count and that many keys (`client/src/member_keys/kept.rs`), so it is read from its end. */
function findStoredKey(content: Uint8Array, generation: number): Uint8Array<ArrayBuffer> | undefined {
  const view = new DataView(content.buffer, content.byteOffset, content.byteLength);
  for (let [end, count] = [content.length, 0]; end >= STORED_KEY_BYTES + 4; end -= STORED_KEY_BYTES, count++) {
    if (view.getUint32(end - 4) === count) return undefined;
    if (view.getBigUint64(end - STORED_KEY_BYTES) === BigInt(generation)) return content.slice(end - 32, end);
  }
  return undefined;
}
