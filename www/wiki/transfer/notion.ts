/** The conventions of Notion's "Markdown & CSV" export. Each page is `Title ID.md`, and each database `Title ID.csv`. */
import type { JSONContent } from "@tiptap/core";
import Papa from "papaparse";
import { type Property, paragraphOf, propertyTable } from "../content/properties.js";
import { textOf } from "../markdown/nodes.js";
import type { Draft } from "./drafts.js";
import { addressBetween, folded, nameOf } from "./paths.js";

const ID = /(?:^|[ /])([0-9a-f]{32})(?:_all)?\.(?:md|csv)$/;
/** The editor is too slow for a larger table. */
const MAX_CELLS = 20_000;
/** A relation names a page as `Title (address)`. A file is named by its path alone. */
const REFERENCE =
  /^(?:(.+) \((\S+\.(?:md|csv)|https:\/\/(?:www\.|app\.)?notion\.(?:so|com)\/\S+)\)|https?:\/\/\S+|\S*%20\S*\/\S+\.\w+)$/s;

export const notionId = (path: string): string | undefined => ID.exec(path)?.[1];

export const isDatabase = (path: string): boolean => path.endsWith(".csv") && notionId(path) !== undefined;

/** The id of the page that an address at Notion names. */
export const idInAddress = (href: string): string | undefined =>
  /^https:\/\/([\w-]+\.)*notion\.(so|site|com)\//.test(href) ? /([0-9a-f]{32})(?:[?#]|$)/.exec(href)?.[1] : undefined;

/** A file's or folder's name without its id. */
export const withoutId = (name: string): string => name.replace(/ [0-9a-f]{32}(_all)?$/, "");

/** The names that the folder of a page's children can have, best first. Newer exports shorten or omit the id. */
export function childFolders(path: string): string[] {
  const [id, stem] = [notionId(path), path.replace(/(_all)?\.\w+$/, "")];
  if (!id) return [];
  const bare = stem.slice(0, -id.length).trimEnd();
  return [stem, `${bare} ${id.slice(0, 4)}-${id.slice(-4)}`, bare];
}

/** Removes the folders in which the download wraps its pages, and merges its parts. */
export const unwrapped = (path: string): string =>
  path.replace(/(?<=^|\/)(?:[\da-f-]{36}_)?Export(?:Block)?-[\da-f-]{36}(?:-Part-\d+)?\//g, "");

/** A database comes twice. The `_all` file has the rows and columns that its view hides. */
export function shadowedDatabases(paths: string[]): Set<string> {
  return new Set(
    paths
      .filter((path) => isDatabase(path) && path.endsWith("_all.csv"))
      .map((path) => path.replace(/_all\.csv$/, ".csv")),
  );
}

const link = (text: string, href: string): JSONContent => ({
  type: "text",
  text,
  marks: [{ type: "link", attrs: { href } }],
});

function value(text: string): JSONContent {
  const parts = text.split(/(?<=\)|%20\S{1,200}\.\w{2,4}), /);
  const matches = parts.map((part) => REFERENCE.exec(part));
  if (matches.includes(null)) return paragraphOf(text);
  const content = matches.flatMap((match, index) => {
    const [whole = "", label = whole, href = whole] = match ?? [];
    return [...(index > 0 ? [{ type: "text", text: ", " }] : []), link(label, href)];
  });
  return { type: "paragraph", content };
}

export interface Database {
  columns: string[];
  blocks: JSONContent[];
  notes: string[];
}

export function readDatabase(path: string, csv: string): Database {
  const { data: rows, errors } = Papa.parse<string[]>(csv.replace(/\r\n?/g, "\n"), {
    delimiter: ",",
    skipEmptyLines: true,
  });
  const [columns = []] = rows;
  const length = rows.reduce((widest, row) => Math.max(widest, row.length), 0);
  const problem = errors[0]
    ? `Row ${(errors[0].row ?? 0) + 1} is not valid CSV (${errors[0].message})`
    : length * rows.length > MAX_CELLS && `It has more than ${MAX_CELLS} cells`;
  if (problem) {
    const content = [link(`${withoutId(nameOf(path).slice(0, -4))}.csv`, `${addressBetween(path, path)}?attachment`)];
    return { columns, blocks: [{ type: "paragraph", content }], notes: [`${problem}, so the table is an attachment.`] };
  }
  const content = rows.map((cells, row) => ({
    type: "tableRow",
    content: Array.from({ length }, (_, column) => ({
      type: row === 0 ? "tableHeader" : "tableCell",
      content: [value(cells[column] ?? "")],
    })),
  }));
  return { columns, blocks: length > 0 ? [{ type: "table", content }] : [], notes: [] };
}

/** A row's page starts with a `Column: value` line for each of its properties. */
function takeProperties({ blocks }: Draft, columns: string[]): void {
  const [first] = blocks;
  if (first?.type !== "paragraph") return;
  const lines: JSONContent[][] = [[]];
  for (const node of first.content ?? []) {
    if (node.type === "hardBreak") lines.push([]);
    else lines.at(-1)?.push(node);
  }
  const properties: Property[] = [];
  for (const [lead, ...rest] of lines) {
    const name = columns.find((column) => lead?.text?.startsWith(`${column}: `));
    const text = name === undefined ? "" : (lead?.text?.slice(name.length + 2) ?? "");
    const content =
      name === undefined ? [...(lead ? [lead] : []), ...rest] : [...(text ? [{ ...lead, text }] : []), ...rest];
    const isPlain = content.every(
      ({ type, text, marks = [] }) => type === "text" && marks.every(({ attrs }) => attrs?.href === text),
    );
    const line = isPlain ? value(textOf({ content })) : { type: "paragraph", content };
    const last = properties.at(-1);
    if (name !== undefined) properties.push([name, [line]]);
    else if (last) last[1].push(line);
    else return;
  }
  blocks[0] = propertyTable(properties);
}

/** Gives the pages below each database their properties, and links the first column of its table to them. */
export function joinDatabases(drafts: Draft[]): void {
  const rowsOf = new Map<Draft, Map<string, Draft[]>>();
  for (const draft of drafts) {
    const { parent, title } = draft;
    if (!parent?.columns) continue;
    takeProperties(draft, parent.columns);
    const rows = rowsOf.get(parent) ?? new Map<string, Draft[]>();
    rowsOf.set(parent, rows.set(folded(title), [...(rows.get(folded(title)) ?? []), draft]));
  }
  for (const [{ path, blocks }, pages] of rowsOf) {
    for (const { content: [cell] = [] } of blocks[0]?.type === "table" ? (blocks[0].content?.slice(1) ?? []) : []) {
      const text = textOf(cell ?? {});
      // The file does not say which of two rows with one title is which page.
      const [page, twin] = pages.get(folded(text.trim())) ?? [];
      if (cell && text && page && !twin)
        cell.content = [{ type: "paragraph", content: [link(text, addressBetween(path, page.path))] }];
    }
  }
}
