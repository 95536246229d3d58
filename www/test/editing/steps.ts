/** The edits of a generated history. Every typed word is unique, and looks like `w12;`. */
import type { ChainedCommands } from "@tiptap/core";
import { CellSelection, cellAround } from "@tiptap/pm/tables";
import { LANE, type Member } from "./member.js";

export const WORD = /w\d+;/g;
export const wordsIn = (text: string): string[] => text.match(WORD) ?? [];

export interface Dice {
  pick<T>(items: readonly T[]): T;
  word(): string;
}

/** The positions between words, in all blocks or in those below a node of one type. */
function places({ page }: Member, below?: RegExp): number[] {
  const found: number[] = [];
  page.descendants((node, at) => {
    if (!node.isTextblock) return true;
    const $at = page.resolve(at);
    if (below && !below.test($at.parent.type.name)) return false;
    const text = node.textBetween(0, node.content.size, "", "\n");
    found.push(at + 1, ...Array.from(text.matchAll(/[;\n]/g), ({ index }) => at + index + 2));
    return false;
  });
  return found;
}

/** A history edits mostly near one place, so that the members' edits meet. */
function click(member: Member, dice: Dice, below?: RegExp): Member {
  const [all, { head }] = [places(member, below), member.editor.state.selection];
  const nearest = all.sort((a, b) => Math.abs(a - head) - Math.abs(b - head)).slice(0, dice.pick([3, 6, 6, 100]));
  return member.run((chain) => chain.setTextSelection(dice.pick(nearest.length > 0 ? nearest : places(member))));
}

function select(member: Member, dice: Dice): Member {
  const { from } = click(member, dice).editor.state.selection;
  const to = dice.pick(
    places(member)
      .filter((place) => place >= from)
      .slice(0, 5),
  );
  return member.run((chain) => chain.setTextSelection({ from, to }));
}

type Step = (member: Member, dice: Dice) => unknown;

const [CELL, ITEM, TASK] = [/^table/, /Item$/, /taskItem/];
const command =
  (run: (chain: ChainedCommands) => ChainedCommands, below?: RegExp): Step =>
  (member, dice) =>
    click(member, dice, below).run(run);
const atEnd = (member: Member, dice: Dice): Member => click(member, dice).run((chain) => chain.selectTextblockEnd());

export const STEPS = {
  type: (member, dice) => click(member, dice).type(dice.word()),
  typeOn: (member, dice) => (member.editor.state.selection.empty ? member : click(member, dice)).type(dice.word()),
  newBlock: (member, dice) => atEnd(member, dice).press("Enter").type(dice.word()),
  lineBreak: command((chain) => chain.setHardBreak()),
  picture: command((chain) => chain.setImage({ src: "a.png" })),
  rule: command((chain) => chain.setHorizontalRule()),
  bold: (member, dice) => select(member, dice).run((chain) => chain.toggleBold()),
  delete: (member, dice) => select(member, dice).run((chain) => chain.deleteSelection()),
  deleteBlock: command((chain) => chain.deleteNode("paragraph")),
  split: (member, dice) => click(member, dice).press("Enter"),
  joinBackward: (member, dice) =>
    click(member, dice)
      .run((chain) => chain.selectTextblockStart())
      .press("Backspace"),
  joinForward: (member, dice) => atEnd(member, dice).press("Delete"),
  heading: command((chain) => chain.toggleHeading({ level: 2 })),
  code: command((chain) => chain.toggleCodeBlock()),
  quote: command((chain) => chain.toggleBlockquote()),
  bullets: (member, dice) => select(member, dice).run((chain) => chain.toggleBulletList()),
  numbers: command((chain) => chain.toggleOrderedList()),
  tasks: command((chain) => chain.toggleTaskList()),
  indent: (member, dice) => click(member, dice, ITEM).press("Tab"),
  outdent: (member, dice) => click(member, dice, ITEM).press("Tab", true),
  tick: command((chain) => chain.updateAttributes("taskItem", { checked: true }), TASK),
  move(member, dice) {
    const slice = click(member, dice).cut();
    atEnd(member, dice).press("Enter").paste(slice);
  },
  moveWords(member, dice) {
    const { $from, to } = select(member, dice).editor.state.selection;
    const range = { from: $from.pos, to: Math.min(to, $from.end()) };
    const slice = member.page.slice(range.from, range.to);
    member.run((chain) => chain.setTextSelection(range)).cutSelection();
    click(member, dice).paste(slice);
  },
  moveRange(member, dice) {
    const slice = select(member, dice).editor.state.selection.content();
    member.cutSelection();
    member
      .run((chain) => chain.setTextSelection(member.page.content.size))
      .press("Enter")
      .paste(slice);
  },
  moveTask(member, dice) {
    const slice = click(member, dice, TASK).cut();
    if (dice.pick([true, false])) member.press("Backspace");
    click(member, dice, TASK)
      .run((chain) => chain.selectTextblockEnd())
      .press("Enter")
      .paste(slice);
  },
  table: command((chain) => chain.insertTable({ rows: 2, cols: 2 })),
  rowAbove: command((chain) => chain.addRowBefore(), CELL),
  rowBelow: command((chain) => chain.addRowAfter(), CELL),
  columnLeft: command((chain) => chain.addColumnBefore(), CELL),
  columnRight: command((chain) => chain.addColumnAfter(), CELL),
  deleteRow: command((chain) => chain.deleteRow(), CELL),
  deleteColumn: command((chain) => chain.deleteColumn(), CELL),
  headerRow: command((chain) => chain.toggleHeaderRow(), CELL),
  mergeCells(member, dice) {
    const [from, to] = [0, 1].map(() => cellAround(click(member, dice, CELL).editor.state.selection.$head));
    if (!from || !to || from.start(-1) !== to.start(-1)) return;
    member.editor.view.dispatch(member.editor.state.tr.setSelection(new CellSelection(from, to)));
    member.run((chain) => chain.mergeOrSplit());
  },
  rename({ catalog }, dice) {
    const words = wordsIn(catalog.titleOf(LANE)?.text ?? "");
    const [at, added] = [dice.pick([...words.keys(), words.length]), dice.pick([[], [dice.word()], [dice.word()]])];
    words.splice(at, 1 - added.length, ...added);
    catalog.rename(LANE, words.join(""), words.slice(0, at + added.length).join("").length);
  },
  undo: (member) => member.run((chain) => chain.undo()),
  redo: (member) => member.run((chain) => chain.redo()),
} satisfies Record<string, Step>;

export type StepName = keyof typeof STEPS;
export const startNear = (member: Member, share: number): unknown => {
  const all = places(member);
  return member.editor.commands.setTextSelection(all[Math.floor(all.length * share)] as number);
};
