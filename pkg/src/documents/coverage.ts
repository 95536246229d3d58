/** Translates between proof marks and the lane reader in WebAssembly, which decides whether a lane is complete. */
import type { Batch, LaneCoverage, LaneVerdict } from "../cbqs/store/types.js";
import { PROVEN, type ProofState, type ProvenEnd, pointOf, readPoint, UNPROVABLE } from "./proof-mark.js";

const START = "0".repeat(64);

/** Whether the batch comes directly after the checkpoint, or is the stream's first if that is null. */
export function follows({ previous, firstSequence }: Batch, end: ProvenEnd | null): boolean {
  return previous === (end?.checkpoint ?? START) && (firstSequence === 0n || firstSequence - 1n === end?.sequence);
}

/** The coverage of content that ends at `end` and has this mark. Its goal is its own end. */
export function coverageOf({ unproven, isUnprovable }: ProofState, end: ProvenEnd | null): LaneCoverage {
  const proven = pointOf(unproven ? unproven.after : end);
  return { goal: pointOf(end), end: pointOf(end), proven, isUnprovable, claimed: [], unreadable: [] };
}

/** The mark that a verdict allows; null if the verdict has found two histories. */
export function markOf(verdict: LaneVerdict): ProofState | null {
  if (verdict.kind === "pending")
    return { unproven: { after: readPoint(verdict.after) }, isUnprovable: verdict.isUnprovable };
  return { proven: PROVEN, expired: UNPROVABLE, forked: null, mixed: null }[verdict.kind];
}
