/** The findings about an export, and the first lines of its report: the headline, the problems and the notices. */
import type { Authorship } from "../../cbqs/author-types.js";
import { isAbsent } from "./attachments.js";
import type { ChainFile, ChainLink } from "./chain.js";
import {
  type Confirmation,
  chainHeadline,
  chainNotices,
  chainProblems,
  chainText,
  confirmation,
  hasProblem,
  ownDamage,
} from "./chain-findings.js";
import type { CompanionLanes } from "./changes.js";
import { erasedSinceSentence, erasureCounts, erasureSentence } from "./erasures.js";
import type { Shortfall, Verdict } from "./events.js";
import { copyOf, type Header, labelOf } from "./format.js";
import { type LaneNames, shownLane } from "./lane-names.js";
import { quoted } from "./names.js";
import { PIN_NAMES, type Pins } from "./trust.js";
import type { ExportReport } from "./types.js";
import { count, listed, present, type Sentence, time } from "./words.js";

const ID_DIGITS = 8;

export interface Tally {
  entries: number;
  /** How many of them are edits of messages. */
  edits: number;
  authorships: Partial<Record<Authorship, number>>;
  authors: Set<string>;
}

export interface Findings extends Verdict, Tally, Pick<ExportReport, "documents" | "files"> {
  /** The audited export. */
  file: ChainFile;
  /** From the first earlier file to the last. */
  links: ChainLink[];
  header: Header | null;
  names: LaneNames;
  companions: CompanionLanes | undefined;
  pins: Pins;
  sha256: string;
}

export const isCopy = ({ header, hasCopies }: Findings): boolean => hasCopies || Boolean(header && copyOf(header));

export function laneText({ header, names, companions }: Findings, lane: string): string {
  const id = companions?.laneOf(lane) ?? lane;
  const named = names.get(id);
  const label = header && labelOf(header, id);
  if (named) return shownLane(named);
  return label ? `${id.slice(0, ID_DIGITS)}… (${quoted(label)})` : id;
}

function unchangedText({ isPartial, sinceMs, throughMs }: Confirmation): string {
  const reach = throughMs < sinceMs ? ` for entries before ${time(throughMs)}` : "";
  return `${isPartial ? "the compared part " : ""}unchanged since ${time(sinceMs)}${reach}`;
}

/** Counts the documents that the period may have cut. */
function countPartial({ header, coverage, documents, names }: Findings): number {
  if (!header?.fromMs || !coverage || coverage.isFromGenesis) return 0;
  const uncut = new Set(coverage.preludes.flatMap(({ lanes }) => lanes.map((id) => names.get(id)?.name ?? id)));
  return documents.filter(({ lane, isWhole }) => !isWhole && !uncut.has(lane)).length;
}

/** The headline's words for the audited export's first shortfall. */
function shortfallHeadline({ file: { shown }, shortfalls: [first = "cut"] }: Findings): string {
  const missing = `a part of ${shown} is missing`;
  return {
    cut: missing,
    start: missing,
    end: missing,
    "future-end": `${shown} ends at a false date`,
    "before-copy": `the period of ${shown} starts before the log was copied`,
    "expired-before-copy": "entries had expired before the log was copied",
    lost: "entries were lost before the log was recovered",
    "before-stream": `${shown} does not show that the stream existed in its period`,
    sealed: `${shown} lacks the key of an entry`,
    uncertified: `${shown} lacks an author's certificate`,
    "unsigned-terms": `the owner has not signed the rights in ${shown}`,
    changes: `${shown} lacks edits or reactions`,
    files: `${shown} lacks an attached file`,
  }[first];
}

export function headline(findings: Findings): string {
  const { result, file, entries, header, coverage } = findings;
  if (result === "violations") return `Failed: ${chainHeadline(findings) ?? `${file.shown} does not match your keys`}`;
  if (result === "incomplete") return `Incomplete: ${chainHeadline(findings) ?? shortfallHeadline(findings)}`;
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
    chainText(findings),
  );
  return `Verified: ${parts.join(", ")}`;
}

export function erasures(findings: Findings): string[] {
  const { links, fault } = findings;
  const own = fault ? [] : findings.erasures;
  const ordered = own.flatMap((it) => erasureSentence(it, laneText(findings, it.lane)) || []);
  const since = links.flatMap(({ file, comparison }) =>
    comparison.erased.map((it) => erasedSinceSentence(it, file.shown)),
  );
  return [...ordered, ...since];
}

export function problems(findings: Findings): string[] {
  const { fault, shortfalls, unconfirmed } = findings;
  if (fault === "trust") return [...mismatches(findings), ...chainProblems(findings)];
  if (ownDamage(findings)) return chainProblems(findings);
  const keys = unconfirmed.map((name) => `the ${PIN_NAMES[name]}`).join(" and ");
  return present(
    ...chainProblems(findings),
    ...shortfalls.map((name) => name !== "cut" && shortfall(name, findings)),
    keys && `Anyone can sign a file with keys of their own. Get ${keys} from the stream's owner.`,
  );
}

export function notices(findings: Findings): string[] {
  const { header, coverage, fault, links } = findings;
  if (fault || ownDamage(findings) || !header || !coverage) return [];
  const confirmed = confirmation(findings);
  const isNoNewer = confirmed && coverage.isEndClaimed && (coverage.toMs ?? Infinity) <= confirmed.throughMs;
  const hasBreak = links.some(hasProblem);
  return present(
    ...chainNotices(findings),
    !confirmed &&
      !hasBreak &&
      "The provider's operator could have signed another history. Keep this file, so that your next audit can show that it has not changed.",
    confirmed && !hasBreak && `${confirmed.text} Keep this file too, for your next audit.`,
    isNoNewer && "This export reaches no further than the earlier file. Check that it is the new one.",
    countPartial(findings) > 0 &&
      "The documents lack their edits from before the period. For their text, ask for an export that names them in --documents.",
    ...changeNotices(coverage, findings),
    ...copyNotices(header, findings),
    ...emptyLaneNotices(coverage, findings),
    !header.terms &&
      !isCopy(findings) &&
      "This file does not say whether the log is a copy. A restore or a migration moves entries out of their period.",
    coverage.hasClockStep &&
      "The provider's clock has stepped. The entries are in their true order, but some dates are wrong or outside the period.",
  );
}

function changeNotices({ lanesWithUnknownChanges }: NonNullable<Verdict["coverage"]>, findings: Findings): Sentence[] {
  const { edits } = findings;
  const unknown = listed(lanesWithUnknownChanges, (id) => laneText(findings, id));
  return [
    edits > 0 &&
      `The file has ${count(edits, "edit of a message", "edits of messages")}. The entry of an edited message keeps its first text.`,
    unknown &&
      `The file does not show whether messages in ${unknown} were edited. An export of release 0.9.0 or later does.`,
  ];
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
  const mismatch = (name: keyof typeof PIN_NAMES): string =>
    name === "authority" && !header?.authority
      ? `The file has no authority key, but you gave ${pins.authority}. Ask the owner whether the stream has authors.`
      : `The file's ${PIN_NAMES[name]} is not the one that you gave, ${pins[name]}.`;
  return present(
    ...names.map(mismatch),
    isSuccessor &&
      "The file says that it is a copy of your stream. Get the copy's keys from the owner, and audit it with your earlier export.",
  );
}

function shortfall(name: Exclude<Shortfall, "cut">, findings: Findings): string {
  const { header, coverage, sealed, uncertified, files } = findings;
  const changed = listed(coverage?.lanesLackingChanges ?? [], (id) => laneText(findings, id));
  const early = coverage?.lateStartMs ? `Entries up to ${time(coverage.lateStartMs)}` : "Earlier entries";
  const copied = time((header && copyOf(header)?.atMs) ?? 0);
  const absent = files.filter(isAbsent).map((file) => file.name);
  return {
    start: `${early} are not covered. They have expired, or were left out.`,
    end: "The entries do not reach an end that the provider has signed. Use another copy of the file.",
    "future-end":
      "The file ends at a false date of the provider's clock, so it may lack entries. Ask for a new export.",
    "before-copy": `The period starts before the copy of ${copied}, which gave its entries new dates. Ask for an export without --from and --to.`,
    "expired-before-copy": "Some entries had expired before the log was copied.",
    lost: "The provider's data was lost without a backup. The entries from before that recovery are missing.",
    "before-stream":
      "Nothing shows that the stream existed in this period. If it is a copy, the period's entries have later dates. Ask for an export without --to.",
    sealed: `The file has no key for ${count(sealed)}.`,
    uncertified: `The file has no author's certificate for ${count(uncertified)}.`,
    "unsigned-terms":
      "Only the exporter says who had the right to write, because the owner has not signed that. Ask for a new export, and keep this file to compare it with.",
    changes: `The file lacks edits or reactions in ${changed}, so its messages may have other texts. Ask for an export of release 0.9.0 or later.`,
    files: `These attached files are missing or unreadable: ${listed(absent)}.`,
  }[name];
}
