/** If two members move the same text, only the first copy shows. This finds the words that were typed into the second. */

import type * as Y from "yjs";
import { causalityOf } from "../causality.js";
import { type Side, takeWhile } from "../edit.js";
import { layoutOf } from "../layout.js";
import type { Page } from "../page.js";
import { type Duplicate, keyOf, type Run } from "../stored.js";
import type { Stray } from "./surroundings.js";

/** `copies` has the characters that show, by the key of their origin. */
export function inSecondCopies(page: Page, copies: ReadonlyMap<string, { id: Y.ID }>): Stray[] {
  const { duplicates } = layoutOf(page).stored;
  const causality = causalityOf(page);
  const taken = new Set<Run>();

  /** `other` is the next hidden character on that side. */
  const beside = (char: Duplicate, side: Side, other: Duplicate | undefined): Stray[] => {
    const shown = copies.get(keyOf(char.origin));
    if (!shown) return [];
    const limit = other?.segment === char.segment ? other.index : undefined;
    const all = char.segment.runs;
    const near = side === "after" ? all.slice(char.index, limit) : all.slice(limit, char.index).reverse();
    const isTyped = (run: Run): boolean =>
      !taken.has(run) &&
      keyOf(run.id) === keyOf(run.origin) &&
      causality.hadSeen(run.id, char.id) &&
      causality.areConcurrent(run.id, shown.id);
    const present = near.filter(({ text }) => text);
    const runs = takeWhile(present, isTyped);
    // The spaces at the ends of a pasted text are no copies.
    if (runs.every(({ text }) => limit === undefined && !text.trim())) return [];
    for (const run of runs) taken.add(run);
    return [{ runs: side === "after" ? runs : runs.reverse(), blocks: [], anchors: [{ side, runs: [char] }] }];
  };
  return duplicates.flatMap((char, at) => [
    ...beside(char, "before", duplicates[at - 1]),
    ...beside(char, "after", duplicates[at + 1]),
  ]);
}
