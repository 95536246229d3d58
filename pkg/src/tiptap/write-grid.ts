/** Stores the rows and columns of an edited table. A cell is named by its row and its column. */
import type { Node } from "@tiptap/pm/model";
import { TableMap } from "@tiptap/pm/tables";
import type { Edit } from "./edit.js";
import { type Box, hasText } from "./layout.js";
import { mappedStart, type Target, targetsIn } from "./match.js";
import type { Steps } from "./steps.js";
import { cellId } from "./stored.js";

/** For each row or column of the edited table, its stored id if it has one. */
type Matches = (string | undefined)[];

/** Returns the ids of the rows, and the cells, of `target`. `old` is the table before the edit, unless it is new. */
export function writeGrid(
  edit: Edit,
  id: string,
  old: Box | undefined,
  target: Target,
  steps: Steps,
): { rows: string[]; cells: { id: string; node: Node; start: number }[] } {
  const { map, width } = TableMap.get(target.node);
  const leftEdges = new Map(map.map((offset, at) => [target.start + offset + 1, at % width] as const).reverse());
  const [rows, oldRows] = [targetsIn(target.node, target.start), old?.children ?? []];
  const oldCells = oldRows.flatMap(({ children }) => children);
  const rowAt = new Map(oldRows.map((row) => [mappedStart(row, steps), row.id]));
  const columnMatches: Matches = Array.from({ length: width });
  // A merged cell can lose its first column, so the single cells decide first.
  for (const cell of [...oldCells].sort((a, b) => Number(a.fields["@colspan"]) - Number(b.fields["@colspan"]))) {
    const left = leftEdges.get(mappedStart(cell, steps));
    if (left !== undefined) columnMatches[left] ??= cell.id.split("|")[1];
  }

  const writeLines = (type: string, before: string[], matches: Matches): string[] => {
    const known = completed(before, matches);
    const orders = ascending(known.map((line) => (line ? edit.get(line).order : undefined)));
    const ids = orders.map((order, at) => {
      const line = known[at] ?? edit.create({ type, parent: id, order });
      if (old && !known[at]) edit.undoAs(line, "withdrawn");
      edit.set(line, "order", order);
      edit.set(line, "state", null);
      return line;
    });
    const remaining = new Set(ids);
    for (const line of before.filter((line) => !remaining.has(line))) {
      const hadText = oldCells.some((cell) => cell.id.split("|").includes(line) && hasText(cell));
      edit.set(line, "state", hadText ? "removed" : "withdrawn");
    }
    return ids;
  };
  const rowIds = writeLines(
    "tableRow",
    oldRows.map((row) => row.id),
    rows.map(({ start }) => rowAt.get(start)),
  );
  const columnIds = writeLines("column", old?.columns ?? [], columnMatches);
  const cells = rows.flatMap((row, top) =>
    targetsIn(row.node, row.start).map(({ node, start }) => ({
      id: cellId(rowIds[top] as string, columnIds[leftEdges.get(start) ?? 0] as string),
      node,
      start,
    })),
  );
  return { rows: rowIds, cells };
}

/** Drops matches that are out of order. Lines that were replaced by as many others, as by a paste, keep their ids. */
function completed(before: string[], matches: Matches): Matches {
  const result: Matches = matches.map(() => undefined);
  let [oldFrom, from] = [0, 0];
  for (let at = 0; at <= matches.length; at++) {
    const oldAt = at === matches.length ? before.length : before.indexOf(matches[at] ?? "", oldFrom);
    if (oldAt < 0) continue;
    const first = oldAt - oldFrom === at - from ? from : at;
    for (let line = first; line <= at && line < matches.length; line++) result[line] = before[oldAt - at + line];
    [oldFrom, from] = [oldAt + 1, at + 1];
  }
  return result;
}

/** Gives the new lines an order. A known order changes only if there is no room before it. */
function ascending(orders: (number | undefined)[]): number[] {
  let last = (orders.find((order) => order !== undefined) ?? 0) - 1;
  return orders.map((own, at) => {
    if (own !== undefined && own > last) last = own;
    else {
      const next = orders.find((order, other) => other > at && order !== undefined && order - last > 1e-9);
      last = next === undefined ? last + 1 : (last + next) / 2;
    }
    return last;
  });
}
