/// <reference types="node" />
/** Ed25519 on the calling thread. WebCrypto sends each signature through Node's thread pool, which costs more than signing. */
import { KeyObject, sign } from "node:crypto";

/** Node 26 warns when `node:crypto` is given a key that is not extractable (DEP0204). */
export const CAN_SIGN_INLINE: boolean = Number.parseInt(process.versions.node, 10) < 26;

export async function signInline(key: CryptoKey, digest: Uint8Array): Promise<Uint8Array> {
  return new Uint8Array(sign(null, digest, KeyObject.from(key)));
}
