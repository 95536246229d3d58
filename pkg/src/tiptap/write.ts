/** Stores an edit of the editor's document. Characters that remain are never deleted or copied. */
import type { Node } from "@tiptap/pm/model";
import { type Edit, groups, isSame, type Side } from "./edit.js";
import { formatText } from "./formats.js";
import { kindOf } from "./kinds.js";
import { type Box, blocksIn, hasText, type Layout, runsIn } from "./layout.js";
import { boxOf, charsIn, leavesOf, leavingTexts, match, type Target, targetOf, targetsIn } from "./match.js";
import { releaseChangedNumbers } from "./numbers.js";
import type { Steps } from "./steps.js";
import { type Char, type Fields, ROOT, type Segment } from "./stored.js";
import { writeGrid } from "./write-grid.js";

export function writePage(edit: Edit, { root, textBlocks }: Layout, doc: Node, steps: Steps): void {
  const [writer, box] = [new FlowWriter(edit, steps), textBlocks.find(({ start }) => start === steps.within)];
  const node = box && doc.resolve(box.start).parent;
  // An empty block, or one that only its text keeps on the page, can change the blocks around it.
  if (box && node?.childCount && hasText(box) && !box.fields.state) writer.retype(box, node);
  else writer.write(ROOT, root, doc, 0);
}

/** The type, and the attributes that differ from `stored` or else from their defaults. */
function changedFields({ type, attrs }: Node, stored: Fields = {}): Fields {
  const fields: Fields = { type: type.name };
  for (const [name, value] of Object.entries(attrs))
    if (!isSame(value, stored[`@${name}`] ?? type.spec.attrs?.[name]?.default)) fields[`@${name}`] = value ?? null;
  return fields;
}

/** The stored wrappers that a list, an item or a quote could continue, best first. */
function candidates({ node, children }: Target): Box[] {
  const kind = kindOf(node);
  return (kind === "item" ? children.slice(0, 1) : children).flatMap((child) => {
    const above = (child.children.length > 0 ? candidates(child)[0] : boxOf(child))?.parent;
    return above && above.kind === kind ? above : [];
  });
}

/** Writes the page, or one cell. */
class FlowWriter {
  /** Where the next new block goes. */
  #next: [Side, Segment | undefined];
  /** The first and the last segment of each block that continues stored ones. */
  readonly #ends = new Map<Target, [Segment, Segment | undefined]>();
  readonly #usedWrappers = new Set<string>();
  /** Each stored segment that has been written, and the segment that has its end after any splits. */
  readonly #tails = new Map<Segment, Segment>();

  constructor(
    private readonly edit: Edit,
    private readonly steps: Steps,
    table?: Segment,
  ) {
    this.#next = ["after", table];
  }

  write(id: string, flow: Box | undefined, node: Node, start: number): void {
    const targets = targetsIn(node, start);
    if (flow) {
      const { removed, deleted } = match(blocksIn(flow), targets, this.steps);
      for (const chars of deleted) this.edit.delete(chars);
      for (const box of removed) this.#remove(box);
      const first = blocksIn(flow)[0]?.segments[0];
      if (first) this.#next = ["before", first];
    }
    const [only, second] = targets;
    const isBlank = only && !second && !boxOf(only) && only.node.childCount === 0;
    if (isBlank && isSame(changedFields(only.node), { type: "paragraph" })) return;
    // A new block can go between the halves of a split one, so the splits come first.
    for (const target of leavesOf(targets)) this.#delimit(target);
    for (const target of targets) this.#node(target, id);
  }

  /** Writes an edit that stays within one block. */
  retype(box: Box, node: Node): void {
    const target = targetOf(node, box.start);
    const { deleted } = match([box], [target], this.steps);
    const old = this.steps.before.get(box.start) as Node;
    const digits = releaseChangedNumbers(this.edit.page, box, old, target);
    // As one text, because the digits that are written again are no move.
    this.edit.delete([...deleted.flat(), ...digits]);
    this.#text(target, box.segments[0] as Segment);
  }

  #remove(box: Box): void {
    const state = runsIn(box).length > 0 ? "removed" : "withdrawn";
    for (const child of box.children) this.#remove(child);
    for (const chars of leavingTexts(box, this.steps)) this.edit.delete(chars);
    for (const { id } of box.segments) this.edit.set(id, "state", state);
  }

  #update(id: string, node: Node, more: Fields): void {
    for (const [name, value] of Object.entries({ ...changedFields(node, this.edit.get(id)), ...more }))
      this.edit.set(id, name as keyof Fields, value);
  }

  #node(target: Target, parent: string): void {
    const { node, children } = target;
    if (children.length > 0) {
      const known = candidates(target).find(({ id }) => !this.#usedWrappers.has(id));
      const id = known?.id ?? this.edit.create({ ...changedFields(node), parent });
      this.#usedWrappers.add(id);
      this.#update(id, node, { parent });
      for (const child of children) this.#node(child, id);
      return;
    }
    const [known, last] = this.#ends.get(target) ?? [];
    // Otherwise it could part a teammate's new block from the block above.
    if (target.vacatedBy) this.#next = ["after", target.vacatedBy.segments.at(-1)];
    const head = known ?? this.edit.addBlock({ ...changedFields(node), parent }, ...this.#next);
    const staysWithdrawn = target.isUnchanged && this.edit.get(head.id).state === "withdrawn";
    if (known) {
      // An unchanged paragraph may stand for a block that only a teammate's schema has.
      if (!target.isUnchanged) this.#update(head.id, node, {});
      this.edit.set(head.id, "parent", parent);
      if (!staysWithdrawn) this.edit.set(head.id, "state", null);
    }
    this.#next = ["after", last ?? head];
    if (target.isUnchanged) return;
    if (node.isTextblock) this.#text(target, head);
    else if (!node.isLeaf) this.#table(target, head);
  }

  /** Splits and joins the stored segments so that they form the target. */
  #delimit(target: Target): void {
    const [[leading], box] = [target.kept.values(), boxOf(target)];
    const known = box?.segments[0] ?? leading?.segment;
    if (!known) return;
    const tail = this.#tails.get(known);
    const head = tail && leading ? this.edit.split(tail, leading.char, changedFields(target.node)) : known;
    this.#tails.set(known, head);
    this.#ends.set(target, [head, target.isUnchanged ? box?.segments.at(-1) : this.#join(target, head)]);
  }

  /** Joins the block's other segments to its first one, and returns the last. */
  #join({ kept, boxes }: Target, head: Segment): Segment {
    let last = head;
    for (const { segment, box } of kept.values()) {
      if (this.#tails.has(segment)) continue;
      for (const next of boxes.includes(box) ? [box.segments[0] as Segment, segment] : [segment]) {
        if (this.#tails.has(next)) continue;
        this.edit.set(next.id, "state", `joined ${this.edit.get(last.id).source ?? last.id}`);
        this.#tails.set(next, next);
        last = next;
      }
    }
    return last;
  }

  #text({ node, kept }: Target, head: Segment): void {
    const { edit } = this;
    const chars = charsIn(node).map((now, offset) => ({ now, old: kept.get(offset)?.char }));
    const runs = groups(chars, (a, b) => a.old?.marks === b.old?.marks && (!a.old || a.now.marks === b.now.marks));
    let previous: Char | undefined;
    for (const run of runs) {
      const [{ now, old }] = run;
      if (!old)
        edit.insert(
          previous ? edit.beside(previous.id, "after") : edit.startOf(head),
          run.map(({ now }) => now),
        );
      for (const name of old ? Object.keys({ ...old.marks, ...now.marks }) : []) {
        if (!isSame(old?.marks[name], now.marks[name]))
          formatText(
            edit,
            run.flatMap(({ old }) => old ?? []),
            name,
            now.marks[name] ?? null,
          );
      }
      previous = run.at(-1)?.old;
    }
  }

  #table(target: Target, head: Segment): void {
    const table = boxOf(target);
    const old = new Map(table?.children.flatMap(({ children }) => children).map((cell) => [cell.id, cell]));
    const { rows, cells } = writeGrid(this.edit, head.id, table, target, this.steps);
    for (const [at, id] of rows.entries()) this.#update(id, target.node.child(at), {});
    for (const { id, node, start } of cells) {
      const cell = old.get(id);
      old.delete(id);
      if (this.edit.get(id).type) this.#update(id, node, {});
      else this.edit.create(changedFields(node), id);
      if (!cell || this.steps.before.get(cell.start) !== node)
        new FlowWriter(this.edit, this.steps, head).write(id, cell, node, start);
    }
    for (const cell of old.values()) this.#remove(cell);
  }
}
