/**
 * Lanes across a change of stream. A lane's id derives from its stream and its nonce, and the owner does not know the
 * nonces of documents. A copied lane therefore takes its old id as its new nonce, and clients repeat that derivation.
 */
import type { Remuda } from "../../cbqs/page/remuda.js";
import { toId } from "../../common/arguments.js";
import { concatenate } from "../../common/concatenate.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import { keccak256 } from "../../common/keccak.js";
import type { Predecessor } from "../types.js";

/** Marks a stored nonce that is already the current stream's, so that `createLane` does not derive it again. */
export const DERIVED = "derived:";

export function laneId(streamId: string, nonce: string): string {
  return bytesToHex(
    keccak256(concatenate([new TextEncoder().encode("cbqs/lane-id/v1"), hexToBytes(streamId + nonce)])),
  );
}

/** The nonce that stands for an application's `nonce` in the stream after `predecessors`. */
export function derivedNonce(predecessors: readonly Predecessor[], nonce: string): string {
  return predecessors.reduce(
    (last, { streamId, isCopiedById }) => (isCopiedById ? laneId(streamId, last) : nonce),
    nonce,
  );
}

/**
 * Makes a client's `laneId` and `createLane` give each nonce the copy of the lane that it had before.
 * `onLane` runs before `laneId` resolves, and so before a document reads its stored rows.
 */
export function inheritLanes(
  remuda: Remuda,
  predecessors: readonly Predecessor[],
  onLane?: (nonce: string, derived: string) => Promise<void>,
): Remuda {
  const derive = (nonce: string): string =>
    nonce.startsWith?.(DERIVED) ? nonce.slice(DERIVED.length) : derivedNonce(predecessors, toId(nonce, "laneNonce"));
  const laneNonce = async (nonce: string, isLookup: boolean): Promise<string> => {
    const derived = derive(nonce);
    if (isLookup) await onLane?.(nonce, derived);
    return derived;
  };
  remuda.session.extend({ laneNonce });
  return remuda;
}
