/** Moves stranded text to the place where a teammate has pasted its surroundings. */

import * as Y from "yjs";
import { recordDeletion } from "../deletions.js";
import { type Edit, groups, type Point, type Side } from "../edit.js";
import { dueErasures } from "../erasures.js";
import { type Box, layoutOf, runsIn } from "../layout.js";
import type { Page } from "../page.js";
import { attributesIn, charsOf, type Fields, fieldsOf, keyOf, type Marks, ROOT, type Run, shifted } from "../stored.js";
import { inSecondCopies } from "./second-copies.js";
import { change, strandedRuns } from "./stranded.js";
import { type Anchor, findStrays, type Stray } from "./surroundings.js";
import { typistOf } from "./typists.js";

interface Place {
  id: Y.ID;
  marks: Marks;
  box: Box;
}

interface Move {
  stray: Stray;
  anchor: Anchor;
  /** The copy of the anchor's nearest character that has one. */
  place: Place;
  distance: number;
}

/**
 * Moves the member's stranded text, or else that of all members.
 * Returns whether the text of another member is left to move.
 */
export function followMoves(page: Page, member?: string): boolean {
  const all = movesOf(page);
  const isDue = ({ id }: Run): boolean => member === undefined || typistOf(page, id.client) === member;
  const due = all.filter(({ stray }) => stray.runs.some(isDue));
  if (due.length === 0) return all.length > 0;
  const on = (side: Side): Move[] => due.filter(({ anchor }) => anchor.side === side);
  change(page, (edit) => {
    // Texts with the same neighbour keep their order.
    for (const move of [...on("after").reverse(), ...on("before")]) {
      if (move.stray.blocks.length > 0) moveBlocks(edit, move);
      else moveRuns(edit, withMarks(page, move), edit.beside(move.place.id, move.anchor.side));
    }
  });
  return movesOf(page).length > 0;
}

/** Call it after `followMoves`, because erased characters can be the only neighbours of a stranded text. */
export function followErasures(page: Page): void {
  const chars = dueErasures(page);
  if (chars.length > 0) change(page, (edit) => edit.delete(chars));
}

function movesOf(page: Page): Move[] {
  const hidden = strandedRuns(page);
  if (hidden.size + layoutOf(page).stored.duplicates.length === 0) return [];
  const copies = new Map<string, Place>();
  for (const box of layoutOf(page).textBlocks)
    for (const { id, origin, marks } of charsOf(runsIn(box).filter((run) => keyOf(run.id) !== keyOf(run.origin))))
      copies.set(keyOf(origin), { id, marks, box });
  if (copies.size === 0) return [];
  const leftBehind = inSecondCopies(page, copies).filter(({ runs }) => !runs.some((run) => hidden.has(run)));
  const strays = hidden.size > 0 ? findStrays(page).filter(({ runs }) => runs.every((run) => hidden.has(run))) : [];
  for (const run of strays.flatMap(({ runs }) => runs)) hidden.delete(run);
  return [...strays, ...inRemovedBlocks(page, hidden), ...leftBehind].flatMap((stray) => {
    const moves = stray.anchors.flatMap((anchor): Move | never[] => {
      const places = originsOf(anchor).map((origin) => copies.get(origin));
      const distance = places.findIndex(Boolean);
      const place = places[distance];
      return place ? { stray, anchor, place, distance } : [];
    });
    return moves.find(({ distance }) => distance === 0) ?? moves.slice(0, 1);
  });
}

/** Nearest first. */
function originsOf({ runs, side }: Anchor): string[] {
  return runs.flatMap(({ origin, length }) =>
    Array.from({ length }, (_, at) => keyOf(shifted(origin, side === "after" ? length - 1 - at : at))),
  );
}

/** An earlier release does not record its cuts. The removal of a whole block still shows that its text has left. */
function inRemovedBlocks(page: Page, hidden: Set<Run>): Stray[] {
  const { segments, nodes } = layoutOf(page).stored;
  return segments.flatMap(({ id, runs }) => {
    if (!nodes.get(id)?.state) return [];
    const parts = groups(runs, (left, right) => hidden.has(left) === hidden.has(right));
    return parts.flatMap((part, at): Stray | never[] => {
      if (!hidden.has(part[0])) return [];
      const anchors: Anchor[] = [
        { side: "after", runs: parts.slice(0, at).flat().reverse() },
        { side: "before", runs: parts.slice(at + 1).flat() },
      ];
      return { runs: part, blocks: [], anchors };
    });
  });
}

/** Yjs deletes a mark with its text. Words that were typed directly after that text take the marks of its copy. */
function withMarks(page: Page, { stray, anchor, place, distance }: Move): Run[] {
  const [first] = stray.runs;
  const [left] = anchor.runs;
  const typedAfter = first ? Y.getItem(page.doc.store, first.id).origin : null;
  if (!left || distance > 0 || !Y.compareIDs(typedAfter, shifted(left.id, left.length - 1))) return stray.runs;
  return stray.runs.map((run) => (run.marks === first?.marks ? { ...run, marks: place.marks } : run));
}

/** It is stored as a cut and a paste, so the typist's further edits follow too. */
function moveRuns(edit: Edit, runs: Run[], to: Point): void {
  const chars = charsOf(runs);
  edit.insert(
    to,
    chars.map((char) => ({ ...char, source: char.id })),
  );
  edit.delete(chars);
  recordDeletion(edit.page, "cut", chars);
}

const typeAndAttributes = (fields: Fields): Fields => fieldsOf(fields.type ?? "paragraph", attributesIn(fields));

function moveBlocks(edit: Edit, { stray, anchor, place: { box } }: Move): void {
  // The pasted lists, items and quotes stand for the cut ones.
  const counterparts = new Map<string, string>();
  let above = box.parent;
  for (const id of [...(anchor.wrappers ?? [])].reverse()) {
    if (!above || above.kind !== edit.page.kinds.of(edit.get(id).type)) break;
    counterparts.set(id, above.id);
    above = above.parent;
  }
  const parentOf = (wrappers: string[]): string => {
    const id = wrappers.at(-1);
    if (!id) return above?.id ?? ROOT;
    const counterpart =
      counterparts.get(id) ??
      edit.create({ ...typeAndAttributes(edit.get(id)), parent: parentOf(wrappers.slice(0, -1)) });
    counterparts.set(id, counterpart);
    return counterpart;
  };
  let { side } = anchor;
  let neighbour = side === "after" ? box.segments.at(-1) : box.segments[0];
  for (const { head, parts } of stray.blocks) {
    // If two members move the block, the second copy has no text and does not show.
    const fields: Fields = { ...typeAndAttributes(head.fields), parent: parentOf(head.wrappers), state: "withdrawn" };
    neighbour = edit.addBlock(fields, side, neighbour);
    side = "after";
    moveRuns(
      edit,
      parts.map(({ run }) => run),
      edit.startOf(neighbour),
    );
  }
}
