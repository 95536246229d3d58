/** Gives a moved table the rows, columns and cell text that a teammate added to the original during the move. */

import { causalityOf } from "../causality.js";
import type { Edit } from "../edit.js";
import { type Layout, layoutOf, type Placed } from "../layout.js";
import type { Page } from "../page.js";
import { cellId, keyOf, type Run, shifted } from "../stored.js";
import { change } from "./stranded.js";

interface Cell {
  row: string;
  column: string;
  blocks: Placed[];
}

/** A row or a column of the original, and its counterpart in the copy. */
type Counterparts = Map<string, string>;

const runsOf = (blocks: Placed[]): Run[] => blocks.flatMap(({ segment }) => segment.runs);
const hasText = ({ segment }: Placed): boolean => segment.runs.some(({ text }) => text);
const originsOf = (runs: Run[]): string[] =>
  runs.flatMap(({ origin, length }) => Array.from({ length }, (_, at) => keyOf(shifted(origin, at))));

/** It only changes fields, so two members who both do it make the same change. */
export function followTables(page: Page): void {
  if (page.copies.length === 0) return;
  const { segments, nodes } = layoutOf(page).stored;
  const tables = segments.flatMap(({ id }) => (nodes.get(id)?.type === "table" ? id : []));
  const standing = tables.filter((id) => !nodes.get(id)?.state);
  for (const original of tables.filter((id) => nodes.get(id)?.state)) {
    if (!cellsOf(layoutOf(page), original).some(({ blocks }) => blocks.some(hasText))) continue;
    standing.some((copy) => new TableMove(page, original, copy).follow());
  }
}

function cellsOf({ flows, stored }: Layout, table: string): Cell[] {
  return [...flows].flatMap(([flow, blocks]) => {
    const [row = "", column = ""] = flow.split("|");
    return column && stored.nodes.get(row)?.parent === table ? { row, column, blocks } : [];
  });
}

class TableMove {
  readonly #layout: Layout;
  readonly #cells: Cell[];
  readonly #counterparts: Counterparts = new Map();
  /** The origins of the copy's characters, each with its cell. */
  readonly #copied = new Map<string, Cell>();

  constructor(
    private readonly page: Page,
    private readonly original: string,
    private readonly copy: string,
  ) {
    this.#layout = layoutOf(page);
    this.#cells = cellsOf(this.#layout, original);
    for (const cell of cellsOf(this.#layout, copy))
      for (const origin of originsOf(runsOf(cell.blocks))) this.#copied.set(origin, cell);
  }

  /** Returns false if the one table is no copy of the other. */
  follow(): boolean {
    if (!this.#matchByText()) return false;
    const added = ["tableRow", "column"].flatMap((type) => this.#matchByPlace(type));
    const written = this.#cells.filter(({ blocks }) => blocks.some((it) => this.#isNewText(it)));
    const lines = added.filter(({ id }) => written.some(({ row, column }) => row === id || column === id));
    for (const { id } of lines) this.#counterparts.set(id, id);
    const placed = written.filter(({ row, column }) => this.#counterparts.has(row) && this.#counterparts.has(column));
    if (placed.length === 0) return true;
    change(this.page, (edit) => {
      for (const { id, order } of lines) {
        edit.set(id, "parent", this.copy);
        edit.set(id, "order", order);
      }
      for (const cell of placed) this.#moveCell(edit, cell);
    });
    return true;
  }

  /** Most of the original's text must be in the copy. */
  #matchByText(): boolean {
    const emptied = this.#cells.filter(({ blocks }) => runsOf(blocks).some(({ text }) => !text));
    let matches = 0;
    for (const { row, column, blocks } of emptied) {
      const other = this.#copied.get(originsOf(runsOf(blocks)).find((it) => this.#copied.has(it)) ?? "");
      if (!other) continue;
      this.#counterparts.set(row, other.row).set(column, other.column);
      matches++;
    }
    return matches * 2 > emptied.length;
  }

  /** Pairs the empty rows or columns in their order. Returns the lines that the copy lacks, with their order there. */
  #matchByPlace(type: string): { id: string; order: number }[] {
    const theirs = this.#linesOf(this.copy, type);
    const taken = new Set(this.#counterparts.values());
    const lacked: { id: string; order: number }[] = [];
    let next = 0;
    let order = this.#orderOf(theirs[0]) - 1;
    for (const id of this.#linesOf(this.original, type)) {
      const { state } = this.#layout.stored.nodes.get(id) ?? {};
      const free = theirs[next];
      if (state && !this.#counterparts.has(id)) continue;
      if (!this.#counterparts.has(id) && free && !taken.has(free) && this.#wasMoved(id))
        this.#counterparts.set(id, free);
      const counterpart = this.#counterparts.get(id);
      if (counterpart) {
        next = theirs.indexOf(counterpart) + 1;
        order = this.#orderOf(counterpart);
      } else {
        order = free ? (order + this.#orderOf(free)) / 2 : order + 1;
        lacked.push({ id, order });
      }
    }
    return lacked;
  }

  /** Whether the member who removed the original had this row or column. */
  #wasMoved(line: string): boolean {
    const entries = this.page.nodes._map;
    const [made, removal] = [entries.get(line), entries.get(`${this.original} state`)];
    return !made || !removal || causalityOf(this.page).hadSeen(removal.lastId, made.id);
  }

  #linesOf(table: string, type: string): string[] {
    const lines = [...this.#layout.stored.nodes].filter(([, it]) => it.parent === table && it.type === type);
    return lines.map(([id]) => id).sort((a, b) => this.#orderOf(a) - this.#orderOf(b) || (a < b ? -1 : 1));
  }

  #orderOf(line = ""): number {
    return Number(this.#layout.stored.nodes.get(line)?.order);
  }

  /** Words among moved text follow that text instead. */
  #isNewText(block: Placed): boolean {
    return hasText(block) && !originsOf(block.segment.runs).some((origin) => this.#copied.has(origin));
  }

  #moveCell(edit: Edit, { row, column, blocks }: Cell): void {
    const id = cellId(this.#counterparts.get(row) as string, this.#counterparts.get(column) as string);
    if (!edit.get(id).type) edit.create({ ...edit.get(cellId(row, column)) }, id);
    for (const { segment, wrappers } of blocks.filter((it) => this.#isNewText(it))) {
      edit.set(wrappers[0] ?? segment.id, "parent", id);
      if (edit.get(segment.id).state === "removed") edit.set(segment.id, "state", "withdrawn");
    }
  }
}
