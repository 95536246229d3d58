/** Describes how the editor's transactions have moved the content of a page. */
import type { Node } from "@tiptap/pm/model";
import type { Transaction } from "@tiptap/pm/state";
import { Mapping, ReplaceStep, type Step, StepMap } from "@tiptap/pm/transform";
import { diffArrays } from "./diff.js";
import { isWrapper, kindOf } from "./kinds.js";

/** A replacement with more changed blocks than this keeps none. */
const MAX_EDITS = 200;

/** Marks a transaction that restores a version. */
export const RESTORE = "restore";

export interface Steps {
  mapping: Mapping;
  /** The blocks before the edit, by the position of their content. */
  before: Map<number, Node>;
  after: Node | undefined;
  /** Whether the deleted text was cut or dragged away. */
  isMove: boolean;
  isRestore: boolean;
  /** The start of the one text block that the edit stays within, if there is one. */
  within: number | null;
}

export function stepsOf(transactions: Transaction[]): Steps {
  const before = new Map<number, Node>();
  transactions[0]?.before.descendants((node, at) => {
    before.set(at + 1, node);
    return !node.isTextblock;
  });
  const maps = transactions.flatMap(({ steps, docs, doc }) =>
    steps.map((step, at) => mapOf(step, docs[at] as Node, docs[at + 1] ?? doc)),
  );
  const isMove = transactions.some((tr) => ["cut", "drop"].includes(tr.getMeta("uiEvent")));
  return {
    mapping: new Mapping(maps.filter((map) => map !== StepMap.empty)),
    before,
    after: transactions.at(-1)?.doc,
    isMove,
    isRestore: transactions.some((tr) => tr.getMeta(RESTORE)),
    within: isMove ? null : typedBlock(transactions),
  };
}

function typedBlock(transactions: Transaction[]): number | null {
  const [step, another] = transactions.flatMap(({ steps }) => steps);
  if (another || !(step instanceof ReplaceStep) || step.slice.content.firstChild?.isBlock) return null;
  const $from = transactions[0]?.before.resolve(step.from);
  return $from?.parent.isTextblock && step.to <= $from.end() ? $from.start() : null;
}

/** The content of a block. */
interface Range {
  node: Node;
  from: number;
  to: number;
}

function blocksBetween(doc: Node, from: number, to: number): Range[] {
  const found: Range[] = [];
  doc.nodesBetween(from, to, (node, at) => {
    if (at < from || at + node.nodeSize > to || isWrapper(kindOf(node))) return !node.isTextblock;
    const border = node.isLeaf ? 0 : 1;
    found.push({ node, from: at + border, to: at + node.nodeSize - border });
    return false;
  });
  return found;
}

/** Some commands replace a whole list with a copy, for example to make it a task list. Its equal blocks count as kept. */
function mapOf(step: Step, before: Node, after: Node): StepMap {
  if (!(step instanceof ReplaceStep) || step.from === step.to || step.slice.size === 0) return step.getMap();
  const end = step.from + step.slice.size;
  const [old, now] = [blocksBetween(before, step.from, step.to), blocksBetween(after, step.from, end)];
  const comparator = ({ node: a }: Range, { node: b }: Range): boolean =>
    a.isTextblock && b.isTextblock ? a.content.eq(b.content) : a.eq(b);
  const ranges: number[] = [];
  let [oldAt, newAt] = [step.from, step.from];
  for (const { count, added, removed } of diffArrays(old, now, { comparator, maxEditLength: MAX_EDITS }) ?? []) {
    const [left, right] = [old.splice(0, added ? 0 : count), now.splice(0, removed ? 0 : count)];
    for (const [index, { from, to }] of removed ? [] : left.entries()) {
      const other = right[index] as Range;
      ranges.push(oldAt, from - oldAt, other.from - newAt);
      [oldAt, newAt] = [to, other.to];
    }
  }
  return new StepMap([...ranges, oldAt, step.to - oldAt, end - newAt]);
}
