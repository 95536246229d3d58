/** Gives moved text the marks and the block type that a teammate set on the original during the move. */

import type * as Y from "yjs";
import { causalityOf } from "../causality.js";
import { deletionsOf } from "../deletions.js";
import { isSame } from "../edit.js";
import { type Format, formatsOf } from "../formats.js";
import { type Box, layoutOf, runsIn } from "../layout.js";
import type { Page } from "../page.js";
import { append, type Char, charsOf, keyOf, overlap, ROOT, type Run, type Segment } from "../stored.js";
import { change } from "./stranded.js";

const BLOCK_FIELDS = ["type", "@level", "@language"] as const;

const isCopy = ({ id, origin, text }: Run): boolean => text !== "" && keyOf(id) !== keyOf(origin);

export function followFormats(page: Page): void {
  if (page.copies.length === 0) return;
  followMarks(page);
  followBlockTypes(page);
}

/** The parts of `runs` that a member deleted at the same time as the edit `id`. */
function takenDuring(page: Page, id: Y.ID, runs: Run[]): Run[] {
  const deletions = deletionsOf(page);
  return runs
    .flatMap((run) => deletions.partsOf(run))
    .filter((part) => part.deletions.some((deletion) => causalityOf(page).areConcurrent(deletion.id, id)))
    .map((part) => part.run);
}

/** The repair leaves no record, so that it cannot outrank a member's later choice. */
function followMarks(page: Page): void {
  const runs = layoutOf(page).stored.segments.flatMap((segment) => segment.runs);
  for (const [format, chars] of lackedFormats(page, runs.filter(isCopy))) {
    const taken = takenDuring(page, format.id, runs);
    const due = chars.filter((char) => taken.some((run) => overlap(run, char)));
    if (due.length > 0) change(page, (edit) => edit.format(due, format.name, format.value));
  }
}

/** The characters that differ from the newest record of one of their marks, by that record. */
function lackedFormats(page: Page, copies: Run[]): Map<Format, Char[]> {
  const lacked = new Map<Format, Char[]>();
  const decided = new Set<string>();
  for (const format of [...formatsOf(page)].reverse()) {
    const isCovered = (run: Run): boolean => overlap(run, format);
    for (const char of charsOf(copies.filter(isCovered)).filter(isCovered)) {
      const key = `${keyOf(char.id)} ${format.name}`;
      if (decided.has(key) || char.node) continue;
      decided.add(key);
      if (!isSame(char.marks[format.name], format.value)) append(lacked, format, char);
    }
  }
  return lacked;
}

function followBlockTypes(page: Page): void {
  const lastChange = (node: string, name: string): Y.ID | undefined => page.nodes._map.get(`${node} ${name}`)?.lastId;
  const vacated = layoutOf(page).stored.segments.filter(({ runs }) => runs.every(({ text }) => !text));
  for (const segment of vacated) {
    for (const name of BLOCK_FIELDS) {
      const missed = lastChange(segment.id, name);
      const copy = missed && copyOf(page, segment, missed);
      if (!copy) continue;
      const own = lastChange(copy.id, name);
      const value = layoutOf(page).stored.nodes.get(segment.id)?.[name] ?? null;
      const isOverruled = own && causalityOf(page).hadSeen(own, missed);
      if (!isOverruled && !isSame(copy.fields[name], value)) change(page, (edit) => edit.set(copy.id, name, value));
    }
  }
}

/** The block outside any list that has only text which left `segment` during the edit `id`. */
function copyOf(page: Page, segment: Segment, id: Y.ID): Box | undefined {
  const taken = takenDuring(page, id, segment.runs);
  if (taken.length === 0) return undefined;
  const isTaken = (run: Run): boolean => taken.some((source) => overlap(source, run));
  return layoutOf(page).textBlocks.find((box) => {
    const words = runsIn(box).filter(({ text }) => text.trim());
    return box.fields.parent === ROOT && words.length > 0 && words.every(isTaken);
  });
}
