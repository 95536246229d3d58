/** Turns the findings about an export into its result, and into the sentences that every view shows. */
import type { Authorship } from "../../cbqs/author-types.js";
import { VERSION } from "../../common/version.js";
import { explain } from "../explain.js";
import { type Header, labelOf } from "./format.js";
import { mismatches, PIN_NAMES, type Pins } from "./trust.js";
import type { ExportReport } from "./types.js";

/** The Rust reader's account of a file. */
export interface Summary {
  coverage: {
    hasStart: boolean;
    isFromGenesis: boolean;
    /** The date of a signed start that lies inside the period. */
    lateStartMs: number | null;
    /** Null without a signed end. */
    toMs: number | null;
    isEndClaimed: boolean;
  } | null;
  seal: { user: string | null } | null;
}

export interface Tally {
  entries: number;
  sealed: number;
  /** Of the readable entries. */
  authorships: Partial<Record<Authorship, number>>;
  authors: Set<string>;
}

interface Findings extends Summary, Tally, Pick<ExportReport, "documents" | "files"> {
  header: Header | null;
  /** By lane id. A document and a lane can have the same name, so each name says which it is. */
  laneNames: Map<string, string>;
  pins: Pins;
  fault: string | null;
  sha256: string;
}

type Sentence = string | false | null | undefined;

const LATEST_DATE_MS = 8.64e15;
/** A report must fit one page. */
const [MAX_LISTED, MAX_NAME] = [4, 64];
const ID_DIGITS = 8;

export const isoDate = (ms: number): string => new Date(Math.min(ms, LATEST_DATE_MS)).toISOString();
const time = (iso: string): string => `${iso.slice(0, -5).replace("T", " ")} UTC`;
const count = (n: number, one = "entry", many = "entries"): string =>
  `${n.toLocaleString("en")} ${n === 1 ? one : many}`;
const present = (...sentences: Sentence[]): string[] => sentences.filter((it): it is string => Boolean(it));

/** Quotes keep a name from passing for several names, or for the report's own words. */
export const quoted = (name: string): string =>
  JSON.stringify(name.slice(0, MAX_NAME)) + (name.length > MAX_NAME ? "…" : "");

function listed(names: string[], label = quoted): string {
  const shown = names.slice(0, MAX_LISTED).map(label);
  return shown.join(", ") + (names.length > MAX_LISTED ? ` and ${names.length - MAX_LISTED} more` : "");
}

export function reportOf(findings: Findings): ExportReport {
  const { header, coverage, fault, entries, documents, files } = findings;
  const [gaps, doubts] = [shortfalls(findings), unconfirmed(findings)];
  const result = fault ? "violations" : gaps.length > 0 ? "incomplete" : doubts.length > 0 ? "unconfirmed" : "verified";
  const headlines = {
    verified:
      entries > 0
        ? `Verified: ${count(entries)}, complete and unchanged`
        : "Verified: no entries in these lanes and this period",
    unconfirmed: "Consistent, but the keys are not confirmed",
    incomplete: "Incomplete: a part of this export is missing",
    violations: "Failed: do not rely on this export",
  };
  const [fromMs, toMs] = [coverage?.lateStartMs ?? header?.fromMs, fault ? null : coverage?.toMs];
  const period = { from: fromMs ? isoDate(fromMs) : null, to: typeof toMs === "number" ? isoDate(toMs) : null };
  const { streamId = "", providerKey = "", authority } = header ?? {};
  return {
    result,
    headline: headlines[result],
    problems: fault ? failure(fault, findings) : [...gaps, ...doubts],
    checked: [
      ...(header ? checked(header, period, findings) : []),
      ["Checked", `${time(isoDate(Date.now()))}, with Remuda ${VERSION}`],
    ],
    proven: result === "verified" ? proven(findings) : [],
    notProven: present(result !== "verified" && "That these are the true and complete entries.", ...limits(findings)),
    subject: header && { streamId, providerKey, ...(authority && { authority }) },
    lanes: header?.lanes ?? [],
    period,
    labels: header?.labels ?? {},
    entries,
    documents,
    files,
  };
}

function failure(fault: string, { header, pins, entries }: Findings): string[] {
  if (fault === "trust" && header) return mismatches(header, pins);
  return [
    explain(fault),
    `The audit stopped after ${count(entries)}. Anyone who held the file could have caused this.`,
  ];
}

function shortfalls({ coverage, seal, entries, sealed, authorships, files }: Findings): string[] {
  if (!seal || !coverage) return [`The file is cut off after ${count(entries)}. Ask for it again.`];
  const uncertified = (authorships["unknown-key"] ?? 0) + (authorships.unchecked ?? 0);
  const absent = files.filter(({ isVerified }) => !isVerified).map(({ name }) => name);
  const early =
    coverage.lateStartMs === null ? "Earlier entries" : `Entries up to ${time(isoDate(coverage.lateStartMs))}`;
  return present(
    !coverage.hasStart && `${early} are not covered. They have expired, or were left out.`,
    coverage.toMs === null && "The entries do not reach an end that the provider has signed.",
    sealed > 0 && `The file has no key for ${count(sealed)}.`,
    uncertified > 0 && `The file has no author's certificate for ${count(uncertified)}.`,
    absent.length > 0 && `These attached files are missing or unreadable: ${listed(absent)}.`,
  );
}

function unconfirmed({ header, pins }: Findings): string[] {
  const keys = (["providerKey", "authority"] as const).filter((name) => header?.[name] && !pins[name]);
  const names = keys.map((name) => `the ${PIN_NAMES[name]}`).join(" and ");
  return present(names && `Anyone can sign a file with keys of their own. Get ${names} from the stream's owner.`);
}

function checked(header: Header, { from, to }: ExportReport["period"], findings: Findings): ExportReport["checked"] {
  const { pins, entries, authors, seal, fault, sha256 } = findings;
  const pinned = (name: "providerKey" | "authority" | "streamId"): Sentence => {
    const state = pins[name] === header[name] ? "matches the trust root" : "differs from the trust root";
    return header[name] && `${header[name]} (${pins[name] ? state : "named only by the file"})`;
  };
  const user = (id: string): string => {
    const label = labelOf(header, id);
    return label ? `${quoted(id)} (${quoted(label)})` : quoted(id);
  };
  const lane = (id: string): string => {
    const label = labelOf(header, id);
    return findings.laneNames.get(id) ?? (label ? `${id.slice(0, ID_DIGITS)}… (${quoted(label)})` : id);
  };
  const labelled =
    header.lanes === "all" ? [] : header.lanes.filter((id) => !findings.laneNames.has(id) && labelOf(header, id));
  const rows: Record<string, Sentence> = {
    Lanes: header.lanes === "all" ? "All lanes of the stream" : listed(header.lanes, lane),
    Period: `From ${from ? time(from) : "the start of the stream"} to ${to ? time(to) : "an unknown end"}`,
    Entries: `${count(entries)}${authors.size > 0 ? `, by ${listed([...authors].sort(), user)}` : ""}`,
    "Exported by": !fault && header.authority && seal && (seal.user === null ? "The stream's owner" : user(seal.user)),
    "Lane ids": listed(labelled, (id) => id),
    Stream: pinned("streamId"),
    "Provider key": pinned("providerKey"),
    "Authority key": pinned("authority"),
    "Trust root from": (pins.providerKey ?? pins.authority) && (pins.source || "The auditor, who named no source"),
    "File's SHA-256": !fault && seal && sha256,
  };
  return Object.entries(rows).filter((row): row is [string, string] => Boolean(row[1]));
}

const signedCount = ({ authorships }: Tally): number => (authorships.verified ?? 0) + (authorships.owner ?? 0);

function proven(findings: Findings): string[] {
  const [{ files }, signed] = [findings, signedCount(findings)];
  return present(
    "The provider has signed every entry, with its date and its place in the order.",
    "No entry of these lanes was removed, added or reordered between the signed start and the signed end.",
    signed > 0 && `A certified member or the owner has signed the exact content of ${count(signed)}.`,
    files.length > 0 &&
      `${count(files.length, "attached file matches its digest", "attached files match their digests")}.`,
  );
}

function limits(findings: Findings): Sentence[] {
  const { header, coverage, pins, entries, authorships, documents } = findings;
  const unsigned = entries - signedCount(findings);
  const refused = (authorships.forged ?? 0) + (authorships.repeated ?? 0) + (authorships.removed ?? 0);
  return [
    "That the entries are true, or that the clocks of the provider and the authors were right.",
    "Anything about other lanes, other times, or entries that the provider never accepted.",
    "That the provider signed only this history. Whoever holds its key could sign another.",
    coverage?.isEndClaimed &&
      "That no later entry existed at the end of the period. That is the provider's signed statement.",
    !pins.streamId && "That this is the stream that you mean. Compare its id with the owner's.",
    unsigned > 0 && `Who wrote ${count(unsigned)} without a verified author.`,
    refused > 0 &&
      `That the application showed every entry. It skips ${count(refused)} as forged, repeated or written without the right.`,
    unsigned > 0 &&
      header?.isEncrypted &&
      "That an entry without an author has only one reading. Its writer could have prepared a second one.",
    header?.authority &&
      "Who is behind a name. The owner certifies the names, and the exporter states who had the right to write.",
    header?.labels && "The display names and titles in brackets. The exporter chose them.",
    !header?.hasFiles && "The content of any attached files. The export does not include them.",
    documents.some(({ isWhole }) => !isWhole) && "The whole text of a document whose edits are not all in the export.",
  ];
}
