/** A wiki page as plain text, for a saved report and for `remuda audit`. */
import type * as Y from "yjs";
import { type Block, readWikiPage, type Span, type WikiPage } from "./wiki-page.js";

/** These marks change what a text means. */
const DELIMITERS = { strike: "~~", superscript: "^", subscript: "~" };

export function wikiText(doc: Y.Doc): string | undefined {
  const page = readWikiPage(doc);
  return page && pageText(page);
}

export function pageText({ blocks, comments }: WikiPage): string {
  return [...blocks.flatMap(linesOf), ...comments].join("\n").trimEnd();
}

function spanText({ text, marks, href }: Span): string {
  const delimiter = Object.entries(DELIMITERS).find(([name]) => marks.includes(name))?.[1] ?? "";
  return `${delimiter}${text}${delimiter}${href && href !== text ? ` <${href}>` : ""}`;
}

function linesOf({ type, spans, children, start }: Block): string[] {
  switch (type) {
    case "horizontalRule":
      return ["---"];
    case "blockquote":
      return children.flatMap(linesOf).map((line) => `> ${line}`);
    case "bulletList":
      return children.flatMap((item) => itemLines("- ", item));
    case "orderedList":
      return children.flatMap((item, index) => itemLines(`${start + index}. `, item));
    case "taskList":
      return children.flatMap((item) => itemLines(item.isChecked ? "[x] " : "[ ] ", item));
    case "table":
      return tableLines(children);
    default:
      return children.length > 0 ? children.flatMap(linesOf) : spans.map(spanText).join("").split("\n");
  }
}

function itemLines(marker: string, item: Block): string[] {
  return linesOf(item).map((line, index) => (index === 0 ? marker : " ".repeat(marker.length)) + line);
}

/** A merged cell keeps its places, so that the cells beside it stay in their columns. */
function tableLines(rows: Block[]): string[] {
  const grid = rows.map((): string[] => []);
  for (const [top, line] of grid.entries()) {
    let left = 0;
    for (const cell of rows[top]?.children ?? []) {
      while (line[left] !== undefined) left += 1;
      for (const covered of grid.slice(top, top + cell.rowspan))
        for (let column = left; column < left + cell.colspan; column++) covered[column] = "(merged)";
      line[left] = linesOf(cell).join(" ").replaceAll("|", "\\|");
    }
  }
  return grid.map((line) => `| ${line.join(" | ")} |`);
}
