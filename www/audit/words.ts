/** The verdict and every code in plain words. Nothing is said that the report does not show. */
import { type AuditAssessment, type AuditFinding, type AuditReport, type AuditResult, HEADLINES, type JointReport, type MissingRange } from "remuda/verify";
import { type ItemKind, explain as plain } from "remuda/inspect";
import { grouped } from "../shared/dom.js";
import type { Family } from "./protocol.js";

export type Tone = "good" | "wait" | "bad" | "quiet";

export interface VerdictWords {
  tone: Tone;
  title: string;
  lead: string;
}

export const counted = (count: number, one: string, many = `${one}s`): string => `${grouped(count)} ${count === 1 ? one : many}`;

/** Records that are proven, and those that are not. */
export function records({ assurance, records: all }: AuditReport): { proven: number; unproven: number } {
  const proven = assurance.reduce((sum, { verified }) => sum + verified, 0);
  return { proven, unproven: Math.max(all - proven, 0) };
}

export const TONES: Record<AuditResult, Tone> = { verified: "good", incomplete: "wait", unconfirmed: "wait", "nothing-verified": "wait", violations: "bad" };

export const ATTRIBUTED = "Only the provider could have signed this, and anybody can check it.";
export const UNATTRIBUTED = "The provider, or anyone who held this file, could have caused this.";

type Trusted = Pick<AuditAssessment, "trust"> | undefined;
type Assessed = AuditReport & Pick<AuditAssessment, "result" | "trust" | "blame" | "file" | "missing">;

const SHOWN_HOLES = 3;

function missingWords(missing: readonly MissingRange[]): string {
  const place = ({ epoch, sequence }: MissingRange["after"]): string => `record ${sequence}${epoch ? ` of epoch ${epoch}` : ""}`;
  const holes = missing.slice(0, SHOWN_HOLES).map(({ after, before }) => `Everything between ${place(after)} and ${place(before)} is missing.`);
  return [...holes, ...(missing.length > SHOWN_HOLES ? [`The saved report lists all ${missing.length} holes.`] : [])].join(" ");
}

const signer = (report: Trusted): string => (report?.trust.confirmed_by.length ? "The provider" : "An unconfirmed key");

export const signedBy = (report: Trusted): string =>
  report?.trust.confirmed_by.length
    ? ATTRIBUTED
    : "Only the holder of the file’s key could have signed this. Nothing confirms that it is your provider’s key.";

export const findingWords = ({ code, rule, detail }: AuditFinding): string => plain(rule === "trust root" ? "" : code, detail);

export function verdictWords(report: Assessed, family: Family): VerdictWords {
  const { result, trust, file } = report;
  const isDamaged = report.verdict === "undecodable";
  if (family !== "audit" && !isDamaged) return evidenceWords(report, family);
  if (result === "violations") {
    const [title, lead] = violationWords(report);
    return { tone: "bad", title, lead: isDamaged ? `${lead} The file is also damaged after that point.` : lead };
  }
  const words = (...lead: (string | false | null)[]): VerdictWords => ({ tone: TONES[result], title: HEADLINES[result], lead: lead.filter(Boolean).join(" ") });
  if (file.format === "unknown") return words("This is not an audit file.", file.problem);
  if (isDamaged) return words(file.problem ?? "This file is damaged or cut off.", "That may be the fault of whoever made or copied it. Its readable part shows no violation.");
  if (report.items === 0) return words("This audit file is empty.");
  const { proven, unproven } = records(report);
  const rest = unproven > 0 && `${counted(unproven, "record has", "records have")} no proof in this file.`;
  if (result === "nothing-verified") return words(rest || "This file has no signed object.", "It says nothing about the provider’s honesty.");
  return words(
    `${proven > 0 ? counted(proven, "record is", "records are") : counted(report.signatures, "object is", "objects are")} signed by one key, with no contradiction.`,
    rest,
    missingWords(report.missing),
    trust.confirmed_by.length > 0 ? `The signer is confirmed by ${trust.confirmed_by.join(" and ")}.` : "Anyone could have made this file with a key of their own.",
    ...trust.errors.map((error) => plain("", error)),
    ...(result === "unconfirmed" && trust.confirmed_by.length > 0 ? trust.notes.map((note) => plain("", note)) : []),
  );
}

function violationWords(report: Assessed): [title: string, lead: string] {
  const { contradictions, signed, unattributed } = report.blame;
  const [mismatch] = report.trust.mismatches;
  if (mismatch) return ["This file does not match your trust root", `${findingWords(mismatch)} It proves nothing about your stream.`];
  const failed = [...signed, ...unattributed];
  if (contradictions.length > 0) {
    const also = failed.length > 0 ? ` ${counted(failed.length, "item")} also failed a check.` : "";
    return [`${signer(report)} signed two things that exclude each other`, `${signedBy(report)}${also}`];
  }
  if (signed.length > 0) return [`${signer(report)} signed a broken history`, `A signed object does not link to the one directly before it. ${signedBy(report)}`];
  return [`${counted(failed.length, "violation")} found`, `${findingWords(failed[0]!)} ${UNATTRIBUTED}`];
}

/** `worst` describes the first file that has the joint result. */
export function jointWords({ forks: [fork], files, result, missing, notes }: JointReport, worst: VerdictWords, name: string): VerdictWords {
  if (fork) return { tone: "bad", title: `${signer(files[fork.files[0]])} signed two different histories`, lead: `These files contradict each other. ${signedBy(files[fork.files[0]])}` };
  if (result !== "verified" && result !== "incomplete") return { ...worst, lead: `In ${name}: ${worst.lead} ${missingWords(missing)}`.trim() };
  const lead = [missingWords(missing), "Your trust root confirms the signer of every file, and no fork was found between them.", ...notes];
  return { tone: TONES[result], title: HEADLINES[result], lead: lead.join(" ").trim() };
}

function evidenceWords(report: AuditReport, family: Family): VerdictWords {
  const who = family === "feed" ? "publisher" : "owner";
  if (report.verdict === "consistent") return { tone: "wait", title: HEADLINES.unconfirmed, lead: `The key that the file names signed both, and they agree. Nothing confirms that it is the ${who}’s.` };
  if (report.evidence.length > 0) {
    return {
      tone: "bad",
      title: `The ${who} signed two things that exclude each other`,
      lead: `Two ${family === "feed" ? "messages for one sequence" : "updates for one index"}, both under its key. Anybody can check it from this file.`,
    };
  }
  return { tone: "wait", title: "This proves nothing", lead: `At least one of the two is not signed by the ${who} that the file names: nobody is shown to have lied.` };
}

/** Sections of CIP-39 of contradictions: a report has their codes alone. */
const SECTIONS: Record<string, string> = {
  "evidence/append-fork": "CIP-39 §14.1",
  "evidence/global-fork": "CIP-39 §14.1",
  "evidence/lane-fork": "CIP-39 §14.1",
  "evidence/checkpoint-fork": "CIP-39 §12.2",
  "evidence/transition-fork": "CIP-39 §12.1",
  "evidence/transition-contradicts-checkpoint": "CIP-39 §12.1",
  "evidence/group-fork": "CIP-39 §14.2",
  "evidence/key-batch-fork": "CIP-39 §9.3",
  "evidence/floor-regression": "CIP-39 §15",
  "evidence/anchor-fork": "CIP-39 §15",
  "evidence/anchor-contradicts-receipt": "CIP-39 §15",
  "evidence/view-conflict": "CIP-39 §17",
  "evidence/false-claim": "Signed claims",
  "evidence/stale-head": "Signed claims",
  "watchtower/equivocation": "CIP-7: sequences",
  "bps contradiction": "SWIP-74: client rules",
};

export { plain };

export const ruleOf = (code: string): string => SECTIONS[code] ?? "–";

export const KINDS: Record<ItemKind, string> = {
  subscription: "what was asked for",
  session: "session",
  response: "response",
  record: "record",
  checkpoint: "checkpoint",
  transition: "restart",
  error: "error",
  group: "group state",
  snapshot: "snapshot",
  claim: "signed claim",
  page: "page of earlier records",
  undecodable: "unreadable frame",
  "held-receipt": "receipt, from elsewhere",
  "held-checkpoint": "checkpoint, from elsewhere",
  "held-transition": "restart, from elsewhere",
  "held-group-receipt": "group receipt, from elsewhere",
  "held-floor": "retention floor",
  "held-key-batch": "key-batch receipt",
};

/** What a group's receipt did, in the names of the specification. */
const ACTIONS: Record<string, string> = {
  Ack: "acknowledged",
  Nack: "given back",
  Extend: "lease extended",
  Reject: "rejected",
  Redrive: "queued again",
  GroupCreate: "group created",
  GroupUpdate: "group changed",
  GroupDelete: "group deleted",
  LeaseIssue: "leased",
  LeaseExpire: "lease ran out",
  AttemptsExhaust: "gave up after too many attempts",
  RecordExpire: "record expired",
};

export const actionWords = (action: string): string => ACTIONS[action] ?? action;

export function size(bytes: number): string {
  if (bytes < 1_000) return `${bytes} bytes`;
  const [unit, name] = bytes < 1_000_000 ? [1_000, "kB"] : [1_000_000, "MB"];
  return `${(bytes / unit).toLocaleString("en", { maximumFractionDigits: 1 })} ${name}`;
}

export function duration(ms: number): string {
  return ms < 1_000 ? `${Math.max(1, Math.round(ms))} ms` : `${(ms / 1_000).toLocaleString("en", { maximumFractionDigits: 1 })} s`;
}
