/** Plays one generated history of two members, and checks every edit and every merge. */
import { deepStrictEqual, ok } from "node:assert/strict";
import type { Transaction } from "@tiptap/pm/state";
import { fixTables } from "@tiptap/pm/tables";
import { create, real53 } from "lib0/prng";
import { jsonOf, Layout, patch } from "remuda/tiptap/internal";
import { vi } from "vitest";
import { SCHEMA } from "../../wiki/content/schema.js";
import { pageOf } from "../../wiki/layout.js";
import { LANE, Member, sync } from "./member.js";
import { storedPage } from "./pages.js";
import { type Dice, STEPS, type StepName, startNear, wordsIn } from "./steps.js";
import { type View, viewOf } from "./view.js";

const ROUNDS = 4;
const task = '<li data-type="taskItem"><p>##</p></li>';
let count = 0;
const HTML = `<p>###</p><p>#<br>#</p><ul><li><p>##</p></li><li><p>#</p></li><li><p>#</p></li></ul>
  <ul data-type="taskList">${task}${task}</ul>
  <table><tr><th>#</th><th>#</th></tr><tr><td>#</td><td>#</td></tr><tr><td>#</td><td></td></tr></table><p>##</p>`.replace(
  /#/g,
  () => `w${count++};`,
);
const PAGES = (["imported", "pasted"] as const).map((source) => storedPage(HTML, source, "w90;w91;"));

const FREQUENT: StepName[] = ["type", "type", "type", "typeOn", "typeOn", "newBlock", "undo"];
const GENERAL = (Object.keys(STEPS) as StepName[]).filter((name) => !/^move./.test(name));
/** The steps to choose from. Among all steps, a move rarely meets an edit of the same block. */
const MIXES = {
  all: [...GENERAL, ...FREQUENT, ...FREQUENT, ...FREQUENT],
  moves: ["moveTask", "moveTask", "move", "tick", "tick", "tasks", "delete", "type", "type", "undo"],
  cuts: ["moveWords", "moveRange", "delete", "type", "type", "typeOn", "newBlock", "split", "undo"],
} satisfies Record<string, StepName[]>;
export type Mix = keyof typeof MIXES;
const MOVES = /^(move|merge)/;
/** These steps remove no block, row or column, so they never justify a note. */
const HARMLESS =
  /^(type|typeOn|newBlock|bold|heading|quote|bullets|numbers|tasks|indent|outdent|tick|row\w+|column\w+|headerRow|rename|undo|redo)$/;

/** What one member did since the last merge. */
interface Side {
  member: Member;
  steps: StepName[];
  /** The page before the first step, and after each. */
  views: View[];
}

/** Needs a fake `Date`. Resolves to whether a merge needed a note. */
export async function playHistory(seed: number, mix: Mix = "all"): Promise<boolean> {
  const history = new History(seed, MIXES[mix]);
  try {
    for (let round = 0; round < ROUNDS; round++) await history.round();
    history.undoAlone();
    return history.hadNote;
  } catch (cause) {
    throw new Error(`History ${seed}: ${cause}\n${history.log.join("\n")}`, { cause });
  } finally {
    for (const { editor } of history.members) editor.destroy();
  }
}

const titleWords = ({ catalog }: Member): string[] => wordsIn(catalog.titleOf(LANE)?.text ?? "");

function wordBeforeCaret({ editor }: Member): string | undefined {
  const { $head, empty } = editor.state.selection;
  return (empty && $head.nodeBefore?.text?.match(/w\d+;$/)?.[0]) || undefined;
}

class History implements Dice {
  readonly members: [Member, Member];
  readonly log: string[] = [];
  hadNote = false;
  readonly #random: () => number;
  #words = 100;
  /** The words that each member has typed, pasted or deleted. Only these may go when that member undoes or redoes. */
  readonly #handled = new Set<string>();
  /** Whether a member has moved text. An undo can then move it again. */
  #hasMoves = false;

  constructor(
    seed: number,
    private readonly names: StepName[],
  ) {
    const generator = create(seed);
    this.#random = () => real53(generator);
    const [page, client] = [this.pick(PAGES), this.pick([10, 30])];
    this.members = [new Member("ada", client, page), new Member("ben", 20, page)];
    const share = this.#random();
    for (const member of this.members) startNear(member, share);
  }

  pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random() * items.length)] as T;
  }

  word(): string {
    return `w${this.#words++};`;
  }

  /** A round of one step is online editing. In a longer one, a member is offline. */
  async round(): Promise<void> {
    const sides = this.members.map((member): Side => ({ member, steps: [], views: [viewOf(member.page)] })) as [
      Side,
      Side,
    ];
    const title = titleWords(this.members[0]);
    for (let left = this.pick([1, 2, 2, 4, 6]), turn = this.pick([0, 1]); left > 0; left--)
      await this.#step(sides[turn++ % 2] as Side);
    const [carets, titles] = [this.members.map(wordBeforeCaret), this.members.map(titleWords)];
    await sync(...this.members);
    const merged = this.#checkEqual();
    for (const [at, member] of this.members.entries())
      if (merged.has(carets[at] ?? ""))
        deepStrictEqual(wordBeforeCaret(member), carets[at], `${member.name}'s caret jumped`);
    const kept = [...new Set(titles.flat())].filter(
      (word) => !title.includes(word) || titles.every((it) => it.includes(word)),
    );
    const rivals = this.members[0].catalog.titleOf(LANE)?.rivals.map(({ text }) => wordsIn(text)) ?? [];
    const areRivals = titles.every((own) => rivals.some((rival) => rival.join() === own.join()));
    if (areRivals) deepStrictEqual(titleWords(this.members[0]), rivals[0]);
    else deepStrictEqual(titleWords(this.members[0]).sort(), kept.sort());
    for (const [own, other] of [sides, [sides[1], sides[0]]] as [Side, Side][]) {
      this.#checkWords(own, other, merged);
      this.#checkPlaces(own, other, merged);
      checkMovedTicks(own, other, merged);
    }
    checkTicks(sides, merged);
    await this.#putBack();
  }

  /** With no teammate in between, undo and redo give exactly the earlier pages. */
  undoAlone(): void {
    const member = this.pick(this.members);
    const stored = (): string => JSON.stringify(jsonOf(new Layout(pageOf(member.doc)).root, SCHEMA));
    const pages = [stored()];
    vi.setSystemTime(Date.now() + 1_000);
    for (let count = 0; count < 3; count++) {
      const name = this.pick(this.names.filter((name) => name !== "undo" && name !== "redo"));
      STEPS[name](member, this);
      this.log.push(`${member.name}: ${name}`, `  ${member.page}`);
    }
    if (pages[0] === stored()) return;
    pages.push(stored());
    for (const [at, name] of (["undo", "redo", "undo"] as const).entries()) {
      STEPS[name](member);
      this.log.push(`${member.name}: ${name}`, `  ${member.page}`);
      ok(stored() === pages[at % 2], `The ${name} gave another page`);
    }
  }

  async #step({ member, steps, views }: Side): Promise<void> {
    const [name, before] = [this.pick(this.names), views.at(-1) as View];
    const isUndo = name === "undo" || name === "redo";
    vi.setSystemTime(Date.now() + this.pick([100, 1_000, 1_000]));
    const note = ({ transaction }: { transaction: Transaction }): void => {
      if (isUndo) return;
      for (const [at, map] of MOVES.test(name) ? transaction.mapping.maps.entries() : []) {
        map.forEach((from, to) => {
          for (const word of wordsIn(transaction.docs[at]?.textBetween(from, to) ?? ""))
            this.#handled.add(member.name + word);
        });
      }
      ok(!transaction.getMeta("redraw") || !transaction.docChanged, "The binding changed the member's edit");
    };
    member.editor.on("transaction", note);
    this.log.push(`${member.name}: ${name}`);
    STEPS[name](member, this);
    member.editor.off("transaction", note);
    await Promise.resolve();
    this.log.push(`  ${member.page}`);
    checkStored(member);
    const after = viewOf(member.page);
    for (const word of new Set([...before.keys(), ...after.keys()])) {
      if (before.has(word) === after.has(word)) continue;
      if (!isUndo) this.#handled.add(member.name + word);
      else ok(after.has(word) || this.#handled.has(member.name + word), `The ${name} took a teammate's ${word}`);
    }
    this.#hasMoves ||= MOVES.test(name);
    steps.push(name);
    views.push(after);
  }

  #checkEqual(): View {
    const [ada, ben] = this.members;
    this.log.push(`merged, with notes "${ada.note}" and "${ben.note}"`, `  ${ada.page}`);
    for (const member of this.members) checkStored(member);
    deepStrictEqual(jsonOf(new Layout(pageOf(ada.doc)).root, SCHEMA), jsonOf(new Layout(pageOf(ben.doc)).root, SCHEMA));
    deepStrictEqual(titleWords(ada), titleWords(ben));
    return viewOf(ada.page);
  }

  #checkWords(own: Side, other: Side, merged: View): void {
    const [mine, theirs] = [own.views.at(-1), other.views.at(-1)] as [View, View];
    const noted = wordsIn(own.member.note + other.member.note);
    for (const word of mine.keys()) {
      const isDeleted = other.views.some((view) => view.has(word)) && !theirs.has(word);
      ok(merged.has(word) || noted.includes(word) || isDeleted, `${word} is lost`);
    }
    for (const word of merged.keys()) {
      const isDeleted = own.views[0]?.has(word) && !mine.has(word);
      // A deletion reaches the copy of one concurrent move or undo, but not that of a second move.
      // An undo or a redo records no deletion.
      const mayReturn =
        (other.steps.includes("undo") && own.steps.some((name) => /^(undo|redo|move)/.test(name))) ||
        (this.#hasMoves && [...own.steps, ...other.steps].some((name) => /^(undo|redo)/.test(name))) ||
        [own, other].every(({ steps }) => steps.some((name) => MOVES.test(name)));
      ok(!isDeleted || mayReturn, `${word} was deleted, but is back`);
    }
    for (const word of wordsIn(own.member.note)) {
      ok(mine.has(word) && !merged.has(word), `The note about ${word} is false`);
      ok(!other.steps.every((name) => HARMLESS.test(name)), `The note about ${word} is needless`);
    }
  }

  /** A new word is in a block, a row and a column with the same old words, unless the teammate has regrouped those. */
  #checkPlaces(own: Side, other: Side, merged: View): void {
    const [base, mine] = [own.views[0], own.views.at(-1)] as [View, View];
    const regroups = /^(split|join|delete$|table|rule|picture|lineBreak|code|undo|redo|merge)/;
    // A join does not hold if the teammate has added a block between the two, or removed the first.
    const mayRegroup =
      other.steps.some((name) => regroups.test(name)) ||
      (own.steps.some((name) => /^(join|delete$|undo|redo)/.test(name)) &&
        other.steps.some((name) => /Block$/.test(name)));
    const mayMove = ({ steps }: Side): boolean =>
      this.#hasMoves && steps.some((name) => /^(move|merge|undo|redo)/.test(name));
    if (mayMove(other)) return;
    for (const [word, place] of mine) {
      const now = merged.get(word);
      if (base.has(word) || !now || other.views.some((view) => view.has(word))) continue;
      const companions: string[] = [];
      for (const [old, oldPlace] of mine) {
        const oldNow = merged.get(old);
        if (!base.has(old) || !oldNow) continue;
        if (place.block === oldPlace.block) companions.push(old);
        else if (wasPulledUp(old, other)) continue;
        const kinds = mayRegroup ? (["row", "column"] as const) : (["row", "column", "block"] as const);
        for (const kind of this.#hasMoves && place.row ? [] : kinds)
          ok(
            (place[kind] === oldPlace[kind]) === (now[kind] === oldNow[kind]),
            `${word} changed its ${kind}, by ${old}`,
          );
        ok(place.index < oldPlace.index === now.index < oldNow.index, `${word} and ${old} changed places`);
      }
      const isInside =
        companions.length > 0 &&
        other.steps.length === 1 &&
        own.steps.length === 1 &&
        /^(split|join)/.test(other.steps.join());
      if (isInside)
        ok(
          companions.some((old) => merged.get(old)?.block === now.block) || this.#hasBreak(now.block),
          `${word} left its block`,
        );
    }
  }

  /** A split beside a line break or a picture can leave a word with only that. */
  #hasBreak(block: number): boolean {
    return this.members[0].page.nodeAt(block)?.children.some(({ isText }) => !isText) ?? false;
  }

  async #putBack(): Promise<void> {
    const noted = this.members.filter(({ note }) => note);
    if (noted.length === 0) return;
    this.hadNote = true;
    const words = noted.flatMap(({ note }) => wordsIn(note));
    for (const member of noted) member.restoreAll();
    await sync(...this.members);
    const view = this.#checkEqual();
    ok(words.every((word) => view.has(word)) && noted.every(({ note }) => !note), "The text was not put back");
  }
}

/** The editor shows a valid page, and a reload would show the same. */
function checkStored({ editor, doc, name }: Member): void {
  const [{ tr }, stored] = [editor.state, editor.schema.nodeFromJSON(jsonOf(new Layout(pageOf(doc)).root, SCHEMA))];
  stored.check();
  patch(tr, stored);
  ok(!tr.docChanged, `${name}'s page is stored as\n  ${tr.docChanged && stored}`);
  ok(!fixTables(editor.state), "A table is not rectangular");
}

/** While no task is cut up or converted, exactly the tasks that a member has ticked are ticked. */
function checkTicks(sides: Side[], merged: View): void {
  const keepsTasks = /^(type|typeOn|newBlock|bold|tick|indent|rename|.*(row|column).*)$/i;
  if (!sides.every(({ steps }) => steps.every((name) => keepsTasks.test(name)))) return;
  for (const [word, { isTicked }] of merged) {
    const places = sides.map(({ views }) => views.at(-1)?.get(word));
    if (places.every(Boolean))
      ok(Boolean(isTicked) === places.some((it) => it?.isTicked), `The tick of ${word} is wrong`);
  }
}

/** A new tick stays on a task that the teammate has moved to another place among tasks. */
function checkMovedTicks(own: Side, other: Side, merged: View): void {
  if (!own.steps.every((name) => /^(tick|type)/.test(name)) || !other.steps.every((name) => /^(move|type)/.test(name)))
    return;
  for (const [word, { isTicked }] of own.views.at(-1) as View) {
    if (!other.views.every((view) => view.get(word)?.isTicked === false && view.get(word)?.isFirst)) continue;
    ok(merged.get(word)?.isTicked === isTicked, `The tick of the moved ${word} is wrong`);
  }
}

/** Whether a member has joined a word to an earlier block, or by a deletion to an earlier row. */
function wasPulledUp(word: string, { views, steps }: Side): boolean {
  const [base, now] = [views[0], views.at(-1)] as [View, View];
  const [from, to] = [base.get(word), now.get(word)];
  if (!from || !to) return false;
  const mayChangeRow = steps.includes("delete") && to.row !== undefined;
  if (mayChangeRow && from.row === undefined) return true;
  return [...base].some(
    ([other, { block, row }]) =>
      block < from.block &&
      (now.get(other)?.block === to.block || (mayChangeRow && row !== from.row && now.get(other)?.row === to.row)),
  );
}
