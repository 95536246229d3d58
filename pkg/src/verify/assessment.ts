/** Turns the verifier's findings and a trust root into a result. */
import { VERSION } from "../common/version.js";
import type { AuditAssessment, AuditResult, CoveredRange, JointReport, MissingRange } from "./assessment-types.js";
import type { FileDetails } from "./audit-glue.js";
import type { AuditFinding, AuditReport } from "./audit-types.js";
import { chainIdOf, type Trust, type TrustReport } from "./trust.js";

export const TOOL: AuditAssessment["tool"] = { name: "remuda", version: VERSION };

/** The headline of each result, worst first. */
export const HEADLINES: Readonly<Record<AuditResult, string>> = {
  violations: "Violations found",
  "nothing-verified": "Nothing verified",
  unconfirmed: "Consistent, but the signer is not confirmed",
  incomplete: "Signed by your provider, but part of the stream is missing",
  verified: "Verified against your trust root",
};

/** CIP-39, Security Considerations. */
export const SCOPED_LIMITS: readonly string[] = [
  "records of your lanes that the provider committed under another lane (mis-partitioning); a full-stream recording detects this",
  "whether a batch's lane counts add up and its sequences are contiguous; a full-stream recording checks this",
];

export async function assess(
  details: FileDetails,
  index: number,
  file: AuditAssessment["file"],
  root: Trust,
): Promise<AuditReport & AuditAssessment> {
  const lacksAuthority = (details.readable ?? details.report).findings.some(isUnchecked);
  let report = withoutUnchecked(details.report);
  let readable = details.readable ? withoutUnchecked(details.readable) : null;
  if (file.problem && report.verdict !== "undecodable") {
    const findings = [{ item: null, code: "decode/trailing-bytes", rule: "file encoding", detail: file.problem }];
    readable = report;
    report = {
      verdict: "undecodable",
      items: 0,
      records: 0,
      signatures: 0,
      findings,
      evidence: [],
      assurance: [],
      not_checked: [],
    };
  }
  const { context, stream, providerKey } = details;
  const name = context && stream ? { context, stream } : null;
  let trust: TrustReport = { confirmed_by: [], mismatches: [], errors: [], notes: [] };
  if (name) [trust] = await root.check(name, providerKey, details.reads);
  if (details.hasUnreadViews)
    trust.notes.push(
      "some objects name blocks that the file has no chain read for. They were checked with the stream's key",
    );
  if (lacksAuthority)
    trust.notes.push(
      "a record is erased, so the audit has stopped there. To check the owner's order, add the authority key to the trust root",
    );

  const judged = report.verdict === "undecodable" ? readable : report;
  const evidence = judged?.evidence ?? [];
  const detail = "a replay from the start skips earlier records, and no signed retention floor explains it";
  const findings = [...(details.lateStart ? [{ ...details.lateStart, detail }] : []), ...(judged?.findings ?? [])];
  const known = new Set(evidence.map(({ code, items }) => `${code} ${items[1]}`));
  const more = details.forks.filter(({ file, code, items }) => file === index && !known.has(`${code} ${items[1]}`));
  const signed = new Set<number | null>(details.signedFaults);
  const blame = {
    contradictions: [...evidence, ...more.map(({ code, items }) => ({ code, items }))],
    signed: findings.filter(({ item }) => signed.has(item)),
    unattributed: findings.filter(({ item }) => !signed.has(item)),
  };
  // Without a trust root, the verdict stays that of the conformance vectors.
  if ((trust.mismatches.length > 0 || (details.lateStart && root.canConfirm)) && report.verdict !== "undecodable") {
    report = { ...report, verdict: "violations", findings: [...trust.mismatches, ...findings] };
  }
  const hasViolations = findings.length + blame.contradictions.length + trust.mismatches.length > 0;
  const { covered, missing } = details;
  return {
    ...report,
    result: hasViolations ? "violations" : withHoles(resultWithoutViolations(report, trust, lacksAuthority), missing),
    subject: name && { chain_id: chainIdOf(name.context), ...name, provider_key: providerKey ?? null },
    trust,
    blame,
    covered,
    missing,
    cannot_detect: judged ? limits(judged, details) : [],
    readable,
    file,
    tool: TOOL,
  };
}

/** An auditor's lack of the owner's key is no fault of the provider or the file. */
const isUnchecked = ({ code }: AuditFinding): boolean => code === "admission/erasure-authority";

function withoutUnchecked(report: AuditReport): AuditReport {
  if (!report.findings.some(isUnchecked)) return report;
  const findings = report.findings.filter((finding) => !isUnchecked(finding));
  return { ...report, findings, verdict: findings.length + report.evidence.length > 0 ? report.verdict : "consistent" };
}

function resultWithoutViolations(
  { signatures, records, assurance }: AuditReport,
  trust: TrustReport,
  lacksAuthority: boolean,
): AuditResult {
  // One genuine signature must not vouch for a file of unproven records.
  if (signatures === 0 || (records > 0 && assurance.every(({ verified }) => verified === 0))) return "nothing-verified";
  return trust.confirmed_by.length > 0 && !lacksAuthority ? "verified" : "unconfirmed";
}

function limits(
  { assurance }: AuditReport,
  { hasLaneReplay, hasLaneClaim, hasSnapshot, mayHaveAuthors }: FileDetails,
): string[] {
  return [
    ...(assurance.some(({ mode }) => mode === "scoped") ? SCOPED_LIMITS : []),
    hasLaneReplay && "breaks in the receipt chain of the whole stream, because only some lanes were replayed",
    hasLaneReplay && !hasLaneClaim && "a withheld lane, because the file has no signed claim about its lanes",
    hasSnapshot && "whether a snapshot's signer is your application, because the file names that key itself",
    "records that the provider never sequenced (censorship), or lost before their checkpoint",
    "records outside the covered range, including any cut from the start or end of the recording",
    mayHaveAuthors
      ? "who wrote a record, because this audit checks only the provider's signatures"
      : "who wrote an unencrypted record, because records carry no author signature",
  ].filter((text) => text !== false);
}

/** The verdict and result of several files together. */
export function summarize({
  files,
  forks,
  missing = [],
}: Pick<JointReport, "files" | "forks"> & Partial<Pick<JointReport, "missing">>): Pick<
  JointReport,
  "verdict" | "result"
> {
  if (forks.length > 0) return { verdict: "violations", result: "violations" };
  // One file can fill the hole in another.
  const results = files.map(({ result }) => (result === "incomplete" ? "verified" : result));
  const result = (Object.keys(HEADLINES) as AuditResult[]).find((worst) => results.some((it) => it === worst));
  return {
    verdict:
      (["violations", "undecodable"] as const).find((worst) => files.some(({ verdict }) => verdict === worst)) ??
      "consistent",
    result: withHoles(result ?? "nothing-verified", missing),
  };
}

const withHoles = (result: AuditResult, missing: readonly MissingRange[]): AuditResult =>
  result === "verified" && missing.length > 0 ? "incomplete" : result;

export function comparisonNotes(files: JointReport["files"], forgot: boolean): string[] {
  const signers = new Set(files.flatMap(({ subject }) => (subject ? JSON.stringify(subject) : [])));
  const overlap = (a: CoveredRange, b: CoveredRange): boolean =>
    a !== b && a.epoch === b.epoch && BigInt(a.first) <= BigInt(b.last) && BigInt(b.first) <= BigInt(a.last);
  const ranges = files.flatMap(({ covered }) => covered);
  const areDisjoint = files.length > 1 && !ranges.some((a) => ranges.some((b) => overlap(a, b)));
  return [
    signers.size > 1 &&
      "These files name different chains, streams or keys. Only files that share all three were compared.",
    areDisjoint && "No two files cover the same records, so a fork between them can go unnoticed.",
    forgot && "Signed objects more than 262,144 objects apart may not have been compared.",
  ].filter((text) => text !== false);
}
