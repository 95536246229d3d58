/** Text that a member typed while a teammate removed its surroundings. It stays stored, but hidden. */

import { type Deletion, deletionsOf, recordDeletion } from "../deletions.js";
import { type Edit, editPage, editUndoably } from "../edit.js";
import { Layout, layoutOf, runsIn } from "../layout.js";
import type { Page } from "../page.js";
import { reveal } from "../revert.js";
import { type Char, charsOf, keyOf, type Run } from "../stored.js";
import { hideRun } from "../strays.js";
import { findStrays, type Stray } from "./surroundings.js";
import { typingOrderOf } from "./typing-order.js";
import { typistOf } from "./typists.js";

const WORD = /^[\p{Cased}\p{N}]+$/u;

export const strandedRuns = (page: Page): Set<Run> =>
  new Set(page.nodes.size === 0 ? [] : layoutOf(page).stranded.flatMap(({ runs }) => runs));

export function change(page: Page, run: (edit: Edit) => void): void {
  editPage(page, layoutOf(page).stored, page, run);
}

/** Applies a member's choice about hidden characters. Its undo hides them again. */
export function choose(page: Page, chars: Char[], run: (edit: Edit) => void): void {
  if (chars.length === 0) return;
  editUndoably(page, layoutOf(page).stored, (edit) => {
    edit.changes.push({ kind: "show", chars });
    run(edit);
  });
}

/** Text is hidden only if its typist is known, because nobody else would get a note about it. */
export function hideStrays(page: Page): void {
  const isShown = (run: Run): boolean => !layoutOf(page).strays.of(run);
  const isKnown = ({ id }: Run): boolean => typistOf(page, id.client) !== undefined;
  const strays = findStrays(page).filter(({ runs }) => runs.some(isShown) && runs.every(isKnown));
  if (strays.length === 0) return;
  change(page, (edit) => {
    for (const { runs, blocks } of strays) {
      for (const run of runs) hideRun(edit, run);
      for (const { head } of blocks) if (!head.fields.state) edit.set(head.segment.id, "state", "withdrawn");
    }
  });
}

/** Shows hidden runs, with the blocks, rows and columns that hold them. They replace a rival replacement. */
export function showRuns(page: Page, runs: Run[]): void {
  const hidden = strandedRuns(page);
  const own = new Set(charsOf(runs).map(({ id }) => keyOf(id)));
  const isWanted = ({ id }: Run): boolean => own.has(keyOf(id));
  const strays = findStrays(page).filter((stray) => stray.runs.some(isWanted));
  const rivals = strays.flatMap((stray) => rivalText(page, stray, hidden));
  choose(page, charsOf(runs), (edit) => {
    reveal(edit, isWanted);
    edit.delete(rivals);
    recordDeletion(page, "erased", rivals);
    separate(edit, own);
  });
}

/** Whether only others have deleted a part of the run, so that `member` may have seen it among their own words. */
export function wasTakenFrom(page: Page, member: string | undefined, run: Run): boolean {
  const isForeign = ({ id }: Deletion): boolean => typistOf(page, id.client) !== member;
  const parts = deletionsOf(page).partsOf(run);
  return parts.some(({ deletions }) => deletions.length > 0 && deletions.every(isForeign));
}

/** The words that a teammate wrote at the same time. Words that were added after the merge stay. */
function rivalText(page: Page, { runs: [own], rivals = [] }: Stray, hidden: Set<Run>): Char[] {
  const chars = charsOf(rivals.filter((run) => !hidden.has(run)));
  const order = typingOrderOf(page);
  const isConcurrent = chars.map(({ id }) => own !== undefined && order.areConcurrent(id, own.id));
  const end = chars.findIndex(({ text }, at) => at > isConcurrent.lastIndexOf(true) && /\s/.test(text));
  return end < 0 ? chars : chars.slice(0, end);
}

/** Puts a space where a revealed character would run into a character that was not beside it for its typist. */
function separate(edit: Edit, revealed: Set<string>): void {
  const { page } = edit;
  const { textBlocks, strays } = new Layout(page);
  const order = typingOrderOf(page);
  const isRevealed = ({ id }: Char): boolean => revealed.has(keyOf(id));
  const formsNewWord = (left: Char, right: Char): boolean => {
    const [own, other] = isRevealed(left) ? [left, right] : [right, left];
    return !isRevealed(other) && WORD.test(left.text + right.text) && !order.hadSeen(own.id, other.id);
  };
  const wereApart = (left: Char, right: Char, between: Run[]): boolean =>
    [left, right].every((char) => char.text.trim() && (isRevealed(char) || strays.of(char))) &&
    between.some((run) => wasTakenFrom(page, typistOf(page, left.id.client), run));

  for (const box of textBlocks) {
    let left: Char | undefined;
    let between: Run[] = [];
    for (const run of runsIn(box)) {
      if (!run.text) between.push(run);
      for (const right of charsOf([run])) {
        const isJoint = left && (isRevealed(left) || isRevealed(right));
        if (left && isJoint && (formsNewWord(left, right) || wereApart(left, right, between)))
          edit.insert(edit.beside(left.id, "after"), [{ text: " ", marks: left.marks }]);
        left = right;
        between = [];
      }
    }
  }
}
