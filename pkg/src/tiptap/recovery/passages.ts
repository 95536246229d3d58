/** Divides the hidden text into the passages that a member can put back or discard one by one. */
import { Layout, layoutOf } from "../layout.js";
import type { Page } from "../page.js";
import { append, charsOf, keyOf, type Run } from "../stored.js";
import { choose, showRuns, strandedRuns, wasTakenFrom } from "./stranded.js";
import { findStrays } from "./surroundings.js";
import { typistOf } from "./typists.js";

/** Hidden text of one member that belongs together. */
export interface Passage {
  /** The Yjs id of its start. It is the same on every device. */
  key: string;
  /** The member who typed it. */
  by: string;
  /** A line for each block. An ellipsis stands for other text between its parts. */
  text: string;
}

/** Hidden runs that were side by side for their typist. */
interface Phrase {
  by: string;
  segment: string;
  runs: [Run, ...Run[]];
}

/** The text of a run in a note. */
export function quoted({ text, node }: Run): string {
  if (!node) return text;
  if (node.type === "hardBreak") return "\n";
  return node.type === "image" ? "[Picture]" : `[${node.type}]`;
}

/** In the order of the page. */
function phrasesOf(page: Page, hidden: Set<Run>): Phrase[] {
  // The cells of a table are not stored in their order.
  const shown = new Layout(page, true).textBlocks.flatMap(({ segments }) => segments);
  const ranks = new Map(shown.map(({ id }, rank) => [id, rank]));
  const segments = [...layoutOf(page).stored.segments].sort((a, b) => (ranks.get(a.id) ?? 0) - (ranks.get(b.id) ?? 0));
  const phrases: Phrase[] = [];
  for (const { id, runs } of segments) {
    let open: Phrase | undefined;
    for (const run of runs) {
      const by = typistOf(page, run.id.client) ?? "";
      if (!hidden.has(run)) {
        if (open && (run.text || wasTakenFrom(page, open.by, run))) open = undefined;
      } else if (open?.by === by) open.runs.push(run);
      else {
        open = { by, segment: id, runs: [run] };
        phrases.push(open);
      }
    }
  }
  return phrases;
}

/** Phrases belong together if they are one stray, or if only the same removed block, row or column hides them. */
function passagesOf(page: Page): Phrase[][] {
  const hidden = strandedRuns(page);
  if (hidden.size === 0) return [];
  const { stranded, strays } = layoutOf(page);
  const causes = new Map<Run, unknown[]>();
  for (const stray of findStrays(page)) for (const run of stray.runs) append(causes, run, stray);
  for (const { id, runs } of stranded) for (const run of runs) if (!strays.of(run)?.isHidden) append(causes, run, id);

  const phrases = phrasesOf(page, hidden);
  const causesOf = ({ runs }: Phrase): unknown[] => runs.flatMap((run) => causes.get(run) ?? []);
  const byCause = new Map<unknown, Phrase[]>();
  for (const phrase of phrases) for (const cause of new Set(causesOf(phrase))) append(byCause, cause, phrase);
  const taken = new Set<Phrase>();
  return phrases.flatMap((first) => {
    if (taken.has(first)) return [];
    const linked = new Set([first]);
    for (const phrase of linked) {
      taken.add(phrase);
      for (const other of causesOf(phrase).flatMap((cause) => byCause.get(cause) ?? []))
        if (other.by === first.by) linked.add(other);
    }
    return [phrases.filter((phrase) => linked.has(phrase))];
  });
}

function describe(phrases: Phrase[]): Passage {
  const { by, runs } = phrases[0] as Phrase;
  const parts = phrases.map((phrase, at) => {
    const separator = phrases[at - 1]?.segment === phrase.segment ? " … " : "\n";
    return (at > 0 ? separator : "") + phrase.runs.map(quoted).join("");
  });
  return { key: keyOf(runs[0].id), by, text: parts.join("") };
}

/** The hidden text of all members, in the order of the page. White space alone is left out. */
export const hiddenPassages = (page: Page): Passage[] =>
  passagesOf(page)
    .filter((phrases) => phrases.some(({ runs }) => runs.some((run) => quoted(run).trim())))
    .map(describe);

function runsOf(page: Page, isWanted: (passage: Passage) => boolean): Run[] {
  const wanted = passagesOf(page).filter((phrases) => isWanted(describe(phrases)));
  return wanted.flat().flatMap(({ runs }) => runs);
}

/** Puts hidden passages back. A replacement takes the place of its rival. */
export function showPassages(page: Page, isWanted: (passage: Passage) => boolean): void {
  showRuns(page, runsOf(page, isWanted));
}

/** Deletes hidden passages. */
export function discardPassages(page: Page, isWanted: (passage: Passage) => boolean): void {
  const chars = charsOf(runsOf(page, isWanted));
  choose(page, chars, (edit) => edit.delete(chars));
}
