/** Records who deleted each character, and when. Yjs stores neither. */
import * as Y from "yjs";
import { CUT, ERASED } from "../names.js";
import { follows, groups } from "./edit.js";
import { type Char, type Range, type Run, shifted, slice } from "./stored.js";

export interface Deletion {
  /** The Yjs id of its record. */
  id: Y.ID;
  isCut: boolean;
}

const NONE: readonly Deletion[] = [];

export function recordDeletion(doc: Y.Doc, kind: typeof CUT | typeof ERASED, chars: Char[]): void {
  const runs = groups(chars, (left, right) => follows(left.id, right.id));
  if (runs.length > 0)
    doc.getArray<Range>(kind).push(runs.map(({ 0: { id }, length }) => [id.client, id.clock, length]));
}

class Deletions {
  /** By client and clock. Characters with the same deletions share one list. */
  readonly #lists = new Map<number, (readonly Deletion[])[]>();
  readonly #read = new Set<Range>();

  constructor(private readonly doc: Y.Doc) {}

  of({ client, clock }: Y.ID): readonly Deletion[] {
    return this.#lists.get(client)?.[clock] ?? NONE;
  }

  /** Cuts a run into parts whose characters have the same deletions. */
  partsOf(run: Run): { run: Run; deletions: readonly Deletion[] }[] {
    const lists = this.#lists.get(run.id.client);
    if (run.text || !lists) return [{ run, deletions: NONE }];
    const parts = [];
    for (let from = 0, to = 1; to <= run.length; to++) {
      const deletions = lists[run.id.clock + from];
      if (to < run.length && lists[run.id.clock + to] === deletions) continue;
      parts.push({ run: slice(run, from, to), deletions: deletions ?? NONE });
      from = to;
    }
    return parts;
  }

  refresh(kind: string): void {
    for (let item = this.doc.getArray(kind)._start; item; item = item.right)
      for (const [at, range] of item.content.getContent().entries())
        if (!this.#read.has(range) && Array.isArray(range))
          this.#add(range as Range, { id: shifted(item.id, at), isCut: kind === CUT });
  }

  #add(range: Range, deletion: Deletion): void {
    const [client, clock, length] = range;
    if (!range.every(Number.isInteger) || clock < 0 || clock + length > Y.getState(this.doc.store, client)) return;
    const lists = this.#lists.get(client) ?? [];
    const extended = new Map<readonly Deletion[], Deletion[]>();
    for (let at = clock; at < clock + length; at++) {
      const before = lists[at] ?? NONE;
      const after = extended.get(before) ?? [...before, deletion];
      extended.set(before, after);
      lists[at] = after;
    }
    this.#lists.set(client, lists);
    this.#read.add(range);
  }
}

const known = new WeakMap<Y.Doc, Deletions>();

export function deletionsOf(doc: Y.Doc): Deletions {
  const deletions = known.get(doc) ?? new Deletions(doc);
  known.set(doc, deletions);
  for (const kind of [CUT, ERASED]) deletions.refresh(kind);
  return deletions;
}
