/** Finds new words and blocks whose surrounding text a teammate has cut, moved or deleted at the same time. */

import { causalityOf } from "../causality.js";
import { type Deletion, deletionsOf } from "../deletions.js";
import { type Side, takeWhile } from "../edit.js";
import { layoutOf } from "../layout.js";
import type { Page } from "../page.js";
import { restoredSource } from "../restorations.js";
import type { Run } from "../stored.js";
import { rivalValues } from "./rival-values.js";
import { type TypingOrder, typingOrderOf } from "./typing-order.js";
import { type Block, type Line, linesOf, type Part, Viewpoint } from "./viewpoint.js";

/** Deleted text beside which a stray belongs. */
export interface Anchor {
  side: Side;
  /** Nearest first. */
  runs: Run[];
  /** The wrappers of its block, if the stray consists of blocks. */
  wrappers?: string[];
}

export interface Stray {
  runs: Run[];
  /** Empty for words within a block. */
  blocks: Block[];
  /** Best first. */
  anchors: Anchor[];
  /** A teammate's replacement of the same text. */
  rivals?: Run[];
}

/** Yjs does not keep deleted text, so these stand for it when words and sentences are told apart. */
const STAND_INS = { word: "x", sentence: " Xx. " };

const isLost = ({ role }: Part): boolean => role === "taken" || role === "replaced";
const isCut = (part: Part): boolean => isLost(part) && part.deletions.some((it) => it.isCut);
const isContext = ({ role }: Part): boolean => role === "taken" || role === "kept";
const newRuns = (parts: Part[]): Run[] => parts.flatMap(({ role, run }) => (role === "new" ? run : []));
const isGone = ({ parts, isRewritten }: Block): boolean => !isRewritten && parts.every(({ role }) => role !== "kept");
const sharedDepth = (left: string[], right: string[]): number => left.filter((id) => right.includes(id)).length;

/** Leaves out the text that its typist has put back. */
export function findStrays(page: Page): Stray[] {
  if (page.seen.length < 2) return [];
  const { strays } = layoutOf(page);
  const order = typingOrderOf(page);
  const found: Stray[] = [];
  const taken = new Set<Run>();
  const isSettled = (run: Run): boolean => taken.has(run) || strays.isPutBack(run);
  const add = (stray: Stray | null): void => {
    if (!stray || stray.runs.some(isSettled)) return;
    for (const own of stray.runs) taken.add(own);
    found.push(stray);
  };
  const hasDeletions = page.cut.length + page.erased.length > 0;
  for (const lines of hasDeletions ? linesOf(page) : []) {
    for (const { index, run, deletion } of suspects(lines, order)) {
      if (isSettled(run) || isUnchangedFor(page, run, deletion)) continue;
      const view = new Viewpoint(page, order, lines, run, deletion.id);
      const block = view.blockAt(index);
      add(view.isNew(block) ? strayBlocks(view, block) : strayWords(view, block, run));
    }
  }
  const isShown = (run: Run): boolean => !taken.has(run) && !strays.of(run)?.isHidden;
  for (const stray of rivalValues(page, order)) if (stray.rivals?.every(isShown)) add(stray);
  return found;
}

/** Whether a run only restores text that the deleter still had. */
function isUnchangedFor(page: Page, run: Run, deletion: Deletion): boolean {
  const source = restoredSource(page, run.id);
  if (!source) return false;
  const isKnown = ({ id }: Deletion): boolean =>
    id.client !== deletion.id.client && causalityOf(page).hadSeen(deletion.id, id);
  return causalityOf(page).hadSeen(deletion.id, run.origin) && !deletionsOf(page).of(source).some(isKnown);
}

/** The runs that touch a concurrent deletion. Only the deleter's own text, and text that they had not seen, can lie in between. */
function* suspects(lines: Line[], causality: TypingOrder): Generator<{ index: number; run: Run; deletion: Deletion }> {
  const pieces = lines.flatMap(({ pieces }, index) => pieces.map(({ run, deletions }) => ({ index, run, deletions })));
  for (const sweep of [pieces, [...pieces].reverse()]) {
    let near: Deletion[] = [];
    let isAfterText = false;
    for (const { index, run, deletions } of sweep) {
      const reachesPast = ({ id }: Deletion): boolean => id.client === run.id.client || !causality.hadSeen(id, run.id);
      if (run.text) {
        const deletion = near.find(({ id }) => causality.areConcurrent(id, run.id));
        if (deletion) yield { index, run, deletion };
        near = near.filter(reachesPast);
        isAfterText = true;
      } else if (deletions.length > 0) {
        if (isAfterText) near = near.filter(reachesPast);
        near.push(...deletions);
        isAfterText = false;
      }
    }
  }
}

/** `parts` lead away from the stray. The spaces at the ends of a cut have no copy, so the anchor reaches further. */
function anchorIn(parts: Part[], side: Side): Anchor {
  const old = parts.filter(({ role }) => role !== "new");
  const reached = old[0] && isCut(old[0]) ? takeWhile(old, isCut) : old.slice(0, 1).filter(isLost);
  return { side, runs: reached.map(({ run }) => run) };
}

function strayWords(view: Viewpoint, block: Block, run: Run): Stray | null {
  const { head, parts } = block;
  // Each cell is examined by itself.
  if (head.fields.type === "table") return null;
  let from = parts.findIndex((part) => part.run === run);
  let to = from + 1;
  while (from > 0 && !isContext(parts[from - 1] as Part)) from--;
  while (to < parts.length && !isContext(parts[to] as Part)) to++;
  const own = parts.slice(from, to);
  // Two replacements of one text would run together, as 80 and 90 in 8090.
  const isSecond = own.some(isLost) && view.followsRival(block);
  // An undo puts its copy where it would be without the new words.
  const [left, right] = [parts[from - 1], parts[to]];
  const isParted = (left && view.wasRestored(left, "last")) || (right && view.wasRestored(right, "first"));
  if (!isSecond && !isParted && !hasLostPlace(parts.slice(0, from), own, parts.slice(to))) return null;
  const anchors = [anchorIn(parts.slice(0, to).reverse(), "after"), anchorIn(parts.slice(to), "before")];
  const isSameText = own.some(isLost) && [left, right].every((part) => !part || !isLost(part));
  return { runs: newRuns(own), blocks: [], anchors, rivals: isSameText ? view.rivalsIn(block) : [] };
}

function hasLostPlace(before: Part[], own: Part[], after: Part[]): boolean {
  if (own.some(isCut)) return true;
  const neighbours = [before.at(-1), after[0]].filter((part) => part !== undefined);
  const lost = neighbours.filter(isLost);
  if (lost.length === 0) return false;
  if (lost.length === 2 || own.some(isLost) || neighbours.every(isCut)) return true;
  const all = [...before, ...own, ...after];
  if (all.every(({ role }) => role !== "kept")) return true;
  const hasSpace = own.some(({ run }) => /\s/.test(run.text));
  return (!hasSpace && isRestOf("word", all, own)) || isRestOf("sentence", all, own);
}

/** Whether `own` has a share in a word, or a sentence, that has lost all its earlier text. */
function isRestOf(granularity: keyof typeof STAND_INS, parts: Part[], own: Part[]): boolean {
  let text = "";
  const owners: Part[] = [];
  for (const part of parts) {
    text += part.run.text || STAND_INS[isLost(part) ? granularity : "word"];
    while (owners.length < text.length) owners.push(part);
  }
  return [...new Intl.Segmenter("en", { granularity }).segment(text)].some(({ index, segment }) => {
    const inside = Array.from(segment.matchAll(/[\p{L}\p{N}]/gu), (letter) => owners[index + letter.index] as Part);
    return inside.some((it) => own.includes(it)) && inside.some(isLost) && inside.every(({ role }) => role !== "kept");
  });
}

function strayBlocks(view: Viewpoint, block: Block): Stray | null {
  const newBeside = (side: Side): Block[] => takeWhile(view.beside(block, side), (it) => view.isNew(it));
  const blocks = [...newBeside("before").reverse(), block, ...newBeside("after")];
  const { head } = blocks[0] as Block;
  const above = oldBlocks(view, block, "before");
  const below = oldBlocks(view, block, "after");
  const depthOf = (other: Block | undefined): number => sharedDepth(head.wrappers, other?.head.wrappers ?? []);
  const depth = Math.max(depthOf(above[0]), depthOf(below[0]));
  const hasLostWrapper = depth > 0 && [...above, ...below].every((it) => depthOf(it) < depth || isGone(it));
  const hasLostSection = depthOf(below[0]) === 0 && endsLostSection(head, above);
  const isEnclosed = areTakenTogether(above[0], below[0]);
  if (!hasLostWrapper && !hasLostSection && !isEnclosed) return null;

  const isTable = (it: Block): boolean => it.head.fields.type === "table";
  const anchor = (other: Block | undefined, side: Side): Anchor[] => {
    if (!other || depthOf(other) < depth || isTable(other) || blocks.some(isTable)) return [];
    const parts = side === "after" ? [...other.parts].reverse() : other.parts;
    return [{ ...anchorIn(parts, side), wrappers: other.head.wrappers }];
  };
  const anchors = [...anchor(above[0], "after"), ...anchor(below[0], "before")];
  return { runs: blocks.flatMap(({ parts }) => newRuns(parts)), blocks, anchors };
}

/** The earlier blocks on one side, up to the first that is still there. */
function oldBlocks(view: Viewpoint, block: Block, side: Side): Block[] {
  const found: Block[] = [];
  for (const other of view.beside(block, side)) {
    if (other.parts.every(({ role }) => role === "new")) continue;
    found.push(other);
    if (!isGone(other)) break;
  }
  return found;
}

/** Whether the heading above a line is gone, with all the blocks between the two. */
function endsLostSection({ fields }: Line, above: Block[]): boolean {
  const levelOf = ({ type, "@level": level = 1 }: Line["fields"]): number =>
    type === "heading" ? Number(level) : Infinity;
  return takeWhile(above, isGone).findIndex(({ head }) => levelOf(head.fields) < levelOf(fields)) > 0;
}

/** Whether a deletion reaches from one block into the next. It then empties one of them, or joins them. */
function areTakenTogether(previous: Block | undefined, next: Block | undefined): boolean {
  const left = previous?.parts.filter(isContext).at(-1);
  const right = next?.parts.find(isContext);
  return (
    left?.role === "taken" &&
    right?.role === "taken" &&
    [previous, next].some((it) => it && (it.head.fields.state || isGone(it)))
  );
}
