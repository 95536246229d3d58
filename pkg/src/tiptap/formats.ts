/** Records each mark that a member sets or clears. Yjs drops a mark whose text a concurrent move has deleted. */

import * as Y from "yjs";
import { type Edit, follows, groups } from "./edit.js";
import type { Page } from "./page.js";
import { type Char, type Range, type Run, shifted } from "./stored.js";

/** The range has the origins of the characters. */
type Entry = [...Range, name: string, value: object | null];

export interface Format extends Pick<Run, "origin" | "length"> {
  /** The Yjs id of its record. */
  id: Y.ID;
  name: string;
  value: object | null;
}

export function formatText(edit: Edit, chars: Char[], name: string, value: object | null): void {
  const runs = groups(chars, (left, right) => follows(left.origin, right.origin));
  const entries = runs.map((run): Entry => [run[0].origin.client, run[0].origin.clock, run.length, name, value]);
  edit.format(chars, name, value);
  edit.page.formats.push(entries);
}

/** Each record comes after those that its author had received. */
export function* formatsOf(page: Page): Generator<Format> {
  for (let item = page.formats._start; item; item = item.right) {
    for (const [at, entry] of item.content.getContent().entries()) {
      if (!Array.isArray(entry)) continue;
      const [client, clock, length, name, value] = entry as Entry;
      yield { id: shifted(item.id, at), origin: Y.createID(client, clock), length, name, value };
    }
  }
}
