/** Recognises a move: text that is inserted after the same text was deleted. The new characters keep their origins. */
import { type Change, type Edit, isSame, textOf } from "./edit.js";
import { append, type Char } from "./stored.js";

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
    const deleted = new Map<string, Char[][]>();
    // Browsers change the spaces at the ends of pasted text.
    for (const chars of textsOf(edit.changes, "delete").map(trimmed)) append(deleted, textOf(chars), chars);
    for (const chars of textsOf(edit.changes, "insert").map(trimmed)) {
      const text = textOf(chars);
      const source = text ? (deleted.get(text)?.shift() ?? this.#cut.get(text)?.shift()) : undefined;
      if (!source?.every(({ node }, at) => isSame(node?.attrs?.src, chars[at]?.node?.attrs?.src))) continue;
      for (const [at, char] of chars.entries()) char.origin = (source[at] as Char).origin;
      edit.markCopies(chars);
    }
    if (isCut) this.#cut = deleted;
    // An undo must take the copy away before it restores the original.
    edit.changes.sort((left, right) => Number(right.kind === "delete") - Number(left.kind === "delete"));
  }
}

function trimmed(chars: Char[]): Char[] {
  const text = textOf(chars);
  return chars.slice(text.length - text.trimStart().length, text.trimEnd().length);
}
