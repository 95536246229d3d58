/** Verifies the committee's partial signatures, and combines a threshold of them (CIP-24 §3.4.3). */
import { invalid, toBytes, toOptions } from "../common/arguments.js";
import { concatenate } from "../common/concatenate.js";
import { actorError } from "./actor/error.js";
import type { RecoveryModule } from "./recovery-api.js";

/** An index is one byte, and 0 belongs to the committee's own key. */
export const MAX_MEMBERS = 255;

/** The public keys of a committee. Each is a compressed G2 point of 96 bytes. */
export interface CommitteeKeys {
  /** How many valid partials make a signature. */
  threshold: number;
  /** The master public key. */
  mpk: Uint8Array;
  /** The public key of each member's share, in committee order. */
  vssCommitments: readonly Uint8Array[];
}

/** One member's signature on an identity. */
export interface PartialSignature {
  /** The member's position in the committee, from 1. */
  index: number;
  /** A compressed G1 point of 48 bytes. */
  signature: Uint8Array;
}

/** The result of `combinePartials`. */
export interface Combined {
  /** The committee's signature, for `unwrapContentKey`. */
  sigma: Uint8Array;
  /** The indexes of the partials that did not verify. */
  rejected: number[];
}

/** Calls `reject` with the index of each bad partial, also when too few remain. */
export function combine(
  wasm: RecoveryModule,
  of: { identity: Uint8Array; committee: CommitteeKeys; partials: readonly PartialSignature[] },
  reject?: (index: number) => void,
): Combined {
  const identity = toBytes(toOptions(of).identity, "identity");
  const { threshold, mpk, vssCommitments } = toOptions(of.committee, "committee");
  if (!Array.isArray(vssCommitments) || vssCommitments.length > MAX_MEMBERS)
    throw invalid("committee.vssCommitments", `a list of at most ${MAX_MEMBERS} keys`, vssCommitments);
  if (!Number.isInteger(threshold) || threshold < 1 || threshold > vssCommitments.length)
    throw invalid("committee.threshold", `from 1 to ${vssCommitments.length}`, threshold);
  if (!Array.isArray(of.partials) || of.partials.length > MAX_MEMBERS)
    throw invalid("partials", `a list of at most ${MAX_MEMBERS} partials`, of.partials);

  const valid = new Map<number, Uint8Array>();
  const rejected: number[] = [];
  for (const partial of of.partials) {
    const { index } = toOptions(partial, "partials[]");
    if (!Number.isInteger(index)) throw invalid("partials[].index", "a whole number", index);
    const signature = toBytes(partial.signature, "partials[].signature");
    const commitment = vssCommitments[index - 1];
    if (commitment && wasm.verifySignature(identity, toBytes(commitment, "committee.vssCommitments[]"), signature)) {
      valid.set(index, signature);
    } else {
      rejected.push(index);
      reject?.(index);
    }
  }
  if (valid.size < threshold) {
    const bad = rejected.length > 0 ? `; bad partials from members ${rejected.join(", ")}` : "";
    const cause = { valid: valid.size, threshold, rejected };
    throw actorError("actor/too-few-partials", `${valid.size} of ${threshold}${bad}`, cause);
  }
  const indexes = Uint8Array.from([...valid.keys()].slice(0, threshold));
  const sigma = wasm.combinePartials(indexes, concatenate([...valid.values()].slice(0, threshold)));
  if (!sigma || !wasm.verifySignature(identity, toBytes(mpk, "committee.mpk"), sigma))
    throw actorError("actor/wrong-committee", "its commitments and threshold do not belong to its `mpk`");
  return { sigma, rejected };
}
