/** Says that a file is damaged. An exporter audits every byte that it writes, so no sentence blames the provider. */
import { explain } from "../explain.js";
import { type FileName, subject } from "./file-names.js";
import { count } from "./words.js";

/** The explanations of the other codes are about a provider's answers. */
const isAboutFile = (code: string): boolean =>
  !code.includes("/") || code === "verify/aead" || code.includes("/erasure-");

/** `damage` is `cut`, `unreadable`, or the code of a failed check. `entries` counts those before a cut, if they were read. */
export function damageSentence(file: FileName, damage: string, entries: number | undefined): string {
  const start = `${subject(file)} is damaged`;
  if (damage === "unreadable") return `${start}, or is no export or recording. Use another copy, or leave it out.`;
  const cut = entries === undefined ? "It does not end with its seal" : `It is cut off after ${count(entries)}`;
  if (damage === "cut") return `${start}. ${cut}. Use another copy of it.`;
  const reason = isAboutFile(damage) ? explain(damage) : `Its records do not match their signatures (${damage}).`;
  return `${start}. ${reason} Anyone who held the file could have caused this. Use another copy of it.`;
}

/** For an intact export whose entries stop early. */
export const unendedSentence = (file: FileName): string =>
  `${subject(file)} does not reach an end that the provider has signed. Anyone who held the file could have shortened it. Use another copy of it.`;
