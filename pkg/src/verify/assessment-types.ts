/** What a report says about trust and blame. Reports are plain JSON: ids are hex and every u64 is a decimal string. */
import type { AuditEvidence, AuditFinding, AuditReport, AuditVerdict } from "./audit-types.js";
import type { FileDescription } from "./file-decoding.js";
import type { TrustReport } from "./trust.js";

/** Only `verified` means that the provider you trust signed it, with no hole. `incomplete` is the same with holes. */
export type AuditResult = "verified" | "incomplete" | "unconfirmed" | "nothing-verified" | "violations";

/** Verified sequences, both ends included. `epoch` is null on a standard stream. */
export interface CoveredRange {
  epoch: string | null;
  first: string;
  last: string;
}

/** A hole between two verified records. It can span whole epochs. `epoch` is null on a standard stream. */
export interface MissingRange {
  stream: string;
  /** The last verified record before the hole. */
  after: { epoch: string | null; sequence: string };
  /** The first verified record after the hole. */
  before: { epoch: string | null; sequence: string };
}

/** The chain, stream and provider key that an audit file claims to be about. Only a trust root confirms them. */
export interface AuditSubject {
  chain_id: string;
  context: string;
  stream: string;
  provider_key: string | null;
}

/** Every violation in the readable part of a file, by who can have caused it. */
export interface AuditBlame {
  /** Two signed objects that exclude each other. Only the holder of the signing key can cause this. */
  contradictions: AuditEvidence[];
  /** A signed object that does not link to its signed neighbour. Only the holder of the signing key can cause this. */
  signed: AuditFinding[];
  /** The provider or anyone who held the file can have caused this. */
  unattributed: AuditFinding[];
}

/** The conclusions that `audit` adds to its report: the result, the trust in the signer, the blame and the coverage. */
export interface AuditAssessment {
  result: AuditResult;
  /** Null if the file's header cannot be read. */
  subject: AuditSubject | null;
  trust: TrustReport;
  blame: AuditBlame;
  covered: CoveredRange[];
  /** The holes between the ranges in `covered`. */
  missing: MissingRange[];
  /** What this kind of recording cannot show. */
  cannot_detect: string[];
  /** For a damaged file, the report on the part before the damage. */
  readable: AuditReport | null;
  /** `sha256` is of the decoded bytes. It is null if reading stopped early. */
  file: FileDescription & { sha256: string | null };
  tool: { name: string; version: string };
}

/** A contradiction between two files. Each of `items` is in the file at the same place of `files`. */
export interface SplitView extends AuditEvidence {
  files: [number, number];
}

/** The result of `auditTogether`: a report for each file, and the forks between the files. */
export interface JointReport {
  verdict: AuditVerdict;
  /** The worst of the files' results, `violations` for a split view, or `incomplete` if only `missing` prevents `verified`. */
  result: AuditResult;
  /** In the order given. */
  files: (AuditReport & AuditAssessment)[];
  forks: SplitView[];
  /** The holes that no file covers. */
  missing: MissingRange[];
  /** Limits of this comparison. */
  notes: string[];
}
