/** Words the verdict on a wiki's history: how much of the wiki it covers, and where the key came from. */
import type { AuditResult } from "remuda/verify";
import { grouped } from "../shared/dom.js";
import { counted, type VerdictWords } from "./words.js";

export interface Coverage {
  pages: number;
  /** The pages that have a record in the recording. */
  editedPages: number;
  /** The pages that have neither a record nor any text. */
  emptyPages: number;
  /** The records of the edited pages. */
  edits: number;
  /** The time of the oldest of them, by the provider's clock. */
  sinceMs?: number;
  hasExpired: boolean;
  /** Whether the recording has the newest checkpoint that the wiki's tab had verified. */
  matchesWiki?: boolean;
  /** Why the recording lacks a part of the retained history. */
  shortfall?: string;
}

const TIME = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

/** Says why the other pages have no record. */
function otherPages({ pages, editedPages, emptyPages, hasExpired }: Coverage): string {
  const unaudited = pages - editedPages - emptyPages;
  const cause = hasExpired
    ? "The text is older than the retained history, or its author has not sent it yet."
    : "The provider served no edit there. The author may not have sent the text yet.";
  return [
    emptyPages > 0 &&
      `${counted(emptyPages, "other page has", "other pages have")} no text, so there is nothing to audit.`,
    unaudited > 0 && `${counted(unaudited, "other page is", "other pages are")} not audited. ${cause}`,
  ]
    .filter(Boolean)
    .join(" ");
}

/** `isServerKey` is false if the person has replaced the trust root that the wiki server named. */
export function wikiVerdict(words: VerdictWords, coverage: Coverage, isServerKey: boolean): VerdictWords {
  const { pages, editedPages, edits, sinceMs, hasExpired, matchesWiki, shortfall } = coverage;
  const share = `${grouped(editedPages)} of ${counted(pages, "page")}`;
  const since = sinceMs === undefined ? "" : `, since ${TIME.format(sinceMs)}`;
  const scope = shortfall
    ? [`This audit covers only a part of the retained history. ${shortfall}`]
    : [
        edits > 0
          ? `This audit covers the history that the provider retains: ${counted(edits, "record")} of edits to ${share}${since}.`
          : "The history that the provider retains has no edit to a page.",
        edits > 0 && otherPages(coverage),
        hasExpired &&
          "Older records have expired. Their text rests on members’ snapshots, which this audit does not cover.",
        matchesWiki && "It is the same history that your wiki has verified.",
        "Images and attachments are not covered.",
      ];
  const source =
    isServerKey &&
    "The provider key came from the wiki server, which read it from the provider. Compare it with the key that the provider prints at its start.";
  // The general words call the key confirmed, which says too much of the server's key.
  const general = (words.tone !== "good" || !isServerKey) && words.lead;
  const lead = [general, ...scope, source].filter(Boolean).join(" ");
  if (words.tone !== "good") return { ...words, lead };
  if (shortfall) return { tone: "wait", title: "The audit is incomplete", lead };
  if (edits === 0) return { tone: "wait", title: "No page was audited", lead };
  return { tone: "good", title: `The retained history of ${share} is verified`, lead };
}

/** The result that goes with `wikiVerdict`, if the recorded file is verified. */
export const wikiResult = ({ shortfall, edits }: Coverage): AuditResult =>
  shortfall ? "incomplete" : edits === 0 ? "nothing-verified" : "verified";
