/** Recognises a move: text that is inserted after the same text was deleted. The new characters keep their origins. */

import { type DeletionKind, recordDeletion } from "./deletions.js";
import { type Edit, isSame, textOf, textsOf, trimmed } from "./edit.js";
import { type Box, hasText, Layout, runsIn } from "./layout.js";
import { append, attributesIn, type Char, charsOf, type Fields, fieldsOf, keyOf, ROOT } from "./stored.js";

type Nodes = ReadonlyMap<string, Fields>;

interface Move {
  from: Char[];
  to: Char[];
  /** The nodes as the member saw them when the text left its place. */
  seen: Nodes;
}

/** Tells two inline nodes apart. The clipboard can change a picture's other attributes. */
const identityOf = ({ node }: Char): unknown =>
  node && [node.type, node.attrs?.src ?? attributesIn(fieldsOf("", node.attrs))];

export class Moves {
  /** The text that was cut last and is not pasted yet, block by block. */
  #cut = new Map<string, Char[][]>();
  /** The nodes as they were at that cut. */
  #nodesAtCut: Nodes = new Map();

  forget(): void {
    this.#cut.clear();
  }

  /** Call it at the end of each edit. Returns whether a task was moved, which can bring a teammate's tick along. */
  note(edit: Edit, isCut: boolean): boolean {
    const moved: Move[] = [];
    const deleted = new Map<string, Char[][]>();
    // Browsers change the spaces at the ends of pasted text.
    for (const chars of textsOf(edit.changes, "delete").map(trimmed)) append(deleted, textOf(chars), chars);
    for (const chars of textsOf(edit.changes, "insert").map(trimmed)) {
      // A restored version has given them their origins already.
      if (chars.some(({ id, origin }) => keyOf(id) !== keyOf(origin))) continue;
      const text = textOf(chars);
      const seen = deleted.get(text)?.length ? edit.stored.nodes : this.#nodesAtCut;
      const source = text ? (deleted.get(text)?.shift() ?? this.#cut.get(text)?.shift()) : undefined;
      if (!source?.every((char, at) => isSame(identityOf(char), identityOf(chars[at] as Char)))) continue;
      for (const [at, char] of chars.entries()) char.origin = (source[at] as Char).origin;
      edit.markCopies(chars.map((char, at) => ({ ...char, source: (source[at] as Char).id })));
      moved.push({ from: source, to: chars, seen });
    }
    if (isCut) [this.#cut, this.#nodesAtCut] = [deleted, new Map(edit.stored.nodes)];
    const sources = new Set(moved.flatMap(({ from }) => from));
    const byKind = new Map<DeletionKind, Char[]>();
    for (const char of textsOf(edit.changes, "delete").flat())
      append(byKind, isCut || sources.has(char) ? "cut" : "erased", char);
    for (const [kind, chars] of byKind) recordDeletion(edit.page, kind, chars);
    const hasTask = moved.length > 0 && keepTasks(edit, moved);
    // An undo must take the copy away before it restores the original.
    edit.changes.sort((left, right) => Number(right.kind === "delete") - Number(left.kind === "delete"));
    return hasTask;
  }
}

/** A task whose whole text becomes another task stays the same item, so a teammate's tick still applies to it. */
function keepTasks(edit: Edit, moved: Move[]): boolean {
  const { stored, textBlocks } = new Layout(edit.page);
  const leads = textBlocks.filter((block) => block.parent?.type === "taskItem" && block.parent.children[0] === block);
  const texts = leads.map((block) => ({ task: block.parent, chars: trimmed(charsOf(runsIn(block))) }));
  const byStart = new Map(texts.map((text) => [text.chars[0] && keyOf(text.chars[0].id), text]));
  const kept = new Set<string>();
  for (const { from, to, seen } of moved) {
    const { task, chars } = byStart.get(keyOf((to[0] as Char).id)) ?? {};
    if (!task || chars?.length !== to.length) continue;
    const { client, clock } = (from[0] as Char).id;
    const segment = stored.segments.find(({ runs }) =>
      runs.some(({ id, length }) => id.client === client && id.clock <= clock && clock < id.clock + length),
    );
    const old = edit.get(segment?.id ?? ROOT).parent ?? ROOT;
    const rest = textBlocks.find(({ parent }) => parent?.id === old);
    if (edit.page.kinds.of(edit.get(old).type) !== "item" || kept.has(old) || (rest && hasText(rest))) continue;
    if (Boolean(seen.get(old)?.["@checked"]) !== Boolean(task.fields["@checked"])) continue;
    // The cut can leave an empty task behind, with its subtasks.
    if (rest?.parent) adopt(edit, edit.create(edit.get(old)), rest.parent);
    edit.set(old, "parent", task.fields.parent);
    adopt(edit, old, task);
    kept.add(old);
  }
  return kept.size > 0;
}

function adopt(edit: Edit, parent: string, { children }: Box): void {
  for (const { id } of children) edit.set(id, "parent", parent);
}
