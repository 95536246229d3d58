/** Returns displaced text to a page that has changed since. */
import { Fragment, type Node } from "@tiptap/pm/model";
import { TextSelection, type Transaction } from "@tiptap/pm/state";
import type { Spot } from "./displaced.js";

/** A shorter text could be part of another block by chance. */
const DISTINCT_LENGTH = 12;

interface Block {
  node: Node;
  /** The position of its content. */
  start: number;
  /** One character for each position. */
  text: string;
}

const textOf = (content: Fragment): string => content.textBetween(0, content.size, "", "\ufffc");

function blocksOf(doc: Node): Block[] {
  const blocks: Block[] = [];
  doc.descendants((node, at) => {
    if (node.isTextblock) blocks.push({ node, start: at + 1, text: textOf(node.content) });
    return !node.isTextblock;
  });
  return blocks;
}

/** The one block that has `text`, and the position where that text starts. */
function locate(blocks: Block[], text: string): { block: Block; at: number } | null {
  const same = blocks.filter((block) => block.text === text);
  const [block, another] =
    same.length > 0 || text.length < DISTINCT_LENGTH ? same : blocks.filter((block) => block.text.includes(text));
  return text && block && !another ? { block, at: block.start + block.text.indexOf(text) } : null;
}

/**
 * Inserts the `spots` of `before` where the rest of their block is now, and puts the cursor after the first.
 * If that rest is gone, the whole block returns, below the nearest earlier block that the page still has.
 */
export function putBack(tr: Transaction, before: Node, spots: Spot[]): void {
  const [earlier, present] = [blocksOf(before), blocksOf(tr.doc)];
  const insertions = spots.flatMap(({ block, ranges }): [at: number, content: Fragment][] => {
    const source = earlier[block];
    if (!source) throw new Error("This version is damaged. Copy the text from the note.");
    const rest = [0, ...ranges.map(([, to]) => to)].map((from, at) => source.text.slice(from, ranges[at]?.[0]));
    const isAmbiguous = earlier.some(({ text }) => text === rest.join(""));
    const found = isAmbiguous ? null : locate(present, rest.join(""));
    if (!found) return [[placeBelow(tr.doc, present, earlier.slice(0, block)), Fragment.from(source.node)]];
    return ranges.map(([from, to], index) => {
      const [content, { type }] = [source.node.content.cut(from, to), found.block.node];
      const fits = type.validContent(content);
      const at = found.at + rest.slice(0, index + 1).join("").length;
      return [at, fits ? content : Fragment.from(type.schema.text(textOf(content)))];
    });
  });
  for (const [index, [at, content]] of insertions.entries()) {
    const from = tr.mapping.map(at);
    tr.insert(from, content);
    if (index === 0) tr.setSelection(TextSelection.near(tr.doc.resolve(from + content.size), -1));
  }
}

function placeBelow(doc: Node, present: Block[], above: Block[]): number {
  for (const { text } of above.reverse()) {
    const found = locate(present, text);
    if (found) return doc.resolve(found.at).after(1);
  }
  return above.length > 0 ? doc.content.size : 0;
}
