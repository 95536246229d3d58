/** Reads the stored form of a page. README.md describes that form. */

import type { JSONContent } from "@tiptap/core";
import * as Y from "yjs";
import type { Page } from "./page.js";

/** These characters have a meaning only if a node has their id. Otherwise they are the user's text. */
export const START = "\u2029";
export const END = "\u2063";
export const OBJECT = "\ufffc";
const SPECIAL = /([\u2029\u2063\ufffc])/;
export const ROOT = "";
export const MAX_SPAN = 1_000;

/** A `withdrawn` node shows only while it has text. A `removed` one does not show. */
export type State = "withdrawn" | "removed" | `joined ${string}` | null;

/** Characters with consecutive Yjs ids. */
export type Range = [client: number, clock: number, length: number];

export interface Fields {
  type?: string;
  parent?: string;
  state?: State;
  /** The place of a row or a column among the others. */
  order?: number;
  /** The block from which this one was split, directly or not. */
  source?: string;
  /** The characters of a `stray` node. */
  range?: Range;
  [attribute: `@${string}`]: unknown;
}

/** The attributes of each mark, by its name. */
export type Marks = Record<string, object | null>;

/** Characters with consecutive Yjs ids. */
export interface Run {
  id: Y.ID;
  /** The id under which the text was first typed. It differs from `id` after a move, or an undone deletion. */
  origin: Y.ID;
  length: number;
  /** Empty if the run is deleted. */
  text: string;
  marks: Marks;
  /** An inline node, such as a picture or a line break. */
  node?: JSONContent | undefined;
}

/** A run of length 1. */
export type Char = Run;

/** The start of a block, and the text up to the next start. */
export interface Segment {
  id: string;
  element: Y.XmlElement;
  /** The characters that delimit it. Null where the element does. */
  start: Y.ID | null;
  end: Y.ID | null;
  runs: Run[];
}

/** A character that does not show. It lies before the run with this index. */
export type Duplicate = Char & { segment: Segment; index: number };

export interface Stored {
  segments: Segment[];
  nodes: Map<string, Fields>;
  /** Second copies of a text, which two members moved or restored at the same time. They do not show. */
  duplicates: Duplicate[];
  /** The segments that a text element has now. Only valid while `nodes` and the copies are unchanged. */
  reread(element: Y.XmlElement): Segment[];
}

/** Only a move has a source: the characters that were cut. */
export type Copy = [
  client: number,
  clock: number,
  length: number,
  originClient: number,
  originClock: number,
  sourceClient?: number,
  sourceClock?: number,
];

/** A Yjs id as a short string. */
export const keyOf = ({ client, clock }: Y.ID): string => `${client.toString(36)}.${clock.toString(36)}`;
export const shifted = ({ client, clock }: Y.ID, by: number): Y.ID => Y.createID(client, clock + by);
export const idOf = (element: Y.XmlElement): string => keyOf((element._item as Y.Item).id);
export const cellId = (row: string, column: string): string => `${row}|${column}`;
export const spanOf = (value: unknown): number => Math.min(Math.max(1, Math.trunc(Number(value)) || 1), MAX_SPAN);

/** Adds a value to the list of its key. */
export function append<Key, Value>(lists: Map<Key, Value[]>, key: Key, value: Value): void {
  if (!lists.get(key)?.push(value)) lists.set(key, [value]);
}

export function fieldsOf(type: string, attrs: object = {}): Fields {
  const fields: Fields = { type };
  for (const [name, value] of Object.entries(attrs)) fields[`@${name}`] = value;
  return fields;
}

export function attributesIn(fields: Fields): Record<string, unknown> {
  const set = Object.entries(fields).filter(([name, value]) => name.startsWith("@") && value !== null);
  return Object.fromEntries(set.map(([name, value]) => [name.slice(1), value]));
}

export const slice = ({ id, origin, text, marks, node }: Run, from: number, to: number): Run => ({
  id: shifted(id, from),
  origin: shifted(origin, from),
  length: to - from,
  text: text.slice(from, to),
  marks,
  node,
});

/** Whether two runs have a character with the same origin. */
export const overlap = (left: Run, right: Pick<Run, "origin" | "length">): boolean =>
  left.origin.client === right.origin.client &&
  left.origin.clock < right.origin.clock + right.length &&
  right.origin.clock < left.origin.clock + left.length;

/** The characters that are not deleted. */
export function charsOf(runs: readonly Run[]): Char[] {
  const chars: Char[] = [];
  for (const run of runs) for (let at = 0; at < run.text.length; at++) chars.push(slice(run, at, at + 1));
  return chars;
}

export const readStored = (page: Page): Stored => new Reader(page);

class Reader implements Stored {
  readonly segments: Segment[] = [];
  readonly nodes = new Map<string, Fields>();
  readonly duplicates: Duplicate[] = [];
  /** By client, in the order of their clocks. */
  readonly #copies = new Map<number, Copy[]>();
  /** For each client and clock, whether a copy of that character has been read. */
  readonly #copied = new Map<number, Uint8Array>();

  constructor(private readonly page: Page) {
    page.nodes.forEach((value, key) => {
      const [id = "", field] = key.split(" ");
      if (field) this.nodes.set(id, { ...this.nodes.get(id), [field]: value });
      else this.#defaults(id, value as Fields);
    });
    for (const copy of page.copies) if (Array.isArray(copy)) append(this.#copies, copy[0], copy);
    for (const copies of this.#copies.values()) copies.sort((left, right) => left[1] - right[1]);
    this.#blocks(page.blocks, ROOT);
  }

  reread(element: Y.XmlElement): Segment[] {
    const first = this.segments.push({ id: idOf(element), element, start: null, end: null, runs: [] }) - 1;
    this.#copied.clear();
    this.#inline(element);
    return this.segments.splice(first);
  }

  #defaults(id: string, fields: Fields): void {
    this.nodes.set(id, { ...fields, ...this.nodes.get(id) });
  }

  #blocks(container: Y.XmlFragment, parent: string): void {
    for (const element of elementsIn(container)) {
      const [id, type] = [idOf(element), element.nodeName];
      this.#defaults(id, { ...fieldsOf(type, element.getAttributes()), parent });
      const kind = this.page.kinds.of(type);
      // The text of a block that the schema lacks shows as a paragraph.
      const isText = kind ? kind === "text" : element.toArray().some((child) => child instanceof Y.XmlText);
      if (isText || kind === "table" || kind === "leaf")
        this.segments.push({ id, element, start: null, end: null, runs: [] });
      if (isText) this.#inline(element);
      else if (kind === "table") this.#table(element, id);
      else this.#blocks(element, id);
    }
  }

  /** A table element has no columns, so they are named by their index. */
  #table(table: Y.XmlElement, parent: string): void {
    /** For each column, the first row that no earlier cell covers. */
    const freeFrom: number[] = [];
    for (const [order, row] of elementsIn(table).entries()) {
      this.#defaults(idOf(row), { ...fieldsOf("tableRow", row.getAttributes()), parent, order });
      let column = 0;
      for (const cell of elementsIn(row)) {
        while ((freeFrom[column] ?? 0) > order) column++;
        const [id, attrs] = [cellId(idOf(row), `${parent}:${column}`), cell.getAttributes()];
        this.#defaults(id, fieldsOf(cell.nodeName, attrs));
        this.#blocks(cell, id);
        for (let left = spanOf(attrs.colspan); left > 0; left--) freeFrom[column++] = order + spanOf(attrs.rowspan);
      }
    }
    for (const order of freeFrom.keys()) this.#defaults(`${parent}:${order}`, { type: "column", parent, order });
  }

  #inline(parent: Y.XmlElement | Y.XmlText): void {
    let marks: Marks = {};
    for (let item = parent._start; item; item = item.right) {
      const { id, content, length } = item;
      const type = content instanceof Y.ContentType ? content.type : null;
      if (item.deleted) this.#add({ id, origin: id, length, text: "", marks });
      else if (content instanceof Y.ContentString) this.#text(id, content.str, marks);
      else if (content instanceof Y.ContentFormat) marks = { ...marks, [content.key]: content.value };
      else if (type instanceof Y.XmlText) this.#inline(type);
      else if (type instanceof Y.XmlElement) this.#object(id, fieldsOf(type.nodeName, type.getAttributes()));
    }
  }

  get #segment(): Segment {
    return this.segments.at(-1) as Segment;
  }

  #text(first: Y.ID, all: string, marks: Marks): void {
    let id = first;
    for (const [index, text] of all.split(SPECIAL).entries()) {
      const fields = index % 2 === 1 && this.nodes.get(keyOf(id));
      if (!fields) this.#add({ id, origin: id, length: text.length, text, marks });
      else if (text === OBJECT) this.#object(id, fields);
      else if (text === END) this.#segment.end = id;
      else this.segments.push({ id: keyOf(id), element: this.#segment.element, start: id, end: null, runs: [] });
      id = shifted(id, text.length);
    }
  }

  #object(id: Y.ID, fields: Fields): void {
    const attrs = attributesIn(fields);
    const node = { type: String(fields.type), ...(Object.keys(attrs).length > 0 && { attrs }) };
    this.#add({ id, origin: id, length: 1, text: OBJECT, marks: {}, node });
  }

  /** Gives the copied parts of the run their origins. */
  #add(run: Run): void {
    const { client, clock } = run.id;
    const copies = this.#copies.get(client) ?? [];
    let done = 0;
    for (let at = firstEndingAfter(copies, clock); (copies[at]?.[1] ?? Infinity) < clock + run.length; at++) {
      const [, start, length, originClient, originClock] = copies[at] as Copy;
      const [from, to] = [Math.max(done, start - clock), Math.min(run.length, start + length - clock)];
      if (from > done) this.#segment.runs.push(slice(run, done, from));
      this.#addCopy({ ...slice(run, from, to), origin: Y.createID(originClient, originClock + clock + from - start) });
      done = Math.max(from, to);
    }
    if (done < run.length) this.#segment.runs.push(done === 0 ? run : slice(run, done, run.length));
  }

  #addCopy(run: Run): void {
    const { client, clock } = run.origin;
    const copied = this.#copied.get(client) ?? new Uint8Array(Y.getState(this.page.doc.store, client));
    this.#copied.set(client, copied);
    const flags = copied.subarray(clock, clock + run.text.length);
    const segment = this.#segment;
    for (const [at, part] of (flags.includes(1) ? charsOf([run]) : [run]).entries()) {
      if (flags[at]) this.duplicates.push({ ...part, segment, index: segment.runs.length });
      else segment.runs.push(part);
    }
    flags.fill(1);
  }
}

const elementsIn = (container: Y.XmlFragment): Y.XmlElement[] =>
  container.toArray().filter((child) => child instanceof Y.XmlElement);

const firstEndingAfter = (copies: Copy[], clock: number): number =>
  firstIndex(copies, ([, start, length]) => start + length > clock);

/** A binary search. The items that fit must come last. */
export function firstIndex<T>(items: readonly T[], fits: (item: T) => boolean): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (!fits(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}
