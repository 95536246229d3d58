/** Two members who fill in the same empty place would make 8090 of 80 and 90. This finds the second value. */

import { causalityOf } from "../causality.js";
import { groups, takeWhile } from "../edit.js";
import { layoutOf } from "../layout.js";
import type { Page } from "../page.js";
import { keyOf, type Run } from "../stored.js";
import type { Stray } from "./surroundings.js";

const DIGITS = /^\p{Nd}{2}$/u;
const LETTERS = /^[\p{L}\p{N}]{2}$/u;

export function rivalValues(page: Page): Stray[] {
  const causality = causalityOf(page);
  const isTyped = ({ id, origin }: Run): boolean => keyOf(id) === keyOf(origin) && causality.keepsNumbersWhole(id);
  const during = (runs: Run[], other: Run): Run[] => takeWhile(runs, ({ id }) => causality.areConcurrent(id, other.id));
  const { segments, nodes } = layoutOf(page).stored;
  return segments.flatMap(({ id, runs }) => {
    const present = runs.filter(({ text }) => text);
    const texts = groups(present, (left, right) => left.id.client === right.id.client);
    // In prose, words that run together are a visible slip. In a cell, they are two answers.
    const joint = texts.length === 2 && nodes.get(id)?.parent?.includes("|") ? LETTERS : DIGITS;
    return texts.flatMap((own, at): Stray | never[] => {
      const earlier: Run[] = texts[at - 1] ?? [];
      const [left, right] = [earlier.at(-1), own[0]];
      if (!left || !joint.test(left.text.slice(-1) + right.text.charAt(0))) return [];
      if (!isTyped(left) || !isTyped(right) || !causality.areConcurrent(left.id, right.id)) return [];
      const rivals = during([...earlier].reverse(), right).reverse();
      return { runs: during(own, left), blocks: [], anchors: [], rivals };
    });
  });
}
