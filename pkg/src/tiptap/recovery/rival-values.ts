/** Two members who fill in the same empty place would make 8090 of 80 and 90. This finds the second value. */

import { causalityOf } from "../causality.js";
import { groups, takeWhile } from "../edit.js";
import { layoutOf } from "../layout.js";
import type { Page } from "../page.js";
import { keyOf, type Run } from "../stored.js";
import type { Stray } from "./surroundings.js";
import type { TypingOrder } from "./typing-order.js";

const DIGITS = /^\p{Nd}{2}$/u;
const LETTERS = /^[\p{L}\p{N}]{2}$/u;

export function rivalValues(page: Page, order: TypingOrder): Stray[] {
  const isTyped = ({ id, origin }: Run): boolean =>
    keyOf(order.first(id)) === keyOf(origin) && causalityOf(page).keepsNumbersWhole(origin);
  const during = (runs: Run[], other: Run): Run[] => takeWhile(runs, ({ id }) => order.areConcurrent(id, other.id));
  const { stored, strays } = layoutOf(page);
  const { segments, nodes } = stored;
  return segments.flatMap(({ id, runs }) => {
    const present = runs.filter(({ text }) => text);
    const texts = groups(present, (left, right) => order.first(left.id).client === order.first(right.id).client);
    // In prose, words that run together are a visible slip. In a cell, they are two answers.
    const joint = texts.length === 2 && nodes.get(id)?.parent?.includes("|") ? LETTERS : DIGITS;
    return texts.flatMap((own, at): Stray | never[] => {
      const earlier: Run[] = texts[at - 1] ?? [];
      const [left, right] = [earlier.at(-1), own[0]];
      if (!left || !joint.test(left.text.slice(-1) + right.text.charAt(0))) return [];
      if (!isTyped(left) || !isTyped(right) || !order.areConcurrent(left.id, right.id)) return [];
      const second = during(own, left);
      const first = during([...earlier].reverse(), right).reverse();
      // A value that was put back keeps its place when an undo or a redo brings back its rival.
      const [runs, rivals] = strays.isPutBack(right) ? [first, second] : [second, first];
      return { runs, blocks: [], anchors: [], rivals };
    });
  });
}
