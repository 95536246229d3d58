/** Text that a member typed while a teammate removed its surroundings. It stays stored, but hidden. */
import type * as Y from "yjs";
import { type Edit, editPage } from "../binding/edit.js";
import { Layout, layoutOf } from "../binding/layout.js";
import { reveal } from "../binding/revert.js";
import { append, charsOf, keyOf, type Run } from "../binding/stored.js";
import { hideRun } from "../binding/strays.js";
import { NODES } from "../names.js";
import { type Displaced, quoted, typistOf } from "./displaced.js";
import { findStrays } from "./surroundings.js";

const ORIGIN = "stranded";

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

/** Brings back the member's text, with the blocks, rows and columns that hold it. */
export const showStranded = (doc: Y.Doc, member: string): void =>
  change(doc, (edit) => reveal(edit, ({ id }) => typistOf(doc, id.client) === member));

export const discardStranded = (doc: Y.Doc, member: string): void =>
  change(doc, (edit) => edit.delete(charsOf(runsByMember(doc).get(member)?.flat() ?? [])));
