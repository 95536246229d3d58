/** The X25519 key that the committee delivers to. */
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { MemberKey, SoftwareX25519 } from "../../keys/agreement.js";
import { agree } from "../../keys/agreement.js";
import type { RecoveryModule } from "../recovery-api.js";
import { actorError } from "./error.js";
import type { SealRequest } from "./types.js";

const BASE_POINT = Uint8Array.of(9, ...new Uint8Array(31));

export function softwareX25519(wasm: RecoveryModule): SoftwareX25519 {
  const x25519 = (secretKey: Uint8Array, publicKey: Uint8Array): Uint8Array => {
    const agreed = wasm.x25519(secretKey, publicKey);
    if (!agreed) throw new RangeError("The X25519 public key is malformed or has small order.");
    return agreed;
  };
  return { x25519, x25519PublicKey: (secretKey) => x25519(secretKey, BASE_POINT) };
}

/** Throws unless the private key belongs to the public key. Access bought for any other pair could not be used. */
export async function checkKey(wasm: RecoveryModule, key: MemberKey): Promise<void> {
  const derived = await agree(key, BASE_POINT, async () => softwareX25519(wasm)).catch((thrown: unknown) => {
    throw actorError("actor/wrong-account-key", "it cannot do X25519", thrown);
  });
  if (bytesToHex(derived) !== bytesToHex(key.publicKey)) throw actorError("actor/wrong-account-key");
}

/** Returns the partial signature, or null if the member's envelope does not open. `key` has passed `checkKey`. */
export async function openPartial(
  wasm: RecoveryModule,
  key: MemberKey,
  sealRequestId: string,
  { index, encapsulated, ciphertext }: SealRequest["partials"][number],
): Promise<Uint8Array | null> {
  // The agreement fails only for a malformed `encapsulated`, which the caller reports as a bad partial.
  const agreed = await agree(key, encapsulated, async () => softwareX25519(wasm)).catch(() => null);
  if (!agreed) return null;
  const partial = wasm.openPartial(agreed, key.publicKey, hexToBytes(sealRequestId), index, encapsulated, ciphertext);
  agreed.fill(0);
  return partial ?? null;
}
