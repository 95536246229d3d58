/**
 * Applies a member's deletion to the copy that a teammate's concurrent move has made.
 * A move deletes its source too, and Yjs does not say who deleted a character. Other deletions are therefore recorded.
 */
import * as Y from "yjs";
import { COPIES, ERASED } from "../names.js";
import { layoutOf } from "./layout.js";
import { append, type Char, type Copy, charsOf, keyOf, type Range } from "./stored.js";

/** Each copy of an erased character, with the key of that character. A later copy comes after an earlier one. */
export function erasedCopies(doc: Y.Doc): [erased: string, copy: Y.ID][] {
  const moves = doc
    .getArray<Copy>(COPIES)
    .toArray()
    .filter((copy) => Array.isArray(copy) && copy.length > 5);
  if (moves.length === 0) return [];
  const ranges = Y.createDeleteSet();
  for (const range of doc.getArray<Range>(ERASED))
    if (Array.isArray(range)) append(ranges.clients, range[0], { clock: range[1], len: range[2] });
  const [erased, found] = [Y.mergeDeleteSets([ranges]), new Map<string, [string, Y.ID]>()];
  for (const [client, clock, length, , , sourceClient = 0, sourceClock = 0] of moves) {
    if (!(clock >= 0 && clock + length <= Y.getState(doc.store, client))) continue;
    for (let at = 0; at < length; at++) {
      const [source, copy] = [Y.createID(sourceClient, sourceClock + at), Y.createID(client, clock + at)];
      const first = Y.isDeleted(erased, source) ? keyOf(source) : found.size > 0 && found.get(keyOf(source))?.[0];
      if (first) found.set(keyOf(copy), [first, copy]);
    }
  }
  return [...found.values()];
}

/** The copies that are still to be deleted. A character stays if an undo has restored it. */
export function dueErasures(doc: Y.Doc): Char[] {
  const due = new Set(erasedCopies(doc).flatMap(([, id]) => (Y.getItem(doc.store, id).deleted ? [] : keyOf(id))));
  if (due.size === 0) return [];
  const { segments, duplicates } = layoutOf(doc).stored;
  const restored = new Set(duplicates.flatMap(({ id, origin }) => (due.has(keyOf(id)) ? [] : keyOf(origin))));
  return charsOf(segments.flatMap(({ runs }) => runs)).filter(
    ({ id, origin }) => due.has(keyOf(id)) && !restored.has(keyOf(origin)),
  );
}
