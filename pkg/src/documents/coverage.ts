/** Translates between proof marks and the lane reader in WebAssembly, which decides whether a lane is complete. */
import type { Batch, LaneCoverage, LaneVerdict, Point } from "../cbqs/store/types.js";
import { type ProofState, type ProvenEnd, pointOf, readPoint } from "./proof-mark.js";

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

/** The verdict's mark of content that ends at `goal`; null if the verdict has found two histories. */
export function markOf({ mark }: LaneVerdict, goal: Point): ProofState | null {
  return (
    mark && {
      unproven: mark.proven === goal ? null : { after: readPoint(mark.proven) },
      isUnprovable: mark.isUnprovable,
    }
  );
}
