/** Joins the verifier's findings and the trust root's answer into a report. Rust chooses the result. */
import { VERSION } from "../common/version.js";
import type { AuditAssessment, AuditResult, CoveredRange, JointReport } from "./assessment-types.js";
import type { FileDetails, Verifier } from "./audit-glue.js";
import type { AuditReport } from "./audit-types.js";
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

/** The verdict and the result of one file or several. */
export type Conclusion = Pick<JointReport, "verdict" | "result">;

/** Call it before `audit` takes the next file. */
export async function assess(
  audit: InstanceType<Verifier["Audit"]>,
  details: FileDetails,
  index: number,
  file: AuditAssessment["file"],
  root: Trust,
): Promise<AuditReport & AuditAssessment> {
  let { report, readable = null } = details;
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
  if (details.lacksAuthority)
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
  const isConfirmed = trust.confirmed_by.length > 0;
  const conclusion: Conclusion = JSON.parse(audit.conclude(isConfirmed, trust.mismatches.length > 0, !file.problem));
  if (conclusion.verdict === "violations") {
    const listed = root.canConfirm || trust.mismatches.length > 0 ? findings : report.findings;
    report = { ...report, findings: [...trust.mismatches, ...listed] };
  }
  const { covered, missing } = details;
  return {
    ...report,
    ...conclusion,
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

export type JointFindings = Pick<JointReport, "files" | "forks"> & Partial<Pick<JointReport, "missing">>;

export function summarize(verifier: Verifier, { files, forks, missing = [] }: JointFindings): Conclusion {
  const verdicts = files.map(({ verdict }) => verdict).join();
  const results = files.map(({ result }) => result).join();
  return JSON.parse(verifier.summarize(verdicts, results, forks.length > 0, missing.length > 0));
}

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
