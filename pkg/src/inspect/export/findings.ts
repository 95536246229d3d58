/** The findings about an export, and the first lines of its report: the headline, the problems and the notices. */
import type { Authorship } from "../../cbqs/author-types.js";
import { explain } from "../explain.js";
import { isAbsent } from "./attachments.js";
import { erasedSinceSentence, erasureCounts, erasureSentence } from "./erasures.js";
import type { Shortfall, Verdict } from "./events.js";
import { copyOf, type Header, labelOf } from "./format.js";
import { type LaneNames, shownLane } from "./lane-names.js";
import { quoted } from "./names.js";
import { PIN_NAMES, type Pins } from "./trust.js";
import type { ExportComparison, ExportReport } from "./types.js";
import { count, listed, present, type Sentence, time } from "./words.js";

const ID_DIGITS = 8;

export interface Tally {
  entries: number;
  authorships: Partial<Record<Authorship, number>>;
  authors: Set<string>;
}

export interface Findings extends Verdict, Tally, Pick<ExportReport, "documents" | "files" | "comparisons"> {
  header: Header | null;
  names: LaneNames;
  pins: Pins;
  sha256: string;
}

export const isCopy = ({ header, hasCopies }: Findings): boolean => hasCopies || Boolean(header && copyOf(header));

export function laneText({ header, names }: Findings, id: string): string {
  const named = names.get(id);
  const label = header && labelOf(header, id);
  if (named) return shownLane(named);
  return label ? `${id.slice(0, ID_DIGITS)}… (${quoted(label)})` : id;
}

type Confirmation = ExportComparison & { sinceMs: number; throughMs: number };

/** The comparison that confirms most. */
export function confirmation({ comparisons }: Findings): Confirmation | undefined {
  const dated = comparisons.flatMap((it) =>
    it.since && it.through ? { ...it, sinceMs: Date.parse(it.since), throughMs: Date.parse(it.through) } : [],
  );
  return dated.sort((a, b) => Number(a.isPartial) - Number(b.isPartial) || b.throughMs - a.throughMs)[0];
}

function unchangedText({ isPartial, sinceMs, throughMs }: Confirmation): string {
  const reach = throughMs < sinceMs ? ` for entries before ${time(throughMs)}` : "";
  return `${isPartial ? "the compared part " : ""}unchanged since ${time(sinceMs)}${reach}`;
}

/** Counts the documents that may have edits before the period. */
const countPartial = ({ header, coverage, documents }: Findings): number =>
  header?.fromMs && !coverage?.isFromGenesis ? documents.filter(({ isWhole }) => !isWhole).length : 0;

export function headline(findings: Findings): string {
  const { result, fault, shortfalls, entries, header, coverage } = findings;
  if (result === "violations")
    return fault ? "Failed: do not rely on this export" : "Failed: this export differs from the earlier file";
  if (result === "incomplete")
    return shortfalls.length > 0
      ? "Incomplete: a part of this export is missing"
      : "Incomplete: this export cannot be compared with the earlier file";
  if (result === "unconfirmed") return "Consistent, but the keys are not confirmed";
  const confirmed = confirmation(findings);
  const copy = header && copyOf(header)?.isRestored ? " in a restored copy" : " in a copy";
  const unused = coverage?.unusedLanes.length ?? 0;
  const partial = countPartial(findings);
  const parts = present(
    (entries > 0 ? count(entries) : "no entries") + (isCopy(findings) ? copy : ""),
    ...erasureCounts(findings),
    partial > 0 && `${count(partial, "document", "documents")} only in part`,
    unused > 0 && `${count(unused, "lane", "lanes")} never used${isCopy(findings) ? " in that copy" : ""}`,
    confirmed ? unchangedText(confirmed) : "not compared with an earlier file",
  );
  return `Verified: ${parts.join(", ")}`;
}

export function erasures(findings: Findings): string[] {
  const { comparisons, fault } = findings;
  if (fault) return [];
  const fileName = (index: number): string =>
    comparisons.length > 1 ? `earlier file ${index + 1}` : "the earlier file";
  const ordered = findings.erasures.flatMap((it) => erasureSentence(it, laneText(findings, it.lane)) || []);
  const since = comparisons.flatMap(({ erased }, index) =>
    erased.map((it) => erasedSinceSentence(it, fileName(index))),
  );
  return [...ordered, ...since];
}

export function problems(findings: Findings): string[] {
  const { fault, entries, shortfalls, unconfirmed } = findings;
  if (fault === "trust") return mismatches(findings);
  if (fault)
    return [
      explain(fault),
      `The audit stopped after ${count(entries)}. Anyone who held the file could have caused this.`,
    ];
  const keys = unconfirmed.map((name) => `the ${PIN_NAMES[name]}`).join(" and ");
  return present(
    ...compared(findings, "differs"),
    ...shortfalls.map((name) => shortfall(name, findings)),
    ...(confirmation(findings) ? [] : compared(findings, "incomparable")),
    keys && `Anyone can sign a file with keys of their own. Get ${keys} from the stream's owner.`,
  );
}

export function notices(findings: Findings): string[] {
  const { header, coverage, fault, comparisons } = findings;
  if (fault || !header || !coverage) return [];
  const confirmed = confirmation(findings);
  const isNoNewer = confirmed && coverage.isEndClaimed && (coverage.toMs ?? Infinity) <= confirmed.throughMs;
  const differs = comparisons.some(({ result }) => result === "differs");
  return present(
    !confirmed &&
      !differs &&
      "The provider's operator could have signed another history. Keep this file, so that your next audit can show that it has not changed.",
    confirmed && !differs && `${confirmed.text} Keep this file too, for your next audit.`,
    isNoNewer && "This export reaches no further than the earlier file. Check that it is the new one.",
    ...(confirmed ? compared(findings, "incomparable") : []),
    countPartial(findings) > 0 &&
      "The documents lack their edits from before the period. For their text, ask for an export of only documents.",
    ...copyNotices(header, findings),
    ...emptyLaneNotices(coverage, findings),
    !header.terms &&
      !isCopy(findings) &&
      "This file does not say whether the log is a copy. A restore or a migration moves entries out of their period.",
    coverage.hasClockStep &&
      "The provider's clock has stepped. The entries are in their true order, but some dates are wrong or outside the period.",
  );
}

/** Files with the same outcome share a sentence, because a folder can have hundreds of recordings. */
function compared({ comparisons }: Findings, result: ExportComparison["result"]): string[] {
  const texts = new Set(comparisons.filter((it) => it.result === result).map(({ text }) => text));
  return [...texts].map((text) => {
    const numbers = comparisons.flatMap((it, index) => (it.text === text ? String(index + 1) : []));
    return comparisons.length > 1 ? `Earlier file ${listed(numbers, String)}: ${text}` : text;
  });
}

function emptyLaneNotices(coverage: NonNullable<Verdict["coverage"]>, findings: Findings): Sentence[] {
  const { unusedLanes, quietLanes, unknownLanes } = coverage;
  const lane = (id: string): string => laneText(findings, id);
  const unused = unusedLanes.map(lane).join(", ");
  const unknown = unknownLanes.map(lane).join(", ");
  return [
    unused && `This ${isCopy(findings) ? "copy" : "stream"} has never had a record in ${unused}. Check the spelling.`,
    unused && isCopy(findings) && "The original may have had records there that expired, or were deleted or lost.",
    unknown && `The file has no entry in ${unknown}, and there may never have been one. Check the spelling.`,
    (unused || unknown) && "To export a document, name it in `documents`, or in the command's `--documents`.",
    quietLanes.length > 0 && `The file has no entry in ${listed(quietLanes, lane)}.`,
  ];
}

function copyNotices(header: Header, findings: Findings): Sentence[] {
  if (!isCopy(findings)) return [];
  const { atMs, isRestored = null } = copyOf(header) ?? {};
  const cause = isRestored ? "a restore" : isRestored === false ? "a migration" : "a restore or a migration";
  const hasCopies = (header.fromMs ?? 0) < (atMs ?? Infinity);
  return [
    `This log is a copy after ${cause}${atMs ? `, last copied ${time(atMs)}` : ""}.`,
    hasCopies && "All earlier entries have the copy's date as their stored date, whatever their period was.",
    hasCopies &&
      isRestored !== false &&
      "Entries that were stored after the restored backup was made are lost, unless their writers sent them again.",
  ];
}

function mismatches({ header, pins, mismatches: names }: Findings): string[] {
  const isSuccessor = header && copyOf(header)?.predecessors.some(({ streamId }) => streamId === pins.streamId);
  return present(
    ...names.map((name) => `The file's ${PIN_NAMES[name]} is not the one that you gave, ${pins[name]}.`),
    isSuccessor &&
      "The file says that it is a copy of your stream. Get the copy's keys from the owner, and audit it with your earlier export.",
  );
}

function shortfall(name: Shortfall, { header, coverage, entries, sealed, uncertified, files }: Findings): string {
  const early = coverage?.lateStartMs ? `Entries up to ${time(coverage.lateStartMs)}` : "Earlier entries";
  const copied = time((header && copyOf(header)?.atMs) ?? 0);
  const absent = files.filter(isAbsent).map((file) => file.name);
  return {
    cut: `The file is cut off after ${count(entries)}. Ask for it again.`,
    start: `${early} are not covered. They have expired, or were left out.`,
    end: "The entries do not reach an end that the provider has signed.",
    "future-end":
      "The file ends at a false date of the provider's clock, so it may lack entries. Ask for a new export.",
    "before-copy": `The period is before the copy of ${copied}, which gave its entries new dates. Ask for an export without --from and --to.`,
    "expired-before-copy": "Some entries had expired before the log was copied.",
    lost: "The provider's data was lost without a backup. The entries from before that recovery are missing.",
    "before-stream":
      "The stream began after this period. If it is a copy, the period's entries have later dates. Ask for an export without --to.",
    sealed: `The file has no key for ${count(sealed)}.`,
    uncertified: `The file has no author's certificate for ${count(uncertified)}.`,
    "unsigned-terms":
      "Only the exporter says who had the right to write, because the owner has not signed that. Ask for a new export, and keep this file to compare it with.",
    files: `These attached files are missing or unreadable: ${listed(absent)}.`,
  }[name];
}
