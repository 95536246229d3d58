/** Records who deleted each character, and when. Yjs stores neither. */

import * as Y from "yjs";
import { follows, groups } from "./edit.js";
import type { Page } from "./page.js";
import { type Char, type Range, type Run, shifted, slice } from "./stored.js";

/** Text is `cut` if it may be pasted elsewhere. */
export type DeletionKind = "cut" | "erased";

export interface Deletion {
  /** The Yjs id of its record. */
  id: Y.ID;
  isCut: boolean;
}

const NONE: readonly Deletion[] = [];

export function recordDeletion(page: Page, kind: DeletionKind, chars: Char[]): void {
  const runs = groups(chars, (left, right) => follows(left.id, right.id));
  if (runs.length > 0) page[kind].push(runs.map(({ 0: { id }, length }) => [id.client, id.clock, length]));
}

class Deletions {
  /** By client and clock. Characters with the same deletions share one list. */
  readonly #lists = new Map<number, (readonly Deletion[])[]>();
  readonly #read = new Set<Range>();

  constructor(private readonly page: Page) {}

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

  refresh(kind: DeletionKind): void {
    for (let item = this.page[kind]._start; item; item = item.right)
      for (const [at, range] of item.content.getContent().entries())
        if (!this.#read.has(range) && Array.isArray(range))
          this.#add(range as Range, { id: shifted(item.id, at), isCut: kind === "cut" });
  }

  #add(range: Range, deletion: Deletion): void {
    const [client, clock, length] = range;
    if (!range.every(Number.isInteger) || clock < 0 || clock + length > Y.getState(this.page.doc.store, client)) return;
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

const known = new WeakMap<Page, Deletions>();

export function deletionsOf(page: Page): Deletions {
  const deletions = known.get(page) ?? new Deletions(page);
  known.set(page, deletions);
  for (const kind of ["cut", "erased"] as const) deletions.refresh(kind);
  return deletions;
}
