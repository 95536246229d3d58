/** Where each word is in a member's editor. It uses nothing of the binding. */
import type { Node } from "@tiptap/pm/model";
import { cellAround, findCell } from "@tiptap/pm/tables";
import { wordsIn } from "./steps.js";

export interface Place {
  /** Equal for the words of one block, one row or one column. */
  block: number;
  row?: string;
  column?: string;
  /** The number of words before it. */
  index: number;
  /** Whether its block is the first in its parent. */
  isFirst: boolean;
  /** Undefined outside a task. */
  isTicked: boolean | undefined;
}

export type View = Map<string, Place>;

/** Throws if a word is there twice, or is torn. */
export function viewOf(page: Node): View {
  const view: View = new Map();
  page.descendants((node, block, parent, child) => {
    if (!node.isTextblock) return true;
    const words = wordsIn(node.textContent);
    if (words.join("") !== node.textContent.replace(/\s/g, "")) throw new Error(`A word is torn: ${node}`);
    const cell = cellAround(page.resolve(block));
    const lines = cell && { row: `${cell.start()}`, column: `${cell.start(-1)} ${findCell(cell).left}` };
    for (const word of words) {
      if (view.has(word)) throw new Error(`${word} is there twice`);
      view.set(word, { block, ...lines, index: view.size, isFirst: child === 0, isTicked: parent?.attrs.checked });
    }
    return false;
  });
  return view;
}
