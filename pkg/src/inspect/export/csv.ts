/** Entries as a spreadsheet. */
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

/**
 * A spreadsheet runs a cell that starts like a formula, also inside quotes. Where the list separator is a semicolon or
 * a tab, it also starts a cell after each of those and after each line break.
 */
const FORMULA = /(^|[;\t\r\n])(?=(?:[^\S\t\r\n]|")*[=+\-@＝＋－＠])/g;

const cell = (value: unknown): string =>
  `"${String(value ?? "")
    .replace(FORMULA, "$1'")
    .replaceAll('"', '""')}"`;

/**
 * One line of a CSV file. Without an entry it gives the first line, with a byte order mark and the names of the columns.
 * Text that a spreadsheet could run as a formula gets an apostrophe before it.
 */
export function csvLine(entry?: ExportEntry): string {
  if (!entry) return `\ufeff${COLUMNS.join(",")}\r\n`;
  const shown = { ...entry, lane: visible(entry.lane), author: entry.author && visible(entry.author) };
  return `${COLUMNS.map((name) => cell(shown[name])).join(",")}\r\n`;
}
