/** Translates between proof marks and the lane reader in WebAssembly, which decides whether a lane is complete. */
import type { Batch, LaneCoverage, LaneVerdict, Point } from "../cbqs/store/types.js";
import { PROVEN, type ProofState, type ProvenEnd, pointOf, readPoint } from "./proof-mark.js";

/** The coverage of content that ends at `end` and has this mark. Its goal is its own end. */
export function coverageOf(
  { unproven, isUnprovable }: ProofState,
  end: Pick<ProvenEnd, "place" | "checkpoint"> | null,
): LaneCoverage {
  const proven = pointOf(unproven ? unproven.after : end);
  return { goal: pointOf(end), end: pointOf(end), proven, isUnprovable, claimed: [], unreadable: [], skipped: [] };
}

/** The coverage of a reader that asks only about the batches after a checkpoint. */
export function coverageAfter(start: Pick<ProvenEnd, "place" | "checkpoint">): LaneCoverage {
  return coverageOf(PROVEN, start);
}

/** The mark of a batch that the verifier has linked to `end` by digest; null for any other batch. */
export function markAfter(end: ProvenEnd | null, { previous }: Batch): ProofState | null {
  return previous === (end?.checkpoint ?? "") ? PROVEN : null;
}

/** The public name of the weakest of some finished proofs. */
export function completenessOf(marks: ProofState[]): "proven" | "expired" {
  return marks.some(({ isUnprovable }) => isUnprovable) ? "expired" : "proven";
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
