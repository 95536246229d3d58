/** Puts the owner's erasures into words. The audited company is the owner, so none of them is left out. */
import type { Erasure } from "./events.js";
import type { Findings } from "./findings.js";
import { quoted, quotedName } from "./names.js";
import type { ExportEntry } from "./types.js";
import { count, present, type Sentence, time } from "./words.js";

export function erasedText(atMs: number, askedBy: Erasure["askedBy"]): string {
  return `Erased by the owner at ${time(atMs)}${askerText(askedBy)}`;
}

function askerText(askedBy: Erasure["askedBy"]): string {
  if (askedBy === undefined) return "";
  return `, at the request of ${askedBy === null ? "a user whom the file does not name" : quotedName(askedBy)}`;
}

export function total({ erasures }: Pick<Findings, "erasures">, name: "entries" | "earlier" | "files"): number {
  return erasures.reduce((sum, erasure) => sum + erasure[name], 0);
}

/** The parts of the headline that follow the number of entries. */
export function erasureCounts(findings: Findings): Sentence[] {
  const [entries, earlier, files] = [total(findings, "entries"), total(findings, "earlier"), total(findings, "files")];
  const lanes = findings.erasures.filter((it) => it.isWholeLane && it.entries === 0).length;
  return [
    entries > 0 && `${entries.toLocaleString("en")} erased by the owner`,
    earlier > 0 && `${count(earlier, "earlier entry", "earlier entries")} erased by the owner`,
    lanes > 0 && `${count(lanes, "document", "documents")} erased by the owner`,
    files > 0 && `${count(files, "file", "files")} erased by the owner`,
  ];
}

/** `lane` is the lane as the report shows it. */
export function erasureSentence(erasure: Erasure, lane: string): Sentence {
  const { atMs, entries, earlier, files, isWholeLane, askedBy } = erasure;
  const parts = present(
    entries > 0 && count(entries),
    earlier > 0 && `${count(earlier)} from before this export`,
    files > 0 && count(files, "file", "files"),
  ).join(" and ");
  if (isWholeLane) return `The owner erased all of ${lane} at ${time(atMs)}${parts && `, with ${parts}`}.`;
  return parts && `The owner erased ${parts} in ${lane} at ${time(atMs)}${askerText(askedBy)}.`;
}

/** `file` names the earlier file that has the entry. */
export function erasedSinceSentence(entry: ExportEntry, file: string): string {
  const { number, lane, isDocument, author, erasedAt, kind, text } = entry;
  const facts = present(
    `in ${isDocument ? "document " : ""}${quotedName(lane)}`,
    author !== null && `by ${quotedName(author)}`,
  );
  const content = kind !== "binary" && text ? `: ${quoted(text)}` : "";
  return `Entry ${number} of ${file} (${facts.join(", ")}) was erased at ${time(Date.parse(erasedAt as string))}${content}.`;
}
