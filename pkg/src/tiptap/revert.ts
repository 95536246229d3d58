/** Takes back a member's own changes, and leaves everything that others have done since. */
import type { Schema } from "@tiptap/pm/model";
import { returnCorrections } from "./corrections.js";
import { deletionsOf, recordDeletion } from "./deletions.js";
import { type Change, type Edit, groups, isSame } from "./edit.js";
import { erasedCopies } from "./erasures.js";
import { formatText } from "./formats.js";
import { Layout } from "./layout.js";
import { recordRestoration } from "./restorations.js";
import { type Char, charsOf, keyOf, type Run } from "./stored.js";
import { StrayNodes, setHidden } from "./strays.js";

export function revert(edit: Edit, changes: readonly Change[], schema: Schema): void {
  const noMarks = Object.fromEntries(Object.keys(schema.marks).map((name) => [name, null]));
  const all = charsOf(edit.stored.segments.flatMap(({ runs }) => runs));
  const live = new Map(all.map((char) => [keyOf(char.origin), char]));
  const present = ({ origin }: Char): Char | never[] => live.get(keyOf(origin)) ?? [];
  const moved = new Map(erasedCopies(edit.page));
  const deletions = deletionsOf(edit.page);
  const isOwnCut = (char: Char): boolean =>
    deletions.of(char.id).some(({ id, isCut }) => isCut && id.client === edit.page.doc.clientID);
  const atNewPlace = (char: Char): Char =>
    isOwnCut(char) ? char : { ...char, id: moved.get(keyOf(char.id)) ?? char.id };
  const restored = new Set<string>();
  const strays = new StrayNodes(edit.stored.nodes);
  for (const change of [...changes].reverse()) {
    if (change.kind === "field") {
      const { id, name, before, after } = change;
      // The changes `show` and `hide` stand for those of a `stray` node.
      if (edit.get(id).range) continue;
      // A teammate may have written in the block since, so it must not hide its text.
      const soft = (value: unknown): unknown => (name === "state" && value === "removed" ? "withdrawn" : value);
      if (isSame(soft(edit.get(id)[name]), soft(after))) edit.set(id, name, soft(before));
    } else if (change.kind === "format") {
      const { name, after } = change;
      for (const run of groups(change.chars, (left, right) => isSame(left.marks[name], right.marks[name]))) {
        const before = run[0].marks[name] ?? null;
        const chars = run.flatMap(present).filter(({ marks }) => isSame(marks[name], after));
        if (chars.length > 0) formatText(edit, chars, name, before);
        for (const char of chars) live.set(keyOf(char.origin), { ...char, marks: { ...char.marks, [name]: before } });
      }
    } else if (change.kind === "insert") {
      edit.delete(change.chars.flatMap(present));
      for (const { origin } of change.chars) live.delete(keyOf(origin));
    } else if (change.kind !== "delete") {
      const chars = change.chars.flatMap(present);
      const isHidden = change.kind === "show";
      setHidden(edit, chars, isHidden);
      if (chars.length > 0) edit.changes.push({ kind: isHidden ? "hide" : "show", chars });
      for (const { id } of chars) restored[isHidden ? "delete" : "add"](keyOf(id));
    } else {
      const absent = change.chars.filter(({ origin }) => !live.has(keyOf(origin)));
      const byOrigin = new Map(absent.map((char) => [keyOf(char.origin), char]));
      const copies = edit.restore(absent.map(atNewPlace), noMarks);
      const sources = copies.map(({ origin }) => byOrigin.get(keyOf(origin)) as Char);
      recordRestoration(edit.page, copies, sources);
      const putBack = copies.filter((_, at) => strays.isPutBack(sources[at] as Char));
      if (putBack.length > 0) setHidden(edit, putBack, false);
      for (const char of copies) {
        live.set(keyOf(char.origin), char);
        restored.add(keyOf(char.id));
      }
    }
  }
  returnCorrections(edit, changes, live);
  // Undoing a move is a move too.
  const deleted = edit.changes.flatMap((change) => (change.kind === "delete" ? change.chars : []));
  const returned = deleted.filter(({ origin }) => live.has(keyOf(origin)));
  recordDeletion(edit.page, "cut", returned);
  if (restored.size > 0) reveal(edit, ({ id }) => restored.has(keyOf(id)));
}

/** Shows the removed blocks, rows and columns that hide a wanted run. */
export function reveal(edit: Edit, isWanted: (run: Run) => boolean): void {
  for (const { id, runs } of new Layout(edit.page, true).stranded)
    if (runs.some(isWanted)) edit.set(id, "state", "withdrawn");
}
