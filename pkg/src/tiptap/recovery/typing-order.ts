/** The order in which text was typed. An undo or a redo makes a copy, which stays concurrent with the rivals of its source. */

import type * as Y from "yjs";
import { causalityOf } from "../causality.js";
import type { Page } from "../page.js";
import { restoredSources } from "../restorations.js";
import { keyOf } from "../stored.js";

export interface TypingOrder {
  /** The id that a character had before any undo or redo. */
  first(id: Y.ID): Y.ID;
  hadSeen(edit: Y.ID, other: Y.ID): boolean;
  areConcurrent(left: Y.ID, right: Y.ID): boolean;
}

/** Read it again after the page has changed. */
export function typingOrderOf(page: Page): TypingOrder {
  const causality = causalityOf(page);
  const sources = restoredSources(page);
  const first = (id: Y.ID): Y.ID => sources.get(keyOf(id)) ?? id;
  // A copy comes after its source, so one pass resolves copies of copies.
  for (const [key, source] of sources) sources.set(key, first(source));
  const wereConcurrent = (left: Y.ID, right: Y.ID): boolean =>
    sources.size > 0 && causality.areConcurrent(first(left), first(right));
  return {
    first,
    hadSeen: (edit, other) => causality.hadSeen(edit, other) && !wereConcurrent(edit, other),
    areConcurrent: (left, right) => causality.areConcurrent(left, right) || wereConcurrent(left, right),
  };
}
