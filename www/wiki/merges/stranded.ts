/** Text that a member typed into a block, a row or a column while a teammate removed it. It stays stored, but hidden. */
import type * as Y from "yjs";
import { Edit, groups, type Side } from "../binding/edit.js";
import { dueErasures } from "../binding/erasures.js";
import { Layout, layoutOf, runsIn } from "../binding/layout.js";
import { reveal } from "../binding/revert.js";
import { append, type Char, charsOf, keyOf, type Run, shifted } from "../binding/stored.js";
import { NODES } from "../names.js";
import { type Displaced, quoted, typistOf } from "./displaced.js";

const ORIGIN = "stranded";

/** The stranded runs of each member, block by block. */
function runsByMember(doc: Y.Doc): Map<string, Run[][]> {
  const found = new Map<string, Run[][]>();
  if (doc.getMap(NODES).size === 0) return found;
  const { stranded, stored } = layoutOf(doc);
  const hidden = new Set(stranded.flatMap(({ runs }) => runs));
  if (hidden.size === 0) return found;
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

function change(doc: Y.Doc, run: (edit: Edit) => void): void {
  doc.transact((transaction) => run(new Edit(transaction, layoutOf(doc).stored)), ORIGIN);
}

/** Brings back the blocks, rows and columns that hold the member's text. */
export const showStranded = (doc: Y.Doc, member: string): void =>
  change(doc, (edit) => reveal(edit, ({ id }) => typistOf(doc, id.client) === member));

export const discardStranded = (doc: Y.Doc, member: string): void =>
  change(doc, (edit) => edit.delete(charsOf(runsByMember(doc).get(member)?.flat() ?? [])));

/** The stranded runs whose block has moved, each with its neighbour at the new place. */
function movesOf(doc: Y.Doc, stranded: Run[][]): { part: Run[]; id: Y.ID; side: Side }[] {
  const own = new Set(stranded.flat());
  if (own.size === 0) return [];
  const { root, stored } = layoutOf(doc);
  const copies = charsOf(runsIn(root).filter(({ id, origin }) => keyOf(id) !== keyOf(origin)));
  const copyOf = new Map(copies.map((char) => [keyOf(char.origin), char]));
  const movedFrom = (runs: Run[]): Char[] =>
    runs.flatMap(({ origin, length }) =>
      Array.from({ length }, (_, at) => copyOf.get(keyOf(shifted(origin, at))) ?? []).flat(),
    );
  return stored.segments.flatMap(({ runs }) => {
    const parts = groups(runs, (left, right) => own.has(left) === own.has(right));
    return parts.flatMap((part, at) => {
      if (!own.has(part[0])) return [];
      const left = movedFrom(parts.slice(0, at).flat()).at(-1);
      const neighbour = left ?? movedFrom(parts.slice(at + 1).flat())[0];
      return neighbour ? { part, id: neighbour.id, side: left ? ("after" as const) : ("before" as const) } : [];
    });
  });
}

/**
 * Where a teammate has moved a block, moves the member's new text after it, or else that of all members.
 * Returns whether the text of another member is left to move.
 */
export function followMoves(doc: Y.Doc, member?: string): boolean {
  const all = (): Run[][] => [...runsByMember(doc).values()].flat();
  const moves = movesOf(doc, member === undefined ? all() : (runsByMember(doc).get(member) ?? []));
  for (const together of groups(moves, (left, right) => left.id === right.id && left.side === right.side)) {
    const [{ id, side }, chars] = [together[0], charsOf(together.flatMap(({ part }) => part))];
    change(doc, (edit) => {
      edit.delete(chars);
      edit.insert(edit.beside(id, side), chars);
    });
  }
  return movesOf(doc, all()).length > 0;
}

/** Call it after `followMoves`, because erased characters can be the only neighbours of a stranded text. */
export function followErasures(doc: Y.Doc): void {
  const chars = dueErasures(doc);
  if (chars.length > 0) change(doc, (edit) => edit.delete(chars));
}
