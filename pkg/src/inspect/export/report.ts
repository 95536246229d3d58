/** Puts Rust's verdict about an export into the sentences that every view shows. */
import { VERSION } from "../../common/version.js";
import { blamedFiles, chainRows, confirmation } from "./chain-findings.js";
import { total } from "./erasures.js";
import { erasures, type Findings, headline, isCopy, laneText, notices, problems, type Tally } from "./findings.js";
import { copyOf, type Header, labelOf } from "./format.js";
import { quoted, quotedName } from "./names.js";
import type { ExportReport } from "./types.js";
import { count, isoDate, listed, present, type Sentence, time } from "./words.js";

export function reportOf(findings: Findings): ExportReport {
  const { result, header, coverage, fault, entries, documents, files, links } = findings;
  const [fromMs, toMs] = [coverage?.lateStartMs ?? header?.fromMs, fault ? null : coverage?.toMs];
  const period = { from: fromMs ? isoDate(fromMs) : null, to: typeof toMs === "number" ? isoDate(toMs) : null };
  const { streamId = "", providerKey = "", authority, erasureKey } = header ?? {};
  return {
    result,
    headline: headline(findings),
    notices: notices(findings),
    comparisons: [...links].sort((a, b) => a.index - b.index).map(({ comparison }) => comparison),
    erasures: erasures(findings),
    problems: problems(findings),
    blamed: blamedFiles(findings),
    checked: [
      ...(header ? checked(header, period, findings) : []),
      ...chainRows(findings),
      ["Checked", `${time(Date.now())}, with Remuda ${VERSION}`],
    ],
    proven: result === "verified" ? proven(findings) : [],
    notProven: present(result !== "verified" && "That these are the true and complete entries.", ...limits(findings)),
    subject: header && { streamId, providerKey, ...(authority ? { authority } : erasureKey && { erasureKey }) },
    lanes: lanesOf(findings),
    period,
    labels: header?.labels ?? {},
    entries,
    erased: total(findings, "entries"),
    documents,
    files,
  };
}

/** A companion is a part of its lane. */
function lanesOf({ header, companions }: Findings): ExportReport["lanes"] {
  const lanes = header?.lanes ?? [];
  return lanes === "all" ? lanes : lanes.filter((id) => id === companions?.laneOf(id));
}

function checked(header: Header, { from, to }: ExportReport["period"], findings: Findings): ExportReport["checked"] {
  const { pins, entries, authors, seal, fault, sha256, mismatches } = findings;
  const pinned = (name: "providerKey" | "authority" | "erasureKey" | "streamId"): Sentence => {
    const state = mismatches.includes(name) ? "differs from the trust root" : "matches the trust root";
    return header[name] && `${header[name]} (${pins[name] ? state : "named only by the file"})`;
  };
  const user = (id: string): string => {
    const label = labelOf(header, id);
    return label ? `${quotedName(id)} (${quoted(label)})` : quotedName(id);
  };
  const lanes = lanesOf(findings);
  const labelled = lanes === "all" ? [] : lanes.filter((id) => !findings.names.has(id) && labelOf(header, id));
  const rows: Record<string, Sentence> = {
    Lanes: lanes === "all" ? "All lanes of the stream" : listed(lanes, (id) => laneText(findings, id)),
    Period: `From ${from ? time(Date.parse(from)) : "the start of the stream"} to ${to ? time(Date.parse(to)) : "an unknown end"}`,
    Entries: `${count(entries)}${authors.size > 0 ? `, by ${listed([...authors].sort(), user)}` : ""}`,
    "Exported by": !fault && header.authority && seal && (seal.user === null ? "The stream's owner" : user(seal.user)),
    "Lane ids": listed(labelled, (id) => id),
    Stream: pinned("streamId"),
    "Copy of": copyOf(header)?.predecessors.at(-1)?.streamId,
    "Provider key": pinned("providerKey"),
    "Authority key": pinned("authority"),
    "Erasure key": !header.authority && findings.erasures.length > 0 && pinned("erasureKey"),
    "Trust root from": (pins.providerKey ?? pins.authority) && (pins.source || "The auditor, who named no source"),
    "File's SHA-256": !fault && seal && sha256,
  };
  return Object.entries(rows).filter((row): row is [string, string] => Boolean(row[1]));
}

const signedCount = ({ authorships }: Tally): number => (authorships.verified ?? 0) + (authorships.owner ?? 0);

function proven(findings: Findings): string[] {
  const [files, signed] = [findings.files.filter(({ isVerified }) => isVerified), signedCount(findings)];
  return present(
    "The provider has signed every entry, with its date and its place in the order.",
    "No entry of these lanes was removed, added or reordered between the signed start and the signed end.",
    confirmation(findings)?.text,
    findings.erasures.length > 0 && "The owner has signed the order for each erasure.",
    signed > 0 && `A certified member or the owner has signed the exact content of ${count(signed)}.`,
    files.length > 0 &&
      `${count(files.length, "attached file matches its digest", "attached files match their digests")}.`,
  );
}

function limits(findings: Findings): Sentence[] {
  const { header, coverage, pins, entries, authorships, documents } = findings;
  const unsigned = entries - signedCount(findings) - total(findings, "entries");
  const refused = (authorships.forged ?? 0) + (authorships.repeated ?? 0) + (authorships.removed ?? 0);
  return [
    "That the entries are true, or that the clocks of the provider and the authors were right.",
    "Anything about other lanes, other times, or entries that the provider never accepted.",
    `That the provider signed only this history${confirmation(findings) ? " before you got the earlier file, or after that file's end" : ""}. Whoever holds its key could sign another.`,
    isCopy(findings) &&
      "That the copy has all originals unchanged, unless an earlier export confirms them. The owner signed the copies for their authors.",
    header && !findings.hasSignedTerms && "Whether the stream is a copy of another. Only the exporter says so.",
    coverage?.isEndDated &&
      "That the provider's clock never went back into the period after the signed end. Only the exporter can check that.",
    coverage?.isEndClaimed &&
      "That no later entry existed at the end of the period. That is the provider's signed statement.",
    !pins.streamId && "That this is the stream that you mean. Compare its id with the owner's.",
    findings.erasures.length > 0 &&
      "The text and the author of an erased entry, unless an earlier export has them. The date of an erasure is the owner's word.",
    unsigned > 0 && `Who wrote ${count(unsigned)} without a verified author.`,
    refused > 0 &&
      `That the application showed every entry. It skips ${count(refused)} as forged, repeated or written without the right.`,
    unsigned > 0 &&
      header?.isEncrypted &&
      "That an entry without an author has only one reading. Its writer could have prepared a second one.",
    header?.authority && "Who is behind a name. The owner certifies the names.",
    header?.labels && "The display names and titles in brackets. The exporter chose them.",
    !header?.hasFiles && "The content of any attached files. The export does not include them.",
    documents.some(({ isWhole }) => !isWhole) && "The whole text of a document whose edits are not all in the export.",
  ];
}
