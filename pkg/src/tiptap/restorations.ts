/**
 * An undo or a restored version takes back only the member's own deletion.
 * If a teammate has deleted the same characters meanwhile, their copies are deleted too.
 */

import * as Y from "yjs";
import { causalityOf } from "./causality.js";
import { deletionsOf } from "./deletions.js";
import { type Change, type Edit, follows, groups, textOf, textsOf, trimmed } from "./edit.js";
import type { Page } from "./page.js";
import { append, type Char, charsOf, keyOf } from "./stored.js";

/** A range of restored characters, and the deleted ones that it stands for. */
type Entry = [client: number, clock: number, length: number, sourceClient: number, sourceClock: number];

export function recordRestoration(page: Page, copies: Char[], sources: Char[]): void {
  const chars = copies.map(({ id }, at) => ({ id, source: (sources[at] as Char).id }));
  const runs = groups(chars, (left, right) => follows(left.id, right.id) && follows(left.source, right.source));
  const entries = runs.map(({ 0: { id, source }, length }): Entry => {
    return [id.client, id.clock, length, source.client, source.clock];
  });
  if (entries.length > 0) page.restored.push(entries);
}

/** Gives the text that a restored version has inserted its origins, if the member's `earlier` changes deleted it. */
export function markRestored(edit: Edit, earlier: Change[]): void {
  const live = new Set(charsOf(edit.stored.segments.flatMap(({ runs }) => runs)).map(({ origin }) => keyOf(origin)));
  const texts = textsOf(earlier, "delete").map(trimmed);
  const deleted = texts.filter((chars) => chars.length > 0).reverse();
  const isAbsent = ({ origin }: Char): boolean => !live.has(keyOf(origin));
  for (const chars of textsOf(edit.changes, "insert").map(trimmed)) {
    const text = textOf(chars);
    const sources = deleted.find((it) => it.length === text.length && textOf(it) === text && it.every(isAbsent));
    if (!sources) continue;
    for (const [at, char] of chars.entries()) char.origin = (sources[at] as Char).origin;
    for (const { origin } of chars) live.add(keyOf(origin));
    edit.markCopies(chars);
    recordRestoration(edit.page, chars, sources);
  }
}

function entriesOf(page: Page): Entry[] {
  const isValid = (it: Entry): boolean =>
    Array.isArray(it) && it[1] >= 0 && it[1] + it[2] <= Y.getState(page.doc.store, it[0]);
  return (page.restored.toArray() as Entry[]).filter(isValid);
}

export function restoredSource(page: Page, { client, clock }: Y.ID): Y.ID | undefined {
  const entry = entriesOf(page).find((it) => it[0] === client && it[1] <= clock && clock < it[1] + it[2]);
  return entry && Y.createID(entry[3], entry[4] + clock - entry[1]);
}

export function restoredCopies(page: Page, source: Y.ID): Y.ID[] {
  return entriesOf(page).flatMap(([client, clock, length, sourceClient, sourceClock]) => {
    const at = source.clock - sourceClock;
    return sourceClient === source.client && at >= 0 && at < length ? Y.createID(client, clock + at) : [];
  });
}

/** The source of each restored character, by its key. */
export function restoredSources(page: Page): Map<string, Y.ID> {
  const sources = new Map<string, Y.ID>();
  for (const [client, clock, length, sourceClient, sourceClock] of entriesOf(page)) {
    for (let at = 0; at < length; at++)
      sources.set(keyOf(Y.createID(client, clock + at)), Y.createID(sourceClient, sourceClock + at));
  }
  return sources;
}

interface CopiedChar {
  id: Y.ID;
  origin: string;
  /** Undefined for a character that an earlier release restored. */
  source: Y.ID | undefined;
  isMove: boolean;
}

/** A copy comes after its source. */
function* copiedChars(page: Page): Generator<CopiedChar> {
  const restored = restoredSources(page);
  for (const copy of page.copies) {
    if (!Array.isArray(copy)) continue;
    const [client, clock, length, originClient, originClock, sourceClient, sourceClock = 0] = copy;
    if (!(clock >= 0 && clock + length <= Y.getState(page.doc.store, client))) continue;
    const isMove = sourceClient !== undefined;
    for (let at = 0; at < length; at++) {
      const id = Y.createID(client, clock + at);
      const source = isMove ? Y.createID(sourceClient, sourceClock + at) : restored.get(keyOf(id));
      yield { id, origin: keyOf(Y.createID(originClient, originClock + at)), source, isMove };
    }
  }
}

interface Erasure {
  /** The key of the erased character. */
  char: string;
  /** The Yjs id of the record. */
  record: Y.ID;
}

/** Each restored copy, and later copy of it, whose erasure nobody has taken back. It comes with the erased character's key. */
export function overruledCopies(page: Page): [erased: string, copy: Y.ID][] {
  if (page.restored.length === 0) return [];
  const deletions = deletionsOf(page);
  const copies = [...copiedChars(page)];
  const restorations = new Map<string, CopiedChar[]>();
  for (const copy of copies) if (!copy.isMove) append(restorations, copy.origin, copy);
  const memberOf = ({ client }: Y.ID): unknown => page.typists.get(String(client)) ?? client;
  const takesBack = ({ id, source }: CopiedChar, { record }: Erasure): boolean =>
    !source || (memberOf(id) === memberOf(record) && causalityOf(page).hadSeen(id, record));

  const inherited = new Map<string, Erasure[]>();
  const restored = new Set<string>();
  return copies.flatMap(({ id, origin, source, isMove }): [string, Y.ID][] => {
    const others = restorations.get(origin);
    if (!source || !others) return [];
    const char = keyOf(source);
    const own = deletions.of(source).flatMap(({ id, isCut }) => (isCut ? [] : { char, record: id }));
    const standing = [...(inherited.get(char) ?? []), ...own].filter((it) => !others.some((by) => takesBack(by, it)));
    inherited.set(keyOf(id), standing);
    if (isMove && !restored.has(char)) return [];
    restored.add(keyOf(id));
    return standing.map((erasure) => [erasure.char, id]);
  });
}
