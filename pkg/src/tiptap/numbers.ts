/**
 * A changed number is stored as a replacement of the whole number. Two members who change 100 to 200 and to 105
 * then have rival replacements, of which one shows. Their single digits would merge to 205.
 */

import type { Node } from "@tiptap/pm/model";
import { causalityOf } from "./causality.js";
import { type Box, runsIn } from "./layout.js";
import type { Target } from "./match.js";
import type { Page } from "./page.js";
import { type Char, charsOf, keyOf } from "./stored.js";

const NUMBER = /\p{Nd}+(?:[.,:]\p{Nd}+)*/gu;

const numbersIn = (block: Node): { from: number; text: string }[] =>
  Array.from(block.textBetween(0, block.content.size, "", "\ufffc").matchAll(NUMBER), (it) => ({
    from: it.index,
    text: it[0],
  }));

/** Takes the digits of changed numbers out of the characters that an edit within `box` has kept, and returns them. */
export function releaseChangedNumbers(page: Page, box: Box, old: Node, { node, kept }: Target): Char[] {
  const numbers = numbersIn(node);
  if (numbers.length === 0) return [];
  const stored = charsOf(runsIn(box));
  const before = new Map(numbersIn(old).map(({ from, text }) => [keyOf((stored[from] as Char).id), text]));
  return numbers.flatMap(({ from, text }) => {
    const offsets = Array.from({ length: text.length }, (_, at) => from + at);
    const chars = offsets.flatMap((offset) => kept.get(offset)?.char ?? []);
    const [first, last] = [chars[0], chars.at(-1)];
    if (!first || !last) return [];
    const isSame = chars.length === text.length && before.get(keyOf(first.id)) === text;
    const isTypedOn = !kept.has(from + text.length - 1) && causalityOf(page).isLastTyped(last.id);
    if (isSame || isTypedOn) return [];
    for (const offset of offsets) kept.delete(offset);
    return chars;
  });
}
