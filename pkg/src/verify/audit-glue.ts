/** The generated WebAssembly verifier and the JSON that it returns. */
import type * as glue from "../../generated/verifier/remuda_verifier.js";
import { CommonError } from "../common/common-error.js";
import type { CoveredRange, MissingRange } from "./assessment-types.js";
import type { AuditEvidence, AuditFinding, AuditReport } from "./audit-types.js";
import type { Threads } from "./worker-pool.js";

export type Verifier = Omit<typeof glue, "default" | "initSync" | "useKernels" | "Lookahead"> & { threads: Threads };

/** `AuditDetails` of the verifier crate, with bytes in hex. */
export interface FileDetails {
  report: AuditReport;
  readable?: AuditReport;
  /** The audit has stopped at an erased record, because it lacks the owner's key. */
  lacksAuthority: boolean;
  lateStart?: AuditFinding;
  sha256: string;
  context?: string;
  stream?: string;
  providerKey?: string;
  reads: string[];
  recent: string[];
  covered: CoveredRange[];
  missing: MissingRange[];
  /** In the last file: the holes that no file covers. */
  missingInAll: MissingRange[];
  signedFaults: number[];
  forks: (AuditEvidence & { file: number })[];
  forgot: boolean;
  hasUnreadViews: boolean;
  hasLaneReplay: boolean;
  hasLaneClaim: boolean;
  hasSnapshot: boolean;
  /** Whether a record has an author's signature, or is encrypted and may have one. */
  mayHaveAuthors: boolean;
}

/** Parses a description, and throws the refusal that it holds. */
export function described<T>(json: string, details: string): T {
  const value = JSON.parse(json);
  if (value.code) throw new CommonError({ code: value.code, remedy: "fix-request", meaning: value.detail, details });
  return value;
}
