/** Entries as a spreadsheet. */
import { erasedText } from "./erasures.js";
import { visible } from "./names.js";
import type { ExportEntry } from "./types.js";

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

function cellsOf(entry: ExportEntry): Cells {
  const { lane, author, kind, text, erasedAt = "" } = entry;
  return {
    ...entry,
    lane: visible(lane),
    author: author && visible(author),
    text: kind === "erased" ? erasedText(Date.parse(erasedAt)) : text,
  };
}

/**
 * One line of a CSV file. Without an entry it gives the first line, with a byte order mark and the names of the columns.
 * A sentence of the report's `erasures` gives a line of the kind `note`. Add those after the entries.
 * Text that a spreadsheet could run as a formula gets an apostrophe before it.
 */
export function csvLine(entry?: ExportEntry | string): string {
  if (!entry) return `\ufeff${COLUMNS.join(",")}\r\n`;
  const shown: Cells = typeof entry === "string" ? { kind: "note", text: entry } : cellsOf(entry);
  return `${COLUMNS.map((name) => cell(shown[name])).join(",")}\r\n`;
}
