/** Reads a merged page as a typist saw it, and tells which of that text a teammate has taken away meanwhile. */

import * as Y from "yjs";
import { type Deletion, deletionsOf } from "../deletions.js";
import { groups } from "../edit.js";
import { layoutOf, type Placed } from "../layout.js";
import type { Page } from "../page.js";
import { restoredCopies } from "../restorations.js";
import { type Fields, overlap, type Run, shifted } from "../stored.js";
import type { TypingOrder } from "./typing-order.js";

/** A run whose characters have the same deletions. */
export interface Piece {
  run: Run;
  deletions: readonly Deletion[];
}

/** A segment, also a removed one. A table has the pieces of all its cells. */
export interface Line extends Placed {
  fields: Fields;
  pieces: Piece[];
}

/**
 * - `new`: the typist added it, and the teammate had not received it.
 * - `taken`: the typist saw it, and the teammate has cut or deleted it.
 * - `replaced`: both have deleted it.
 * - `kept`: the typist saw it, and the merge left it in place.
 * - `absent`: the typist did not see it.
 */
export type Role = "new" | "taken" | "replaced" | "kept" | "absent";
export type Part = Piece & { role: Role };

export interface Block {
  head: Line;
  /** The indexes of its first and last line. */
  first: number;
  last: number;
  /** Without the absent ones. */
  parts: Part[];
  /** Whether the teammate has written in it. */
  isRewritten: boolean;
}

/** The lines of the page, and those of each cell. */
export function linesOf(page: Page): Line[][] {
  const { flows, stored } = layoutOf(page);
  const deletions = deletionsOf(page);
  const lineOf = ({ segment, wrappers }: Placed): Line => ({
    segment,
    wrappers,
    fields: stored.nodes.get(segment.id) ?? {},
    pieces: segment.runs.flatMap((run) => deletions.partsOf(run)),
  });
  const all = new Map([...flows].map(([flow, placed]) => [flow, placed.map(lineOf)]));
  const tables = [...all.values()].flat().filter(({ fields }) => fields.type === "table");
  for (const [flow, lines] of all) {
    const [row = ""] = flow.split("|");
    const table = tables.find(({ segment }) => segment.id === stored.nodes.get(row)?.parent);
    table?.pieces.push(...lines.flatMap(({ pieces }) => pieces));
  }
  return [...all.values()];
}

export class Viewpoint {
  readonly #causality: TypingOrder;
  /** Text that an undo or a redo has brought back is seen as when it was first typed. */
  readonly #typedAt: Y.ID;

  /** `typed` and `deletion` are concurrent. */
  constructor(
    private readonly page: Page,
    order: TypingOrder,
    private readonly lines: Line[],
    private readonly typed: Run,
    private readonly deletion: Y.ID,
  ) {
    const first = order.first(typed.id);
    this.#causality = order;
    this.#typedAt = order.areConcurrent(first, deletion) ? first : typed.id;
  }

  /** The block that has this line. */
  blockAt(index: number): Block {
    let first = index;
    let last = index;
    while (first > 0 && this.#continues(first)) first--;
    while (last + 1 < this.lines.length && this.#continues(last + 1)) last++;
    const pieces = this.lines.slice(first, last + 1).flatMap((line) => line.pieces);
    const parts = pieces.map((piece) => ({ ...piece, role: this.#roleOf(piece) }));
    const isRestored = (copy: Run): boolean => parts.some(({ role, run }) => role !== "absent" && overlap(run, copy));
    return {
      head: this.lines[first] as Line,
      first,
      last,
      parts: parts.filter(({ role }) => role !== "absent"),
      isRewritten: parts.some(({ role, run }) => role === "absent" && run.text && !isRestored(run)),
    };
  }

  /** Whether an undo has restored the character at one end of a taken run, before the typed run had arrived. */
  wasRestored({ run, role }: Part, end: "first" | "last"): boolean {
    const source = shifted(run.id, end === "first" ? 0 : run.length - 1);
    const copies = role === "taken" ? restoredCopies(this.page, source) : [];
    return copies.some(
      (id) => !Y.getItem(this.page.doc.store, id).deleted && !this.#causality.hadSeen(id, this.#typedAt),
    );
  }

  /** The blocks with text before or after one, nearest first. */
  *beside(block: Block, side: "before" | "after"): Generator<Block> {
    for (let next = block; ; ) {
      const index = side === "before" ? next.first - 1 : next.last + 1;
      if (!this.lines[index]) return;
      next = this.blockAt(index);
      if (next.parts.length > 0) yield next;
    }
  }

  /** Whether the block exists only for the typist's new text. */
  isNew({ head: { segment, fields }, parts }: Block): boolean {
    const start = segment.start ?? (segment.element._item as Y.Item).id;
    const isOwn = Boolean(fields.state) || !this.#causality.hadSeen(this.deletion, start);
    return isOwn && parts.every(({ role }) => role === "new");
  }

  /** The text that teammates have written in the place of the typed run. */
  rivalsIn(block: Block): Run[] {
    const runs = this.#gapIn(block).flatMap((piece) => (this.#roleOf(piece) === "absent" ? piece.run : []));
    return runs.filter(({ text }) => text);
  }

  /**
   * Whether a teammate has written just before the typed run, and has deleted all that the typist deleted there.
   * Text that was put back also comes before a run that an undo or a redo has brought back.
   */
  followsRival(block: Block): boolean {
    const causality = this.#causality;
    const gap = this.#gapIn(block);
    const isOnlyOwn = ({ run, deletions }: Piece): boolean =>
      deletions.length > 0 &&
      causality.hadSeen(this.deletion, run.id) &&
      deletions.every(({ id }) => this.#knew(id) && !causality.hadSeen(this.deletion, id));
    const runs = gap.flatMap(({ run }) => (run.text ? run : []));
    const isRestored = this.#typedAt !== this.typed.id;
    const putBack = isRestored ? runs.find((run) => layoutOf(this.page).strays.isPutBack(run)) : undefined;
    const leading = (putBack ?? runs[0])?.id;
    const isRival = leading !== undefined && causality.areConcurrent(leading, this.#typedAt);
    return isRival && !gap.some(isOnlyOwn);
  }

  /** The pieces between the kept characters on either side of the typed run. */
  #gapIn({ first, last }: Block): Piece[] {
    const pieces = this.lines.slice(first, last + 1).flatMap((line) => line.pieces);
    const gaps = groups(pieces, (left, right) => this.#roleOf(left) !== "kept" && this.#roleOf(right) !== "kept");
    return gaps.find((some) => some.some(({ run }) => run === this.typed)) ?? [];
  }

  /** Whether the typist had this edit before the deletion arrived. */
  #knew(id: Y.ID): boolean {
    const causality = this.#causality;
    if (causality.hadSeen(this.#typedAt, id)) return true;
    return causality.hadSeen(id, this.#typedAt) && !causality.hadSeen(id, this.deletion);
  }

  #continues(index: number): boolean {
    const { segment, fields } = this.lines[index] as Line;
    if (segment.start && !this.#knew(segment.start)) return true;
    const change = this.page.nodes._map.get(`${segment.id} state`);
    return change !== undefined && String(fields.state).startsWith("joined") && this.#knew(change.lastId);
  }

  #roleOf({ run, deletions }: Piece): Role {
    if (!this.#knew(run.id)) return "absent";
    if (run.text) return this.#causality.hadSeen(this.deletion, run.id) ? "kept" : "new";
    const own = deletions.find(({ id }) => this.#knew(id));
    const isTaken = deletions.some(({ id }) => this.#causality.areConcurrent(id, this.#typedAt));
    if (own) return isTaken && !own.isCut ? "replaced" : "absent";
    if (deletions.length === 0) return "absent";
    if (isTaken) return "taken";
    return this.#causality.hadSeen(this.deletion, run.id) ? "kept" : "absent";
  }
}
