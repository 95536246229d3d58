// @ts-check
/** Audits recordings, and evidence of feeds and broadcasts. */
import { createHash } from "node:crypto";
import { mkdir, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";

import { exportFork } from "remuda/inspect";
import { auditTogether, summarize } from "remuda/verify";

import { addAuthors, authorLines } from "./audit-authors.mjs";
import { EXPORT_OPTIONS, EXPORT_USAGE, runExportAudit } from "./audit-export.mjs";
import { openAll, TRUST_OPTIONS, TRUST_USAGE, trustRoot } from "./audit-input.mjs";
import { assessmentLines, missingLine, printable, resultLine, signer } from "./audit-summary.mjs";
import { auditText } from "./audit-text.mjs";
import { evidenceText, judgeEvidence } from "./evidence.mjs";
import { parseKeyArguments } from "./key-arguments.mjs";

/** @import { AuditProgress, JointReport } from "remuda/verify" */

export const USAGE = `remuda audit FILE... [--json] [--evidence DIR] [--authors URL]
  Audits recordings, and finds forks between them. It fails unless your trust root verifies everything, with no hole.
  FILE                an audit file (plain, gzip, hex or base64), a folder, or - for standard input
${TRUST_USAGE}
  --strict            changes nothing, because every audit is strict
  --evidence DIR      save each fork as a small audit file
  --authors URL       check who wrote each unencrypted record, with certificates from this access endpoint and REMUDA_TOKEN
${EXPORT_USAGE}
  Exit codes: 0 verified, 1 violations, 2 undecodable, 3 could not run, 4 not verified.`;

const PROGRESS_MS = 500;
/** Two histories differ at every later record, and one fork is proof enough. */
const MAX_FORKS = 10;

/** @type {(args: string[]) => Promise<number>} */
export async function run(args) {
  const { values, positionals } = parseKeyArguments(args, {
    ...TRUST_OPTIONS,
    ...EXPORT_OPTIONS,
    json: { type: "boolean" },
    strict: { type: "boolean" },
    evidence: { type: "string" },
    authors: { type: "string" },
  });
  if (positionals.length === 0) throw new TypeError(USAGE);
  const trust = await trustRoot(values);
  const { inputs, skipped, audited } = await openAll(positionals);
  const [blobs, names] = [inputs.map(({ blob }) => blob), inputs.map(({ name }) => name)];
  if (audited) {
    if (values.evidence || values.authors)
      throw new TypeError(`${audited.name} is an export. Audit it without --evidence or --authors`);
    for (const name of skipped) console.error(`remuda: skipped ${printable(name)}, which is no export or recording`);
    const earlier = inputs.filter(({ name }) => resolve(name) !== resolve(audited.name));
    return runExportAudit(audited, earlier, trust, values);
  }
  const misplaced = Object.keys(EXPORT_OPTIONS).find((name) => name in values);
  if (misplaced) throw new TypeError(`--${misplaced} needs a file of \`remuda export\`, and ${names[0]} is not one`);
  const joint = await auditTogether(blobs, { trust, onProgress: progress() });
  if (process.stderr.isTTY) process.stderr.write("\r\x1b[K");
  for (const [index, report] of joint.files.entries()) {
    if (!report.file.format.endsWith("-evidence")) continue;
    if (Object.values(trust).some((pin) => pin !== undefined))
      report.trust.errors.push(`${names[index]} is not about a CBQS stream, so the trust root cannot be applied`);
    Object.assign(report, await judgeEvidence(blobs[index]));
  }
  if (values.authors) await addAuthors(values.authors, joint.files, blobs);
  Object.assign(joint, await summarize(joint));
  // The shape of the output follows the arguments, not the number of files that a folder happens to hold.
  const isSingle = positionals.length === 1 && (positionals[0] === "-" || positionals[0] === names[0]);
  const files = joint.files.map((report, index) => ({ name: names[index], ...report }));
  console.log(
    values.json
      ? JSON.stringify(isSingle ? joint.files[0] : { ...joint, files, skipped })
      : text(joint, isSingle ? [] : names, skipped),
  );
  if (values.evidence) await saveEvidence(values.evidence, blobs, joint);
  const errors = new Set(joint.files.flatMap((report) => report.trust.errors));
  for (const error of errors) console.error(`remuda: ${printable(error)}`);
  if (joint.result === "violations" || joint.verdict === "violations") return 1;
  if (joint.verdict === "undecodable") return 2;
  if (errors.size > 0) return 3;
  return joint.result === "verified" ? 0 : 4;
}

/** @type {(joint: JointReport, names: string[], skipped: string[]) => string} */
function text({ files, forks, missing, notes, result }, names, skipped) {
  const lines = files.flatMap((report, index) => {
    const own = [
      ...(report.file.format.endsWith("-evidence") ? evidenceText : auditText)(report).split("\n"),
      ...assessmentLines(report),
      ...authorLines(report),
    ];
    return names.length > 0
      ? [`file: ${names[index]}`, ...[...own, resultLine(report.result)].map((line) => `  ${line}`)]
      : own;
  });
  for (const {
    code,
    files: [a, b],
    items,
  } of forks.slice(0, MAX_FORKS)) {
    lines.push(
      `split view: item ${items[0]} of ${names[a]} and item ${items[1]} of ${names[b]}: ${code}: signed by ${signer(files[b])}`,
    );
  }
  if (forks.length > MAX_FORKS) lines.push(`split view: ${forks.length - MAX_FORKS} more; --json lists all`);
  const remarks = [
    ...missing.map(missingLine),
    ...skipped.map((name) => `skipped: ${name} is not an audit file`),
    ...notes.map((note) => `note: ${note}`),
  ];
  return [...lines, ...remarks, `tool: remuda ${files[0]?.tool.version}`, resultLine(result)].map(printable).join("\n");
}

/** Files are named by content, so a later run never overwrites other evidence. @type {(folder: string, blobs: Blob[], joint: JointReport) => Promise<void>} */
async function saveEvidence(folder, blobs, { files, forks }) {
  const within = files.flatMap(({ blame }, index) =>
    blame.contradictions.map((fork) => ({ ...fork, files: /** @type {const} */ ([index, index]) })),
  );
  const all = [...forks, ...within];
  for (const fork of all.slice(0, MAX_FORKS)) {
    const bytes = await exportFork(blobs, fork);
    const path = join(
      folder,
      `${fork.code.replace("/", "-")}-${createHash("sha256").update(bytes).digest("hex").slice(0, 12)}.audit`,
    );
    await mkdir(folder, { recursive: true });
    await writeFile(path, bytes);
    console.error(`saved ${path}`);
  }
  if (all.length > MAX_FORKS) console.error(`saved the first ${MAX_FORKS} of ${all.length} forks`);
}

/** A line that is overwritten, for a terminal. @type {() => (progress: AuditProgress) => void} */
function progress() {
  let next = performance.now() + PROGRESS_MS;
  return ({ items, declaredItems }) => {
    if (!process.stderr.isTTY || performance.now() < next) return;
    next = performance.now() + PROGRESS_MS;
    process.stderr.write(`\ritem ${items} of ${declaredItems ?? "?"}\x1b[K`);
  };
}
