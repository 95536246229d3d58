// @ts-check
/** Verifies one receipt, lane proof or snapshot anchor. */
import { readFile } from "node:fs/promises";

import { verifyReceipt, verifySnapshotAnchor } from "remuda/verify";
import { concatenate } from "../dist/common/concatenate.js";
import { EMPTY } from "../dist/verify/bytes.js";
import { objectBytes } from "../dist/verify/objects.js";
import { fileOrValue, TRUST_OPTIONS, TRUST_USAGE, trustRoot } from "./audit-input.mjs";
import { plainDetail, printable, resultLine, trustLines } from "./audit-summary.mjs";
import { parseKeyArguments } from "./key-arguments.mjs";

export const USAGE = `remuda verify RECEIPT | CHECKPOINT PROOF... | MANIFEST RECEIPT [--json]
  Verifies one signed object. Each argument is hex, base64, a file, or - for standard input.
${TRUST_USAGE}
  --lane ID           the lane that the object must be about
  --application-key KEY  the key that may sign snapshots
  --snapshot FILE     the stored snapshot, to check its hash
  Exit codes: 0 verified, 1 violations, 3 could not run, 4 not verified.`;

/** @type {(args: string[]) => Promise<number>} */
export async function run(args) {
  const { values, positionals } = parseKeyArguments(args, {
    ...TRUST_OPTIONS,
    json: { type: "boolean" },
    lane: { type: "string" },
    "application-key": { type: "string" },
    snapshot: { type: "string" },
  });
  if (positionals.length === 0) throw new TypeError(USAGE);
  const { lane, snapshot, "application-key": key } = values;
  const trust = { ...(await trustRoot(values)), applicationKey: key && (await fileOrValue(key)) };
  const parts = await Promise.all(positionals.map(fileOrValue));
  const object = concatenate(parts.map((part, index) => objectBytes(part, `argument ${index + 1}`)));
  const bytes = snapshot === undefined ? undefined : await readFile(snapshot);
  const report = await (bytes || key
    ? verifySnapshotAnchor({ manifest: object, receipt: EMPTY, bytes }, trust, { lane })
    : verifyReceipt(object, trust, { lane }));
  const { kind, digest, epoch, first, last } = report.receipt;
  const lines = [
    `${kind}: ${digest}`,
    ...(first ? [`sequences: ${first} to ${last}${epoch ? ` of epoch ${epoch}` : ""}`] : []),
    ...report.lanes.map((proof) => `lane ${proof.lane}: ${proof.records} records`),
    ...(report.snapshot ? [`snapshot of ${report.snapshot.lane ?? "the stream"}: hash ${report.snapshot.hash}`] : []),
    ...report.not_checked.map((text) => `not checked: ${text}`),
    ...trustLines(report),
    ...report.findings.map((it) => `finding: ${it.code} (${it.rule}): ${plainDetail(it)}`),
    resultLine(report.result),
  ];
  console.log(values.json ? JSON.stringify(report) : lines.map(printable).join("\n"));
  if (report.result === "violations") return 1;
  return report.trust.errors.length > 0 ? 3 : report.result === "verified" ? 0 : 4;
}
