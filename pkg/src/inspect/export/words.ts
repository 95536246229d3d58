/** Dates, counts and lists in the sentences of a report. */
import { quotedName } from "./names.js";

export type Sentence = string | false | null | undefined;

const LATEST_DATE_MS = 8.64e15;
/** A report should fit one page. */
const MAX_LISTED = 8;

export const isoDate = (ms: number): string => new Date(Math.min(ms, LATEST_DATE_MS)).toISOString();

export const time = (ms: number): string => `${isoDate(ms).slice(0, -5).replace("T", " ")} UTC`;

export const count = (n: number, one = "entry", many = "entries"): string =>
  `${n.toLocaleString("en")} ${n === 1 ? one : many}`;

export const present = (...sentences: Sentence[]): string[] => sentences.filter((it): it is string => Boolean(it));

export function listed(names: string[], label = quotedName): string {
  const shown = names.slice(0, MAX_LISTED).map((name) => label(name));
  return shown.join(", ") + (names.length > MAX_LISTED ? ` and ${names.length - MAX_LISTED} more` : "");
}
