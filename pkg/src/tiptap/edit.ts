/** The changes that can be made to a stored page. Each is logged, so that it can be undone. */

import * as Y from "yjs";
import { causalityOf } from "./causality.js";
import type { Page } from "./page.js";
import {
  type Char,
  type Copy,
  END,
  type Fields,
  fieldsOf,
  idOf,
  keyOf,
  type Marks,
  ROOT,
  type Segment,
  START,
  type State,
  type Stored,
  shifted,
} from "./stored.js";

export type Change =
  | { kind: "insert" | "delete"; chars: Char[] }
  /** The member has put hidden text back, or has undone that. */
  | { kind: "show" | "hide"; chars: Char[] }
  /** `chars` have their earlier marks. */
  | { kind: "format"; chars: Char[]; name: string; after: object | null }
  | { kind: "field"; id: string; name: keyof Fields; before: unknown; after: unknown };

/** A character to insert. With an `origin`, it is a copy. With a `source` too, it is moved. */
export type NewChar = Pick<Char, "text" | "marks" | "node"> & { origin?: Y.ID; source?: Y.ID };
export type Side = "before" | "after";

export interface Point {
  text: Y.XmlText;
  index: number;
}

export const isSame = (left: unknown, right: unknown): boolean =>
  left === right || JSON.stringify(left ?? null) === JSON.stringify(right ?? null);

export const follows = (left: Y.ID, right: Y.ID): boolean =>
  left.client === right.client && left.clock + 1 === right.clock;
export const textOf = (chars: readonly NewChar[]): string => chars.map(({ text }) => text).join("");

export const textsOf = (changes: readonly Change[], kind: "insert" | "delete"): Char[][] =>
  changes.flatMap((change) => (change.kind === kind ? [change.chars] : []));

export function trimmed(chars: Char[]): Char[] {
  const text = textOf(chars);
  return chars.slice(text.length - text.trimStart().length, text.trimEnd().length);
}

/** Cuts a list wherever two neighbours do not belong together. */
export function groups<T>(items: readonly T[], belong: (left: T, right: T) => boolean): [T, ...T[]][] {
  const all: [T, ...T[]][] = [];
  for (const [at, item] of items.entries()) {
    if (at > 0 && belong(items[at - 1] as T, item)) all.at(-1)?.push(item);
    else all.push([item]);
  }
  return all;
}

export function takeWhile<T>(items: Iterable<T>, fits: (item: T) => boolean): T[] {
  const taken: T[] = [];
  for (const item of items) {
    if (!fits(item)) break;
    taken.push(item);
  }
  return taken;
}

/** Makes changes in one transaction, and returns them. `origin` is the page, or the one that `page` is a fork of. */
export function editPage(page: Page, stored: Stored, origin: Page, change: (edit: Edit) => void): Change[] {
  return page.doc.transact((transaction) => {
    const edit = new Edit(page, transaction, stored);
    change(edit);
    causalityOf(page).record(transaction, edit.changes);
    return edit.changes;
  }, origin);
}

/** Makes changes outside an editor. The page's editor finds them in the transaction's `meta`, and can undo them. */
export function editUndoably(page: Page, stored: Stored, change: (edit: Edit) => void): void {
  page.doc.transact(({ meta }) => meta.set(page.blocks, editPage(page, stored, page, change)), page);
}

/** Lasts for one transaction, and keeps `stored.nodes` current. */
export class Edit {
  readonly changes: Change[] = [];

  constructor(
    readonly page: Page,
    private readonly transaction: Y.Transaction,
    readonly stored: Stored,
  ) {}

  get(id: string): Fields {
    return this.stored.nodes.get(id) ?? {};
  }

  /** Each field is its own entry, so concurrent changes to different fields are all kept. */
  set(id: string, name: keyof Fields, after: unknown): void {
    const before = this.get(id)[name] ?? null;
    if (isSame(before, after)) return;
    this.page.nodes.set(`${id} ${name}`, after);
    this.stored.nodes.set(id, { ...this.get(id), [name]: after });
    this.changes.push({ kind: "field", id, name, before, after });
  }

  /** Returns the new node's id. */
  create(fields: Fields, id = keyOf(this.#nextId)): string {
    this.page.nodes.set(id, fields);
    this.stored.nodes.set(id, fields);
    return id;
  }

  /** An undo never deletes a new node, because a teammate may write in it. It gives the node this state. */
  undoAs(id: string, before: State): void {
    this.changes.push({ kind: "field", id, name: "state", before, after: null });
  }

  /** Adds an empty block beside a segment, or else at the start of the page. */
  addBlock(fields: Fields, side: Side, other: Segment | undefined): Segment {
    const delimiter = side === "after" ? other?.end : other?.start;
    let segment: Segment;
    if (other && delimiter) {
      const start = this.#type(this.beside(delimiter, side), START + END);
      segment = { id: keyOf(start), element: other.element, start, end: shifted(start, 1), runs: [] };
      this.create({}, keyOf(shifted(start, 1)));
    } else {
      const element = new Y.XmlElement("paragraph");
      const parent = (other?.element.parent ?? this.page.blocks) as Y.XmlFragment;
      parent.insertAfter((side === "after" ? other?.element : other?.element.prevSibling) ?? null, [element]);
      segment = { id: idOf(element), element, start: null, end: null, runs: [] };
    }
    const isPlain =
      !delimiter && !segment.element.parent?.parent && isSame(fields, { type: "paragraph", parent: ROOT });
    if (!isPlain) this.create(fields, segment.id);
    this.undoAs(segment.id, "withdrawn");
    return segment;
  }

  /** Starts a new block before one of the segment's characters. */
  split(segment: Segment, before: Char, fields: Fields): Segment {
    const { source = segment.id, parent = ROOT } = this.get(segment.id);
    const end = this.#type(this.beside(before.id, "before"), END + START);
    const start = shifted(end, 1);
    const rest = { ...segment, id: this.create({ ...fields, parent, source }, keyOf(start)), start };
    this.create({}, keyOf(end));
    segment.end = end;
    this.undoAs(rest.id, `joined ${source}`);
    return rest;
  }

  startOf({ start, element }: Segment): Point {
    return start ? this.beside(start, "after") : textAt(element, 0);
  }

  beside(id: Y.ID, side: Side): Point {
    const { parent, index } = this.#locate(id);
    const at = side === "after" ? index + 1 : index;
    return parent instanceof Y.XmlText ? { text: parent, index: at } : textAt(parent, at);
  }

  insert({ text, index }: Point, chars: readonly NewChar[]): Char[] {
    let at = index;
    const added = groups(chars, (left, right) => left.marks === right.marks).flatMap((run) => {
      const first = this.#type({ text, index: at }, textOf(run), run[0].marks);
      at += run.length;
      return this.#register(first, run);
    });
    this.changes.push({ kind: "insert", chars: added });
    return added;
  }

  /** Inserts a copy of each deleted character at its old place, unless an earlier release has deleted that place. */
  restore(chars: readonly Char[], blank: Marks): Char[] {
    const runs = groups(chars, (left, right) => this.#areAdjacent(left, right) && left.marks === right.marks);
    const added = runs.flatMap((run) => {
      const { id, marks } = run[0];
      const { parent } = Y.getItem(this.page.doc.store, id);
      if (!(parent instanceof Y.AbstractType) || parent._item?.deleted) return [];
      if (!(parent instanceof Y.XmlText)) {
        const text = new Y.XmlText();
        this.#insertItem(id, new Y.ContentType(text));
        return this.#register(this.#type({ text, index: 0 }, textOf(run)), run);
      }
      const first = this.#insertItem(id, new Y.ContentString(textOf(run)));
      parent.format(this.#locate(first).index, run.length, { ...blank, ...marks });
      return this.#register(first, run);
    });
    if (added.length > 0) this.changes.push({ kind: "insert", chars: added });
    return added;
  }

  delete(chars: Char[]): void {
    if (chars.length === 0) return;
    const { duplicates } = this.stored;
    const origins = new Set(duplicates.length > 0 ? chars.map(({ origin }) => keyOf(origin)) : []);
    const all = [...chars, ...duplicates.filter(({ origin }) => origins.has(keyOf(origin)))];
    for (const { parent, index, length } of this.#ranges(all)) parent.delete(index, length);
    this.changes.push({ kind: "delete", chars });
  }

  format(chars: Char[], name: string, after: object | null): void {
    for (const { parent, index, length } of this.#ranges(chars))
      if (parent instanceof Y.XmlText) parent.format(index, length, { [name]: after });
    this.changes.push({ kind: "format", chars, name, after });
  }

  /** Records the origins of new characters, and for moved ones the characters that were cut. */
  markCopies(chars: readonly (Char & { source?: Y.ID | undefined })[]): void {
    const runs = groups(
      chars,
      (a, b) => follows(a.id, b.id) && follows(a.origin, b.origin) && follows(a.source ?? a.id, b.source ?? b.id),
    );
    const copies = runs.map(({ 0: { id, origin, source }, length }): Copy => {
      const copy = [id.client, id.clock, length, origin.client, origin.clock] as const;
      return source ? [...copy, source.client, source.clock] : [...copy];
    });
    this.page.copies.push(copies);
  }

  get #nextId(): Y.ID {
    return Y.createID(this.page.doc.clientID, Y.getState(this.page.doc.store, this.page.doc.clientID));
  }

  #register(first: Y.ID, chars: readonly NewChar[]): Char[] {
    const added = chars.map(({ text, marks, node, origin }, at): Char => {
      const id = shifted(first, at);
      if (node?.type) this.create(fieldsOf(node.type, node.attrs), keyOf(id));
      return { id, origin: origin ?? id, length: 1, text, marks, node };
    });
    if (chars[0]?.origin) this.markCopies(added.map((char, at) => ({ ...char, source: chars[at]?.source })));
    return added;
  }

  /** Returns the id of the first character. */
  #type({ text, index }: Point, content: string, marks?: Marks): Y.ID {
    text.insert(index, content, marks && { ...marks });
    return Y.createRelativePositionFromTypeIndex(text, index).item as Y.ID;
  }

  /** An index cannot name a place among deleted characters, so this makes the item as Yjs's own undo does. */
  #insertItem(before: Y.ID, content: Y.ContentString | Y.ContentType): Y.ID {
    const right = Y.getItemCleanStart(this.transaction, before);
    const [{ left }, parent, id] = [right, right.parent as Y.XmlText, this.#nextId];
    new Y.Item(id, left, left?.lastId ?? null, right, right.id, parent, null, content).integrate(this.transaction, 0);
    parent._searchMarker?.splice(0);
    return id;
  }

  #locate(id: Y.ID): { parent: Y.XmlText | Y.XmlElement; index: number } {
    const position = new Y.RelativePosition(null, null, id);
    const { type, index } = Y.createAbsolutePositionFromRelativePosition(position, this.page.doc) as Y.AbsolutePosition;
    return { parent: type as Y.XmlText | Y.XmlElement, index };
  }

  #areAdjacent({ id: left }: Char, { id: right }: Char): boolean {
    return follows(left, right) && Y.getItem(this.page.doc.store, left) === Y.getItem(this.page.doc.store, right);
  }

  *#ranges(chars: Char[]): Generator<{ parent: Y.XmlText | Y.XmlElement; index: number; length: number }> {
    for (const { 0: first, length } of groups(chars, (left, right) => this.#areAdjacent(left, right)))
      if (!Y.getItem(this.page.doc.store, first.id).deleted) yield { ...this.#locate(first.id), length };
  }
}

function textAt(element: Y.XmlElement, index: number): Point {
  const [before, after] = [index > 0 && element.get(index - 1), element.get(index)];
  if (before instanceof Y.XmlText) return { text: before, index: before.length };
  const text = after instanceof Y.XmlText ? after : new Y.XmlText();
  if (text !== after) element.insert(index, [text]);
  return { text, index: 0 };
}
