/**
 * Applies a member's deletion to the copy that a teammate's concurrent move has made.
 * A move deletes its source too, and Yjs does not say who deleted a character. Other deletions are therefore recorded.
 */

import * as Y from "yjs";
import { causalityOf } from "./causality.js";
import { layoutOf } from "./layout.js";
import type { Page } from "./page.js";
import { overruledCopies } from "./restorations.js";
import { append, type Char, charsOf, keyOf } from "./stored.js";

/** Each character that a move has copied, in the order of the moves. */
function* movedChars(page: Page): Generator<{ source: Y.ID; copy: Y.ID }> {
  for (const move of page.copies) {
    if (!Array.isArray(move) || move.length <= 5) continue;
    const [client, clock, length, , , sourceClient = 0, sourceClock = 0] = move;
    if (!(clock >= 0 && clock + length <= Y.getState(page.doc.store, client))) continue;
    for (let at = 0; at < length; at++)
      yield { source: Y.createID(sourceClient, sourceClock + at), copy: Y.createID(client, clock + at) };
  }
}

function erasedIn(page: Page): ReturnType<typeof Y.createDeleteSet> {
  const ranges = Y.createDeleteSet();
  for (const range of page.erased)
    if (Array.isArray(range)) append(ranges.clients, range[0], { clock: range[1], len: range[2] });
  return Y.mergeDeleteSets([ranges]);
}

/** Each copy of an erased character, with the key of that character. A later copy comes after an earlier one. */
export function erasedCopies(page: Page): [erased: string, copy: Y.ID][] {
  const erased = erasedIn(page);
  const found = new Map<string, [string, Y.ID]>();
  for (const { source, copy } of movedChars(page)) {
    const first = Y.isDeleted(erased, source) ? keyOf(source) : found.size > 0 && found.get(keyOf(source))?.[0];
    if (first) found.set(keyOf(copy), [first, copy]);
  }
  return [...found.values(), ...overruledCopies(page)];
}

/** If two members move a character and one erases their copy, the other copy goes too. */
function erasedTwins(page: Page): Y.ID[] {
  const erased = erasedIn(page);
  const bySource = new Map<string, Y.ID>();
  for (const { source, copy } of movedChars(page)) if (Y.isDeleted(erased, copy)) bySource.set(keyOf(source), copy);
  if (bySource.size === 0) return [];
  return [...movedChars(page)].flatMap(({ source, copy }) => {
    const twin = bySource.get(keyOf(source));
    // The edits of release 0.6.0 never count as concurrent, so a copy that it showed stays.
    return twin && causalityOf(page).areConcurrent(twin, copy) ? copy : [];
  });
}

/** The copies that are still to be deleted. A character stays if the member who erased it has restored it. */
export function dueErasures(page: Page): Char[] {
  if (page.copies.length === 0) return [];
  const copies = [...erasedCopies(page).map(([, id]) => id), ...erasedTwins(page)];
  const due = new Set(copies.flatMap((id) => (Y.getItem(page.doc.store, id).deleted ? [] : keyOf(id))));
  if (due.size === 0) return [];
  const { segments, duplicates } = layoutOf(page).stored;
  const restored = new Set(duplicates.flatMap(({ id, origin }) => (due.has(keyOf(id)) ? [] : keyOf(origin))));
  return charsOf(segments.flatMap(({ runs }) => runs)).filter(
    ({ id, origin }) => due.has(keyOf(id)) && !restored.has(keyOf(origin)),
  );
}
