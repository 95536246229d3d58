/** Recognises a move: text that is inserted after the same text was deleted. The new characters keep their origins. */
import { type Change, type Edit, isSame, textOf } from "./edit.js";
import { Layout } from "./layout.js";
import { append, type Char, keyOf } from "./stored.js";

const textsOf = (changes: Change[], kind: "insert" | "delete"): Char[][] =>
  changes.flatMap((change) => (change.kind === kind ? [change.chars] : []));

export class Moves {
  /** The text that was cut last and is not pasted yet, block by block. */
  #cut = new Map<string, Char[][]>();

  forget(): void {
    this.#cut.clear();
  }

  /** Call it at the end of each edit. */
  note(edit: Edit, isCut: boolean): void {
    const moved: [from: Char, to: Char][] = [];
    const deleted = new Map<string, Char[][]>();
    // Browsers change the spaces at the ends of pasted text.
    for (const chars of textsOf(edit.changes, "delete").map(trimmed)) append(deleted, textOf(chars), chars);
    for (const chars of textsOf(edit.changes, "insert").map(trimmed)) {
      const text = textOf(chars);
      const source = text ? (deleted.get(text)?.shift() ?? this.#cut.get(text)?.shift()) : undefined;
      if (!source?.every(({ node }, at) => isSame(node?.attrs?.src, chars[at]?.node?.attrs?.src))) continue;
      for (const [at, char] of chars.entries()) char.origin = (source[at] as Char).origin;
      edit.markCopies(chars);
      moved.push([source[0] as Char, chars[0] as Char]);
    }
    if (moved.length > 0) keepTasks(edit, moved);
    if (isCut) this.#cut = deleted;
    // An undo must take the copy away before it restores the original.
    edit.changes.sort((left, right) => Number(right.kind === "delete") - Number(left.kind === "delete"));
  }
}

function trimmed(chars: Char[]): Char[] {
  const text = textOf(chars);
  return chars.slice(text.length - text.trimStart().length, text.trimEnd().length);
}

/** A task that is moved within its list stays the same item, so a teammate's tick still applies to it. */
function keepTasks(edit: Edit, moved: [from: Char, to: Char][]): void {
  const { stored, textBlocks } = new Layout(edit.doc);
  const segmentOf = new Map(stored.segments.flatMap(({ id, runs }) => runs.map((run) => [keyOf(run.id), id] as const)));
  const parentOf = new Map(textBlocks.map(({ id, parent }) => [id, parent]));
  const inUse = new Set(textBlocks.map(({ parent }) => parent?.id));
  for (const [from, to] of moved) {
    const old = edit.get(segmentOf.get(keyOf(from.id)) ?? "").parent;
    const task = parentOf.get(segmentOf.get(keyOf(to.id)) ?? "");
    if (!old || inUse.has(old) || task?.type !== "taskItem" || edit.get(old).parent !== task.fields.parent) continue;
    if (Boolean(edit.get(old)["@checked"]) !== Boolean(task.fields["@checked"])) continue;
    for (const { id } of task.children) edit.set(id, "parent", old);
    inUse.add(old);
  }
}
