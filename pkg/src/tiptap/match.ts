/** Finds the stored characters and blocks in the editor's document after an edit. It follows the edit's steps. */
import type { Node } from "@tiptap/pm/model";
import { groups, isSame, type NewChar } from "./edit.js";
import { isWrapper, kindOf } from "./kinds.js";
import { type Box, hasText } from "./layout.js";
import type { Steps } from "./steps.js";
import { type Char, charsOf, OBJECT, type Segment } from "./stored.js";

/** A node of the edited document. */
export interface Target {
  node: Node;
  /** The position of its content. */
  start: number;
  /** The children of a list, an item or a quote. */
  children: Target[];
  /** The stored blocks that start in it. The first gives it its identity, unless it starts with the rest of another. */
  boxes: Box[];
  /** The block whose cut has left this empty one in its place. */
  vacatedBy?: Box;
  isUnchanged: boolean;
  /** The stored characters that it still has, by offset. */
  kept: Map<number, { char: Char; segment: Segment; box: Box }>;
}

export function targetOf(node: Node, start: number): Target {
  const children = isWrapper(kindOf(node)) ? targetsIn(node, start) : [];
  return { node, start, children, boxes: [], isUnchanged: false, kept: new Map() };
}

export function targetsIn(parent: Node, start: number): Target[] {
  const targets: Target[] = [];
  parent.forEach((node, offset) => {
    targets.push(targetOf(node, start + offset + 1));
  });
  return targets;
}

/** The new position of a box's content, or -1 if the box was deleted. */
export function mappedStart({ type, kind, start }: Box, { mapping, before, after }: Steps): number {
  const { pos, deletedAcross, deletedBefore } = mapping.mapResult(start, -1);
  if (!(kind === "leaf" ? deletedBefore : deletedAcross)) return pos;
  if (!type.startsWith("table")) return -1;
  // A deletion that reaches into a table from above replaces the start of the table, of a row and of a cell.
  const end = mapping.mapResult(start + (before.get(start)?.content.size ?? 0), 1);
  const $end = end.deletedAcross ? undefined : after?.resolve(end.pos);
  return $end?.parent.type.name === type ? $end.start() : -1;
}

/** The block that a target continues. */
export function boxOf({ boxes: [first], kept }: Target): Box | undefined {
  const [leading] = kept.values();
  return !leading || leading.box === first ? first : undefined;
}

export const charsIn = (block: Node): NewChar[] =>
  block.children.flatMap((node): NewChar[] => {
    if (!node.text) return [{ text: OBJECT, marks: {}, node: node.toJSON() }];
    const marks = Object.fromEntries(node.marks.map(({ type, attrs }) => [type.name, { ...attrs }]));
    return node.text.split("").map((text) => ({ text, marks }));
  });

export const leavesOf = (targets: Target[]): Target[] =>
  targets.flatMap((it) => (it.children.length > 0 ? leavesOf(it.children) : it));

/**
 * The whole text of a block that loses it. A deletion across a table's edge pulls the rest of the block into or out of a cell.
 * That rest is a separate text, so that `Moves` finds its copy.
 */
export function leavingTexts({ segments, start }: Box, { mapping }: Steps): Char[][] {
  const chars = charsOf(segments.flatMap(({ runs }) => runs));
  const pulled = new Set(chars.filter((_, offset) => !mapping.mapResult(start + offset, 1).deletedAfter));
  return groups(chars, (left, right) => pulled.has(left) === pulled.has(right));
}

/** Matches the blocks of a page or a cell. Returns the blocks that are gone, and the text that the others have lost. */
export function match(blocks: Box[], targets: Target[], steps: Steps): { removed: Box[]; deleted: Char[][] } {
  const leaves = leavesOf(targets);
  const byStart = new Map(leaves.map((leaf) => [leaf.start, leaf]));
  const follow = follower(leaves, steps);
  const [emptied, deleted]: [Box[], Char[][]] = [[], []];
  for (const box of blocks.filter(({ segments }) => segments.length > 0)) {
    const [old, target] = [steps.before.get(box.start), byStart.get(mappedStart(box, steps))];
    if (
      old?.isTextblock &&
      old.childCount > 0 &&
      target?.node === old &&
      target.kept.size === 0 &&
      !target.isUnchanged
    ) {
      target.boxes.push(box);
      target.isUnchanged = true;
      continue;
    }
    const lost = old?.isTextblock ? follow(box, old) : null;
    if (lost) deleted.push(lost);
    else emptied.push(box);
  }
  const removed: Box[] = [];
  for (const box of emptied) {
    const target = byStart.get(mappedStart(box, steps));
    const isFree = target?.boxes.length === 0 && target.kept.size === 0;
    // A block leaves with its whole text, so that a teammate's new words in it follow the move.
    const hasLeft = steps.isMove && box.kind === "text" && hasText(box) && target?.node.childCount === 0;
    if (isFree && hasLeft) target.vacatedBy ??= box;
    if (isFree && !hasLeft && kindOf(target.node) === box.kind) {
      target.boxes.push(box);
      target.isUnchanged = target.node === steps.before.get(box.start);
      deleted.push(...leavingTexts(box, steps));
    } else removed.push(box);
  }
  return { removed, deleted };
}

/** The function takes text blocks in order. It returns a block's deleted characters, or null if none is kept. */
function follower(leaves: Target[], { mapping }: Steps): (box: Box, old: Node) => Char[] | null {
  let index = 0;
  let contents: NewChar[] | null = null;
  const endOf = (leaf: Target | undefined): number => (leaf ? leaf.start + leaf.node.content.size : Infinity);
  return (box, old) => {
    const [lost, shown]: [Char[], NewChar[]] = [[], charsIn(old)];
    const chars = box.segments.flatMap((segment) => charsOf(segment.runs).map((char) => ({ char, segment, box })));
    for (const [offset, stored] of chars.entries()) {
      const { pos, deletedAfter } = mapping.mapResult(box.start + offset, 1);
      for (; !deletedAfter && endOf(leaves[index]) <= pos; index++) contents = null;
      const target = leaves[index];
      contents ??= target?.node.isTextblock ? charsIn(target.node) : [];
      const now = target && !deletedAfter && !target.isUnchanged && contents[pos - target.start];
      if (now && now.text === stored.char.text && isSame(now.node, shown[offset]?.node)) {
        if (lost.length === offset) target.boxes.push(box);
        target.kept.set(pos - target.start, stored);
      } else lost.push(stored.char);
    }
    return lost.length < chars.length ? lost : null;
  };
}
