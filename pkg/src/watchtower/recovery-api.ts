/** The functions of `remuda/watchtower/recovery` over a way to load its WebAssembly. */
import type * as Wasm from "../../generated/recovery/remuda_recovery.js";
import type { Abortable } from "../common/abort.js";
import { toBytes } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import type { Use } from "../common/lazy.js";
import type { Combined, CommitteeKeys, PartialSignature } from "./partials.js";
import { combine } from "./partials.js";

/** A content key, sealed to the committee: version 2, 12 bytes of nonce, 96 of `ephemeralU`, 48 of ciphertext. */
export interface WrappedDek {
  version: number;
  ciphertext: Uint8Array;
  nonce: Uint8Array;
  ephemeralU: Uint8Array;
  aad: Uint8Array;
}

export type RecoveryModule = typeof Wasm;

export interface RecoveryApi {
  /**
   * Verifies each partial against its member's commitment, skips the bad ones, and combines a threshold of the rest.
   * `identity` is `contentKeyIdentity` of `remuda/watchtower`.
   *
   * Throws `actor/too-few-partials`, `actor/wrong-committee` if the result does not verify under `mpk`, or `client/invalid-argument`.
   */
  combinePartials(of: { identity: Uint8Array; committee: CommitteeKeys; partials: readonly PartialSignature[] }, options?: Abortable): Promise<Combined>;

  /**
   * Recovers a content key from the committee's combined signature. `baseAad` is what you expect it to be bound to: `wrappedDekAad` of
   * `remuda/watchtower`. `domain` is another family's, for its known answers.
   *
   * Throws `RemudaError`, in this order: `watchtower/wrapped-dek`, `watchtower/point`, `watchtower/aad`, `watchtower/aead`.
   */
  unwrapContentKey(of: { sigma: Uint8Array; baseAad: Uint8Array; wrapped: WrappedDek; domain?: string }, options?: Abortable): Promise<Uint8Array>;
}

export function recoveryApi(use: Use<RecoveryModule>): RecoveryApi {
  return {
    combinePartials: (of, options) => use((module) => combine(module, of), options),
    unwrapContentKey: (of, options) => use((module) => unwrap(module, of), options),
  };
}

export function unwrap(module: RecoveryModule, { sigma, baseAad, wrapped, domain }: Parameters<RecoveryApi["unwrapContentKey"]>[0]): Uint8Array {
  const field = (name: Exclude<keyof WrappedDek, "version">): Uint8Array => toBytes(wrapped?.[name], `wrapped.${name}`);
  const sealed = [field("ciphertext"), field("nonce"), field("ephemeralU"), field("aad")] as const;
  const recovered = module.unwrapContentKey(toBytes(sigma, "sigma"), toBytes(baseAad, "baseAad"), wrapped.version, ...sealed, domain);
  const { key, code, remedy, meaning } = recovered;
  recovered.free();
  if (key === undefined) throw RemudaError.from({ code, remedy, meaning, rule: "CIP-7: recovery" });
  return key;
}
