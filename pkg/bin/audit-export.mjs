// @ts-check
/** `remuda audit` for a file of `remuda export`. */
import { once } from "node:events";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { auditExport, quotedName } from "remuda/inspect";

import { openSheet } from "./audit-csv.mjs";
import { fileOrValue } from "./audit-input.mjs";
import { printable } from "./audit-summary.mjs";

/** @import { ExportEntry, ExportedFile, ExportReport, ExportTrust } from "remuda/inspect" */
/** @import { Input } from "./audit-input.mjs" */
/** @typedef {{ "erasure-key"?: string, "key-source"?: string, csv?: string, files?: string, json?: boolean }} Flags */

export const EXPORT_OPTIONS = /** @type {const} */ ({
  "erasure-key": { type: "string" },
  "key-source": { type: "string" },
  csv: { type: "string" },
  files: { type: "string" },
});

export const EXPORT_USAGE = `  For a file of \`remuda export\`, it prints the entries and a report.
  Several exports form a chain. Name the newest last, or give their folder: remuda audit 2026.export 2027.export
  --erasure-key KEY   in place of --authority, for a stream without authors
  --key-source TEXT   where you got the keys, for the report
  --csv FILE          save the entries for a spreadsheet, and do not print them
  --files DIR         save the attached files`;

const EXIT_CODES = { verified: 0, violations: 1, incomplete: 4, unconfirmed: 4 };

/** @type {(text: string) => Promise<unknown>} */
const print = async (text) => process.stdout.write(text) || once(process.stdout, "drain");

/** The report takes a file's name from its blob. @type {(input: Input) => Blob} */
const named = ({ blob, name }) => Object.assign(blob, { name });

/** @type {(audited: Input, earlier: Input[], root: ExportTrust, flags: Flags) => Promise<number>} */
export async function runExportAudit(audited, earlier, root, flags) {
  const { "erasure-key": erasureKey, "key-source": source, csv, files, json } = flags;
  const { optionalYjs } = await import("../dist/cli/export.js");
  const trust = { ...root, erasureKey: erasureKey && (await fileOrValue(erasureKey)), source };
  const [yjs, sheet] = [await optionalYjs(), csv ? await openSheet(csv) : null];
  const wiki = yjs && (await import(new URL("../dist/wiki-reader.js", import.meta.url).href));
  // The entries come before the verdict, so JSON has one line for each, and then one for the report.
  const line = (/** @type {ExportEntry} */ entry) => `${json ? JSON.stringify(entry) : entryText(entry)}\n`;
  let hasBinary = false;
  const report = await auditExport(named(audited), {
    trust,
    yjs,
    earlier: earlier.map(named),
    readDocument: wiki?.wikiText,
    onEntry(entry) {
      hasBinary ||= entry.kind === "binary";
      return sheet ? sheet.add(entry) : print(line(entry));
    },
    onFile: files ? (file, content) => saveFile(files, file, content) : undefined,
  });
  await sheet?.save(report);
  await print(`${json ? JSON.stringify(report) : reportLines(report).map(printable).join("\n")}\n`);
  if (hasBinary && !yjs) console.error("remuda: Some entries are binary. To read documents, run `npm install yjs`.");
  return EXIT_CODES[report.result];
}

/** A member chose the name, so it must not choose the folder. @type {(folder: string, file: ExportedFile, content: Blob) => Promise<void>} */
async function saveFile(folder, { hash, name }, content) {
  await mkdir(folder, { recursive: true });
  const path = join(folder, `${hash.slice(0, 16)}-${name.slice(-60).replace(/[^\p{L}\p{N}.-]/gu, "_")}`);
  await writeFile(path, content.stream(), { mode: 0o600 });
}

/** The bar keeps a user's text from passing for a line of the report. @type {(text: string) => string[]} */
const quoted = (text) => text.split(/\r?\n/).map((line) => `  | ${line.replaceAll("\t", "  ")}`);

/** @type {(text: string | undefined) => string} */
const label = (text) => (text ? ` (${JSON.stringify(text)})` : "");

/** @type {(text: string) => string} */
const noteLine = (text) => `Note: ${text}`;

/** @type {(entry: ExportEntry) => string} */
function targetText({ target }) {
  if (!target) return "";
  return target.entry === null ? ` of message ${quotedName(target.messageId)}` : ` of entry ${target.entry}`;
}

/** @type {(entry: ExportEntry) => string} */
function entryText(entry) {
  const { number, lane, isDocument, author, authorLabel, authorship, signedAt, committedAt, erasedAt, kind, text } =
    entry;
  const writer =
    author === null ? `no verified author (${authorship})` : `by ${quotedName(author)}${label(authorLabel)}`;
  const facts = [
    `entry ${number} in ${isDocument ? "document " : ""}${quotedName(lane)}`,
    kind !== "erased" && writer,
    signedAt && `signed ${signedAt}`,
    `stored ${committedAt}`,
    kind !== "erased" && kind + targetText(entry),
    erasedAt && `erased by the owner ${erasedAt}`,
  ];
  return [facts.filter(Boolean).join(", "), ...(kind === "erased" ? [] : quoted(text))].map(printable).join("\n");
}

/** @type {(file: ExportedFile) => string} */
function fileState({ isVerified, erasedAt }) {
  if (isVerified) return "matches its digest";
  return erasedAt ? `erased by the owner ${erasedAt}` : "missing";
}

/** @type {(report: ExportReport) => string[]} */
function reportLines(report) {
  const { documents, files, checked, proven, notProven, problems, notices, comparisons, erasures, headline } = report;
  return [
    ...comparisons.flatMap(({ erased, file }) =>
      erased.flatMap((entry) => `Earlier file ${JSON.stringify(file)}, ${entryText(entry)}`.split("\n")),
    ),
    ...notices.map(noteLine),
    ...documents.flatMap(({ lane, title, editors, text, data, isWhole, notices = [] }) => [
      `Document ${quotedName(lane)}${label(title)}${isWhole ? "" : " (partial)"}, with the editors [${editors.map(quotedName)}]`,
      ...notices.map(noteLine),
      ...quoted(text || data),
    ]),
    ...files.map((file) => `File ${quotedName(file.name)}: ${file.size} bytes, ${fileState(file)}`),
    ...checked.map(([label, value]) => `${label}: ${value}`),
    ...erasures.map((text) => `Erased: ${text}`),
    ...proven.map((text) => `Proven: ${text}`),
    ...notProven.map((text) => `Not proven: ${text}`),
    ...problems.map((text) => `Problem: ${text}`),
    headline,
  ];
}
