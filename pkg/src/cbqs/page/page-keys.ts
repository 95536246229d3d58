/** The data keys that a page can use without its worker. */
import type { Session } from "./session.js";

/** A stored key is its generation and 32 bytes. */
const STORED_KEY_BYTES = 40;

type Keys = Map<number, Uint8Array<ArrayBuffer>>;

/** Copies of the keys by generation, which the caller erases. The worker stores those from the key stream in the member's vault. */
export async function pageKeys(session: Session): Promise<Keys> {
  const keys: Keys = new Map();
  for (const content of await session.vaults()) {
    readVault(content, keys);
    content.fill(0);
  }
  for (const { generation, key } of session.dataKeys ?? []) keys.set(Number(generation), new Uint8Array(key));
  return keys;
}

/** A vault ends with a 32-bit count and that many keys (`client/src/member_keys/kept.rs`), so it is read from its end. */
function readVault(content: Uint8Array, keys: Keys): void {
  const view = new DataView(content.buffer, content.byteOffset, content.byteLength);
  for (let [end, count] = [content.length, 0]; end >= STORED_KEY_BYTES + 4; end -= STORED_KEY_BYTES, count++) {
    if (view.getUint32(end - 4) === count) return;
    const generation = Number(view.getBigUint64(end - STORED_KEY_BYTES));
    if (!keys.has(generation)) keys.set(generation, content.slice(end - 32, end));
  }
}
