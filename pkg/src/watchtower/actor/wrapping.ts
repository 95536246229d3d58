/** The values that name and bind one wrapping of a content key. */
import type { Wrapping } from "../../../generated/recovery/remuda_recovery.js";
import { invalid, toBytes } from "../../common/arguments.js";
import { hexToBytes } from "../../common/hex.js";
import type { RecoveryModule } from "../recovery-api.js";
import type { ContentKeyIdentity } from "../types.js";
import { encode } from "./calls.js";
import type { Committee } from "./types.js";

export const DOMAIN = "cbss/ibe/cip7-content-key/v1";

function withWrapping<T>(wasm: RecoveryModule, of: ContentKeyIdentity, use: (wrapping: Wrapping) => T): T {
  const wrapping = wasm.Wrapping.of(of.chainId, encode(wasm, of.stream), of.keyEpoch, of.generation);
  if (!wrapping) throw invalid("stream", "text or 32 bytes", of.stream);
  try {
    return use(wrapping);
  } finally {
    wrapping.free();
  }
}

export function binding(
  wasm: RecoveryModule,
  of: ContentKeyIdentity,
  { committeeEpoch, releaseKeyMaterialHash }: Committee,
  overrideHash: Uint8Array = new Uint8Array(),
): { identity: Uint8Array; baseAad: Uint8Array } {
  return withWrapping(wasm, of, (wrapping) => {
    const baseAad = wrapping.baseAad(committeeEpoch, overrideHash, hexToBytes(releaseKeyMaterialHash));
    if (!baseAad) throw invalid("releaseKeyMaterialHash", "64 hex digits", releaseKeyMaterialHash);
    return { identity: wrapping.identity(), baseAad };
  });
}

export function derive(
  wasm: RecoveryModule,
  of: Omit<ContentKeyIdentity, "generation">,
  streamSecret: Uint8Array,
): Uint8Array {
  const secret = toBytes(streamSecret, "streamSecret");
  const key = withWrapping(wasm, { ...of, generation: 1n }, (wrapping) => wrapping.contentKey(secret));
  if (!key) throw invalid("streamSecret", "32 bytes", `${secret.length} bytes`);
  return key;
}
