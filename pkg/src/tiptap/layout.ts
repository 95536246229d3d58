/** Arranges a stored page as a tree. The tree fits the editor's schema after any merge, so a reader repairs nothing. */

import * as Y from "yjs";
import { isWrapper, type Kind } from "./kinds.js";
import type { Page } from "./page.js";
import {
  append,
  cellId,
  type Fields,
  ROOT,
  type Run,
  readStored,
  type Segment,
  type Stored,
  spanOf,
} from "./stored.js";
import { StrayNodes } from "./strays.js";

/** One node of the editor's document. */
export interface Box {
  id: string;
  type: string;
  /** Undefined for the page, a row and a cell. */
  kind: Kind | undefined;
  fields: Fields;
  parent: Box | null;
  children: Box[];
  /** A block's own segment, and those that were joined to it. The paragraph that fills an empty page or cell has none. */
  segments: Segment[];
  /** The ids of a table's columns. */
  columns: string[];
  /** The editor's position of its content. */
  start: number;
}

/** The runs of a box and of its descendants, also the deleted ones. */
export const runsIn = (box: Box): Run[] => [
  ...box.segments.flatMap(({ runs }) => runs),
  ...box.children.flatMap(runsIn),
];
export const hasText = (box: Box): boolean => runsIn(box).some(({ text }) => text);
/** Whether it has a block without text, such as a picture, that nobody has deleted. A rule is no content. */
const hasLeaf = ({ kind, type, fields, children }: Box): boolean =>
  (kind === "leaf" && type !== "horizontalRule" && !fields.state) || children.some(hasLeaf);
/** The blocks of a page or a cell. A table counts as one. */
export const blocksIn = (box: Box): Box[] =>
  box.children.flatMap((child) => (isWrapper(child.kind) ? blocksIn(child) : child));

interface Path {
  /** `ROOT`, or the id of a cell. */
  flow: string;
  /** The lists, items and quotes around a block, outermost first. */
  wrappers: string[];
}

export interface Placed {
  segment: Segment;
  wrappers: string[];
}

/** A page as a tree of boxes, with the stored characters of each. */
export class Layout {
  readonly strays: StrayNodes;
  readonly stored: Stored;
  readonly root: Box;
  size: number;
  /** Counts the calls of `retype`, and lists the blocks that the last one read. */
  revision: { number: number; blocks: Box[] } = { number: 0, blocks: [] };
  /** The text blocks that show, in document order. */
  readonly textBlocks: Box[] = [];
  /** The removed blocks, rows, columns and `stray` nodes that hold text which a deleting member had not received. */
  readonly stranded: { id: string; runs: Run[] }[] = [];
  /** The segments of the page and of each cell, also those that do not show. */
  readonly flows = new Map<string, Placed[]>();
  /** The rows and columns of each table. */
  readonly #lines = new Map<string | undefined, string[]>();

  constructor(
    private readonly page: Page,
    private readonly showsStranded = false,
  ) {
    this.stored = readStored(page);
    this.strays = new StrayNodes(this.stored.nodes);
    for (const [id, { type, parent }] of this.stored.nodes)
      if (type === "tableRow" || type === "column") append(this.#lines, parent, id);
    const tables = new Set(this.stored.segments.flatMap((it) => (this.#typeOf(it) === "table" ? it.id : [])));
    for (const segment of this.stored.segments) {
      const { flow, wrappers } = this.#path(segment.id, tables);
      append(this.flows, flow, { segment, wrappers });
    }
    this.root = this.#flow(this.#box(ROOT, "doc"));
    this.size = this.#measure(this.root, 0) - 1;
  }

  /** Takes over typing in one element, without reading the others. Returns false if the tree may have changed too. */
  retype(element: Y.XmlElement): boolean {
    const { stored } = this;
    if (this.stranded.length + stored.duplicates.length > 0) return false;
    const [old, now] = [stored.segments.filter((segment) => segment.element === element), stored.reread(element)];
    const outline = (segments: Segment[]): string =>
      segments
        .map(({ id, end, runs }) => [
          id,
          end?.clock,
          runs.some(({ text }) => text),
          runs.filter(({ node }) => node).length,
        ])
        .join();
    if (outline(old) !== outline(now)) return false;
    for (const [at, segment] of old.entries()) segment.runs = (now[at] as Segment).runs;
    this.textBlocks.length = 0;
    this.size = this.#measure(this.root, 0) - 1;
    const blocks = this.textBlocks.filter(({ segments }) => segments.some((segment) => segment.element === element));
    this.revision = { number: this.revision.number + 1, blocks };
    return true;
  }

  /** Stays the same when a block is split, so a join still finds the end of the block before it. */
  sourceOf({ id }: Segment): string {
    return this.#fields(id).source ?? id;
  }

  #fields(id: string): Fields {
    return this.stored.nodes.get(id) ?? {};
  }

  #kindOf(id: string): Kind | undefined {
    return this.page.kinds.of(this.#fields(id).type);
  }

  #box(id: string, type: string, segments: Segment[] = []): Box {
    const kind = this.page.kinds.of(type);
    return { id, type, kind, fields: this.#fields(id), parent: null, children: [], segments, columns: [], start: 0 };
  }

  /** Concurrent changes can make a loop of parents, and an earlier release can delete a parent. The path ends there. */
  #path(id: string, tables: Set<string | undefined>): Path {
    const wrappers: string[] = [];
    let above = String(this.#fields(id).parent);
    for (; isWrapper(this.#kindOf(above)) && !wrappers.includes(above); above = String(this.#fields(above).parent))
      wrappers.unshift(above);
    const isCell = above.includes("|") && above.split("|").every((line) => tables.has(this.#fields(line).parent));
    return { flow: isCell ? above : ROOT, wrappers };
  }

  /** Text is hidden only if its typist is known, because nobody else would get a note about it. */
  #shows(id: string, content: () => Box[]): boolean {
    const { state } = this.#fields(id);
    if (!state) return true;
    const boxes = content();
    // No note could quote a picture that a teammate has put into a removed row.
    if (boxes.some(hasLeaf)) return true;
    const runs = boxes.flatMap(runsIn).filter(({ text }) => text);
    if (runs.length === 0) return false;
    const isKnown = ({ id }: Run): boolean => this.page.typists.has(String(id.client));
    if (state !== "removed" || !runs.every(isKnown)) return true;
    this.stranded.push({ id, runs });
    return this.showsStranded;
  }

  /** A hidden run counts as deleted. */
  #withoutStrays(segment: Segment): Segment {
    const before = this.stranded.length;
    const runs = segment.runs.map((run) => {
      const node = this.strays.of(run);
      if (!node?.isHidden) return run;
      this.stranded.push({ id: node.id, runs: [run] });
      return { ...run, text: "", node: undefined };
    });
    return this.showsStranded || this.stranded.length === before ? segment : { ...segment, runs };
  }

  /** Fills the page or a cell. */
  #flow(flow: Box): Box {
    const blocks: { block: Box; wrappers: string[] }[] = [];
    for (const { segment: whole, wrappers } of this.flows.get(flow.id) ?? []) {
      const segment = this.#withoutStrays(whole);
      const [{ state }, previous] = [this.#fields(segment.id), blocks.at(-1)?.block];
      if (state && previous?.segments.some((other) => state === `joined ${this.sourceOf(other)}`)) {
        previous.segments.push(segment);
        continue;
      }
      const block = this.#box(segment.id, this.#typeOf(segment), [segment]);
      if (block.type === "table" && !this.#fillTable(block)) continue;
      if (this.#shows(segment.id, () => [block])) blocks.push({ block, wrappers });
    }
    const opened = new Set<string>();
    for (const { block, wrappers } of blocks) {
      if (block.kind === "text" && !this.#fitsItsNodes(block)) block.type = "paragraph";
      this.#wrap(flow, block, wrappers, opened).children.push(block);
    }
    if (blocks.length === 0) flow.children.push(this.#box(`${flow.id}/`, "paragraph"));
    return flow;
  }

  /** A block that allows no line break shows one as a character. */
  #fitsItsNodes(block: Box): boolean {
    const allowed = this.page.kinds.shapeOf(block.type)?.inline;
    return (
      !allowed || runsIn(block).every(({ node }) => !node || [...allowed, "hardBreak"].includes(String(node.type)))
    );
  }

  /** The stock binding shows a new table or rule as an empty paragraph. If its user types there, it becomes one. */
  #typeOf({ id, runs }: Segment): string {
    const { type = "" } = this.#fields(id);
    const kind = this.#kindOf(id);
    const isLeaf = (kind === "table" || kind === "leaf") && !runs.some(({ text }) => text);
    return isLeaf || kind === "text" ? type : "paragraph";
  }

  /** Continues or opens the wrappers of a block, and returns the innermost one. */
  #wrap(flow: Box, block: Box, wrappers: string[], opened: Set<string>): Box {
    let inner = flow;
    const enter = (id: string, type: string, isOpen: boolean): void => {
      if (!isOpen) inner.children.push(this.#box(id, type));
      inner = inner.children.at(-1) as Box;
      opened.add(id);
    };
    for (const [depth, id] of wrappers.entries()) {
      const [{ type = "" }, last, item = ROOT] = [this.#fields(id), inner.children.at(-1), wrappers[depth + 1]];
      const { kind, item: itemType } = this.page.kinds.shapeOf(type) ?? {};
      if (kind === "quote") enter(id, type, last?.id === id);
      if (!itemType || this.#kindOf(item) !== "item") continue;
      // An item that was added while its list was cut in two continues the half that it follows.
      const isListOpen = last?.id === id || (last?.type === type && opened.has(id));
      const isItemOpen = isListOpen && last.children.at(-1)?.id === item;
      const paragraphs = this.page.kinds.shapeOf(itemType)?.paragraphs;
      const needsParagraph = paragraphs === "only" || (paragraphs === "first" && !isItemOpen);
      if (needsParagraph && (block.type !== "paragraph" || depth + 2 < wrappers.length)) continue;
      enter(id, type, isListOpen);
      enter(item, itemType, isItemOpen);
    }
    return inner;
  }

  /** Returns whether the table has a cell. */
  #fillTable(table: Box): boolean {
    const order = (id: string): number => Number(this.#fields(id).order);
    const lines = (this.#lines.get(table.id) ?? []).sort((a, b) => order(a) - order(b) || (a < b ? -1 : 1));
    const allRows = lines.filter((id) => this.#fields(id).type === "tableRow");
    const allColumns = lines.filter((id) => this.#fields(id).type === "column");
    const cells = new Map<string, Box>();
    const cell = (row: string, column: string): Box => {
      const id = cellId(row, column);
      const type = this.#fields(id).type === "tableHeader" ? "tableHeader" : "tableCell";
      if (!cells.has(id)) cells.set(id, this.#flow(this.#box(id, type)));
      return cells.get(id) as Box;
    };
    const rows = allRows.filter((row) => this.#shows(row, () => allColumns.map((column) => cell(row, column))));
    table.columns = allColumns.filter((column) => this.#shows(column, () => allRows.map((row) => cell(row, column))));
    const grid = fitCells(rows.map((row) => table.columns.map((column) => cell(row, column))));
    table.children = rows.map((row, index) => ({ ...this.#box(row, "tableRow"), children: grid[index] ?? [] }));
    return rows.length > 0 && table.columns.length > 0;
  }

  /** Returns the position after the box. */
  #measure(box: Box, start: number): number {
    box.start = start;
    let end = start;
    if (box.kind === "text") {
      this.textBlocks.push(box);
      for (const { runs } of box.segments) for (const { text } of runs) end += text.length;
    }
    for (const child of box.children) {
      child.parent = box;
      end = this.#measure(child, end + 1);
    }
    return box.kind === "leaf" ? end : end + 1;
  }
}

/** Leaves out the cells that a merged cell covers. A merged cell stops before one that has text. */
function fitCells(grid: Box[][]): Box[][] {
  const covered = new Set<Box>();
  const isFree = (cell: Box | undefined): boolean =>
    cell !== undefined && !covered.has(cell) && !hasText(cell) && !hasLeaf(cell);
  const areHeaders = (line: Box[]): boolean =>
    line.some(({ fields }) => fields.type) && line.every(({ fields }) => fields.type !== "tableCell");
  for (const [top, row] of grid.entries()) {
    for (const [left, cell] of row.entries()) {
      if (covered.has(cell)) continue;
      const { type, "@colspan": colspan, "@rowspan": rowspan } = cell.fields;
      // Nobody has made the cell where one member's new row meets another's new column.
      if (!type && areHeaders(row)) cell.type = "tableHeader";
      let [width, height] = [1, 1];
      while (width < spanOf(colspan) && isFree(row[left + width])) width++;
      while (height < spanOf(rowspan) && grid[top + height]?.slice(left, left + width).every(isFree)) height++;
      for (const line of grid.slice(top, top + height))
        for (const other of line.slice(left, left + width)) if (other !== cell) covered.add(other);
      cell.fields = { ...cell.fields, "@colspan": width, "@rowspan": height };
      if (width < spanOf(colspan)) cell.fields["@colwidth"] = null;
    }
  }
  return grid.map((row) => row.filter((cell) => !covered.has(cell)));
}

const layouts = new WeakMap<Page, Layout | null>();

/** The page's layout after the last transaction. Typing updates the same object. */
export function layoutOf(page: Page): Layout {
  if (!layouts.has(page)) {
    for (const part of [page.nodes, page.copies, page.typists]) part.observe(() => layouts.set(page, null));
    page.blocks.observeDeep(([event, another]) => {
      const element = !another && event?.target instanceof Y.XmlText && event.target.parent;
      if (!(element instanceof Y.XmlElement && layouts.get(page)?.retype(element))) layouts.set(page, null);
    });
  }
  const layout = layouts.get(page) ?? new Layout(page);
  layouts.set(page, layout);
  return layout;
}
