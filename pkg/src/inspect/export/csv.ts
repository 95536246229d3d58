/** Entries as a spreadsheet. */
import { erasedText } from "./erasures.js";
import { quotedName, visible } from "./names.js";
import type { ExportEntry, ExportReport } from "./types.js";

const COLUMNS = [
  "number",
  "lane",
  "author",
  "authorship",
  "authorLabel",
  "signedAt",
  "committedAt",
  "kind",
  "text",
] as const;

type Cells = Partial<Record<(typeof COLUMNS)[number], unknown>>;

/**
 * A spreadsheet runs a cell that starts like a formula, also inside quotes. Where the list separator is a semicolon or
 * a tab, it also starts a cell after each of those and after each line break.
 */
const FORMULA = /(^|[;\t\r\n])(?=(?:[^\S\t\r\n]|")*[=+\-@＝＋－＠])/g;

const cell = (value: unknown): string =>
  `"${String(value ?? "")
    .replace(FORMULA, "$1'")
    .replaceAll('"', '""')}"`;

type Outcome = Pick<ExportReport, "result" | "headline" | "problems">;

const MARKS = { violations: "export failed", incomplete: "export incomplete", unconfirmed: "keys not confirmed" };

/** A row can be copied out of its file, so each says that its export is not verified. */
function authorshipOf({ authorship }: ExportEntry, result: Outcome["result"]): string {
  if (result === "verified") return authorship;
  return `${authorship === "verified" ? "signed" : authorship} (${MARKS[result]})`;
}

/** A change also names its message, such as `message-edit of entry 3`. */
function kindOf({ kind, target }: ExportEntry): string {
  if (!target) return kind;
  const message = target.entry === null ? `message ${quotedName(target.messageId)}` : `entry ${target.entry}`;
  return `${kind} of ${message}`;
}

function cellsOf(entry: ExportEntry, result: Outcome["result"]): Cells {
  const { lane, author, kind, text, erasedAt = "" } = entry;
  return {
    ...entry,
    kind: kindOf(entry),
    lane: visible(lane),
    author: author && visible(author),
    authorship: authorshipOf(entry, result),
    text: kind === "erased" ? erasedText(Date.parse(erasedAt), entry.erasedFor) : text,
  };
}

const row = (cells: Cells): string => `${COLUMNS.map((name) => cell(cells[name])).join(",")}\r\n`;

const note = (text: string): string => row({ kind: "note", text });

/**
 * One line of a CSV file. Without an entry it gives the first line, with a byte order mark and the names of the columns.
 * A sentence of the report's `erasures` gives a line of the kind `note`. Add those after the entries.
 * Pass the `report`: unless it is `verified`, its problems then follow the first line, and each entry is marked.
 * Text that a spreadsheet could run as a formula gets an apostrophe before it.
 */
export function csvLine(entry?: ExportEntry | string, report?: Outcome): string {
  if (typeof entry === "string") return note(entry);
  if (entry) return row(cellsOf(entry, report?.result ?? "verified"));
  const warnings = report?.result && report.result !== "verified" ? [report.headline, ...report.problems] : [];
  return `\ufeff${COLUMNS.join(",")}\r\n${warnings.map(note).join("")}`;
}
