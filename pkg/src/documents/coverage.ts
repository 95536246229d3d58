/** Translates between proof marks and the lane reader in WebAssembly, which decides whether a lane is complete. */
import type { LaneCoverage, LaneVerdict, Point } from "../cbqs/store/types.js";
import { type ProofState, type ProvenEnd, pointOf, readPoint } from "./proof-mark.js";

/** The coverage of content that ends at `end` and has this mark. Its goal is its own end. */
export function coverageOf(
  { unproven, isUnprovable }: ProofState,
  end: Pick<ProvenEnd, "place" | "checkpoint"> | null,
): LaneCoverage {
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
