/** Text that a member typed while a teammate removed its surroundings. It stays stored, but hidden. */
import type { JSONContent } from "@tiptap/core";
import * as Y from "yjs";
import { causalityOf } from "../binding/causality.js";
import { recordDeletion } from "../binding/deletions.js";
import { type Edit, editPage } from "../binding/edit.js";
import { Layout, layoutOf, runsIn } from "../binding/layout.js";
import { reveal } from "../binding/revert.js";
import { append, type Char, charsOf, keyOf, type Run } from "../binding/stored.js";
import { hideRun } from "../binding/strays.js";
import { ERASED, NODES } from "../names.js";
import { contentOf } from "../text.js";
import { type Displaced, quoted, typistOf } from "./displaced.js";
import { findStrays, type Stray } from "./surroundings.js";

const ORIGIN = "stranded";
const WORD = /^[\p{Cased}\p{N}]+$/u;

export const strandedRuns = (doc: Y.Doc): Set<Run> =>
  new Set(doc.getMap(NODES).size === 0 ? [] : layoutOf(doc).stranded.flatMap(({ runs }) => runs));

/** The stranded runs of each member, block by block. */
function runsByMember(doc: Y.Doc): Map<string, Run[][]> {
  const found = new Map<string, Run[][]>();
  const hidden = strandedRuns(doc);
  if (hidden.size === 0) return found;
  const { stored } = layoutOf(doc);
  // The cells of a table are not stored in their order.
  const shown = new Layout(doc, true).textBlocks.flatMap(({ segments }) => segments);
  const ranks = new Map(shown.map(({ id }, rank) => [id, rank]));
  for (const { runs } of [...stored.segments].sort((a, b) => (ranks.get(a.id) ?? 0) - (ranks.get(b.id) ?? 0))) {
    const inBlock = new Map<string, Run[]>();
    for (const run of runs) if (hidden.has(run)) append(inBlock, typistOf(doc, run.id.client) ?? "", run);
    for (const [member, own] of inBlock) append(found, member, own);
  }
  return found;
}

/** One entry for each member. */
export function strandedText(doc: Y.Doc): Displaced[] {
  return [...runsByMember(doc)].flatMap(([by, blocks]): Displaced | never[] => {
    const [text, [first]] = [blocks.map((runs) => runs.map(quoted).join("")).join("\n"), blocks.flat()];
    return first && text.trim() ? { key: keyOf(first.id), by, kind: "text", text, isStranded: true } : [];
  });
}

export function change(doc: Y.Doc, run: (edit: Edit) => void): void {
  editPage(doc, layoutOf(doc).stored, ORIGIN, run);
}

/** Text is hidden only if its typist is known, because nobody else would get a note about it. */
export function hideStrays(doc: Y.Doc): void {
  const isShown = (run: Run): boolean => !layoutOf(doc).strays.of(run);
  const isKnown = ({ id }: Run): boolean => typistOf(doc, id.client) !== undefined;
  const strays = findStrays(doc).filter(({ runs }) => runs.some(isShown) && runs.every(isKnown));
  if (strays.length === 0) return;
  change(doc, (edit) => {
    for (const { runs, blocks } of strays) {
      for (const run of runs) hideRun(edit, run);
      for (const { head } of blocks) if (!head.fields.state) edit.set(head.segment.id, "state", "withdrawn");
    }
  });
}

/** Brings back the member's text, with the blocks, rows and columns that hold it. It replaces a rival replacement. */
export function showStranded(doc: Y.Doc, member: string): void {
  const hidden = strandedRuns(doc);
  const isWanted = ({ id }: Run): boolean => typistOf(doc, id.client) === member;
  const strays = findStrays(doc).filter(({ runs }) => runs.some((run) => hidden.has(run) && isWanted(run)));
  const rivals = strays.flatMap((stray) => rivalText(doc, stray, hidden));
  const own = new Set(charsOf([...hidden].filter(isWanted)).map(({ id }) => keyOf(id)));
  change(doc, (edit) => {
    reveal(edit, isWanted);
    edit.delete(rivals);
    recordDeletion(doc, ERASED, rivals);
    separate(edit, own);
  });
}

/** The page as `showStranded` would leave it. */
export function contentWithStranded(doc: Y.Doc, member: string): JSONContent {
  const copy = new Y.Doc();
  Y.applyUpdate(copy, Y.encodeStateAsUpdate(doc));
  showStranded(copy, member);
  return contentOf(copy);
}

/** The words that a teammate wrote at the same time. Words that were added after the merge stay. */
function rivalText(doc: Y.Doc, { runs: [own], rivals = [] }: Stray, hidden: Set<Run>): Char[] {
  const chars = charsOf(rivals.filter((run) => !hidden.has(run)));
  const isConcurrent = chars.map(({ id }) => own !== undefined && causalityOf(doc).areConcurrent(id, own.id));
  const end = chars.findIndex(({ text }, at) => at > isConcurrent.lastIndexOf(true) && /\s/.test(text));
  return end < 0 ? chars : chars.slice(0, end);
}

/** Puts a space where a revealed character would form one word with a character that its typist had not seen. */
function separate(edit: Edit, revealed: Set<string>): void {
  for (const box of new Layout(edit.doc).textBlocks) {
    const chars = charsOf(runsIn(box));
    for (const [at, right] of chars.entries()) {
      const left = chars[at - 1];
      if (!left || revealed.has(keyOf(left.id)) === revealed.has(keyOf(right.id))) continue;
      const [own, other] = revealed.has(keyOf(left.id)) ? [left, right] : [right, left];
      if (!WORD.test(left.text + right.text) || causalityOf(edit.doc).hadSeen(own.id, other.id)) continue;
      edit.insert(edit.beside(left.id, "after"), [{ text: " ", marks: left.marks }]);
    }
  }
}

export const discardStranded = (doc: Y.Doc, member: string): void =>
  change(doc, (edit) => edit.delete(charsOf(runsByMember(doc).get(member)?.flat() ?? [])));
