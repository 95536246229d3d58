// @ts-check
/** The lines of a report that say what was verified, against what, and who is to blame. */
import { explain } from "remuda/inspect";
import { HEADLINES } from "remuda/verify";

/** @import { AuditAssessment, AuditFinding, AuditResult, MissingRange } from "remuda/verify" */

/** File names and a provider's words must not forge lines or move the cursor. @type {(text: string) => string} */
export const printable = (text) => text.replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, "\ufffd");

/** The verifier's own details use the protocol's field names. The others are about this file. @type {(finding: AuditFinding) => string} */
export const plainDetail = ({ code, rule, detail }) => (rule.includes("§") ? explain(code, detail) : detail);

/** @type {(result: AuditResult) => string} */
export const resultLine = (result) => `result: ${HEADLINES[result]}`;

/** @type {(range: MissingRange) => string} */
export function missingLine({ stream, after, before }) {
  const [from, to] = [after, before].map(({ epoch, sequence }) => `${sequence}${epoch ? ` in epoch ${epoch}` : ""}`);
  return `missing: everything between sequence ${from} and sequence ${to}, in stream ${stream}`;
}

/** @type {(report: Pick<AuditAssessment, "subject" | "trust">) => string[]} */
export function trustLines({ subject, trust }) {
  if (!subject) return [];
  const isUnpinned = trust.confirmed_by.length + trust.mismatches.length + trust.errors.length === 0;
  return [
    `chain: ${subject.chain_id} (context ${subject.context})`,
    `stream: ${subject.stream}`,
    `provider key: ${subject.provider_key ?? "none"}`,
    ...(isUnpinned ? ["trust: nothing confirms the key. Give --provider-key or --node"] : []),
    ...trust.confirmed_by.map((source) => `trust: key confirmed by ${source}`),
    ...[...trust.mismatches.map(({ detail }) => detail), ...trust.errors, ...trust.notes].map(
      (text) => `trust: ${text}`,
    ),
  ];
}

/** @type {(report: Pick<AuditAssessment, "trust"> | undefined) => string} */
export const signer = (report) =>
  report?.trust.confirmed_by.length ? "the provider" : "the holder of the unconfirmed key";

/** @type {(report: AuditAssessment) => string[]} */
export function assessmentLines(report) {
  const { blame, covered, file, readable } = report;
  /** @type {(finding: AuditFinding) => string} */
  const found = ({ item, code }) => `${item === null ? "the header" : `item ${item}`}: ${code}`;
  return [
    ...report.cannot_detect.map((text) => `cannot detect: ${text}`),
    ...(file.problem ? [`problem: ${file.problem}`] : []),
    ...(readable ? [`readable part: ${readable.items} items, ${readable.signatures} signatures verified`] : []),
    ...(file.encodings.length > 0 ? [`decoded from: ${file.encodings.join(", ")}`] : []),
    ...(file.sha256 ? [`sha256: ${file.sha256}`] : []),
    ...covered.map(
      ({ epoch, first, last }) => `covered: sequences ${first} to ${last}${epoch ? ` of epoch ${epoch}` : ""}`,
    ),
    ...trustLines(report),
    ...blame.contradictions.map(
      ({ code, items }) => `blame: items ${items.join(" and ")}: ${code}: signed by ${signer(report)}`,
    ),
    ...blame.signed.map((finding) => `blame: ${found(finding)}: signed by ${signer(report)}`),
    ...blame.unattributed.map((finding) => `blame: ${found(finding)}: the provider, or anyone who held this file`),
    ...new Set([...blame.signed, ...blame.unattributed].map((finding) => `problem: ${plainDetail(finding)}`)),
  ];
}
