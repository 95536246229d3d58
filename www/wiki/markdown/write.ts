/** Converts page content to GitHub Flavored Markdown. Text that looks like Markdown or HTML is escaped. */
import type { JSONContent } from "@tiptap/core";
import type * as Md from "mdast";
import { gfmToMarkdown } from "mdast-util-gfm";
import { toMarkdown } from "mdast-util-to-markdown";
import { namesIn } from "../content/anchors.js";
import { textBlocks } from "./anchors.js";
import { writeFrontMatter } from "./front-matter.js";
import { phrases } from "./marks.js";
import { textOf } from "./nodes.js";

/** Longer cells, such as those with an image's data, would pad every row of their table. */
const MAX_ALIGNED_CELL = 2_000;
const CALLOUT_KIND = /^[\p{L}\d_-]+$/u;

/** The properties become front matter, and the title becomes the first heading. */
export function writeMarkdown(title: string, { content = [] }: JSONContent): string {
  const heading: Md.Heading = { type: "heading", depth: 1, children: [{ type: "text", value: title }] };
  const extensions = [gfmToMarkdown({ tablePipeAlign: !content.some(hasLongCell) })];
  const matter = writeFrontMatter(content[0]);
  const children = [heading, ...blocks(content.slice(matter ? 1 : 0))];
  return (matter ?? "") + toMarkdown({ type: "root", children }, { bullet: "-", extensions });
}

const hasLongCell = (node: JSONContent): boolean =>
  node.type === "tableRow"
    ? (node.content ?? []).some((cell) => JSON.stringify(cell).length > MAX_ALIGNED_CELL)
    : (node.content ?? []).some(hasLongCell);

const blocks = (nodes: JSONContent[] = []): Md.BlockContent[] => nodes.flatMap(block);

/** A block's names, as the tags that every Markdown tool understands. */
const anchorTags = ({ attrs }: JSONContent): Md.Html[] =>
  namesIn(attrs?.anchors).map((name) => ({
    type: "html",
    value: `<a name="${name.replace(/["&<>|]/g, (sign) => `&#${sign.charCodeAt(0)};`)}"></a>`,
  }));

function block(node: JSONContent): Md.BlockContent[] {
  const { type, attrs = {}, content = [] } = node;
  switch (type) {
    case "paragraph":
      return content.length > 0 || attrs.anchors
        ? [{ type, children: [...anchorTags(node), ...phrases(content)] }]
        : [];
    case "heading":
      return [{ type, depth: attrs.level ?? 1, children: [...anchorTags(node), ...phrases(content, true)] }];
    case "horizontalRule":
      return [{ type: "thematicBreak" }];
    case "blockquote": {
      // As text, the bracket would be escaped.
      const marker: Md.Html[] = CALLOUT_KIND.test(attrs.callout ?? "")
        ? [{ type: "html", value: `[!${attrs.callout}]` }]
        : [];
      return [{ type, children: [...marker, ...blocks(content)] }];
    }
    case "codeBlock": {
      const [lang, ...meta] = String(attrs.language ?? "").split(" ");
      const names: Md.Paragraph[] = attrs.anchors ? [{ type: "paragraph", children: anchorTags(node) }] : [];
      return [...names, { type: "code", lang, meta: meta.join(" "), value: textOf(node) }];
    }
    case "bulletList":
    case "orderedList":
    case "taskList": {
      const [children, ordered] = [content.map(listItem), type === "orderedList"];
      const spread = children.some(({ spread }) => spread);
      return [{ type: "list", ordered, start: ordered ? (attrs.start ?? 1) : null, spread, children }];
    }
    case "table":
      return [table(content)];
    default:
      throw new Error(`A page has content of the unknown kind "${type}". Update the wiki, then export again.`);
  }
}

function listItem({ type, attrs, content }: JSONContent): Md.ListItem {
  const children = blocks(content);
  const [first, second, third] = children;
  // Only such a list can follow a paragraph without an empty line.
  const isSublist = second?.type === "list" && (second.start ?? 1) === 1 && Boolean(second.children[0]?.children[0]);
  const spread = second !== undefined && !(first?.type === "paragraph" && isSublist && !third);
  return { type: "listItem", checked: type === "taskItem" ? attrs?.checked === true : null, spread, children };
}

/** Markdown has no merged cells. Their text goes in the first cell, and the others stay empty. */
function table(rows: JSONContent[]): Md.Table {
  const grid = rows.map((): Md.PhrasingContent[][] => []);
  const align: Md.AlignType[] = [];
  for (const [top, { content: cells = [] }] of rows.entries()) {
    let left = 0;
    for (const cell of cells) {
      while (grid[top]?.[left]) left++;
      const { rowspan = 1, colspan = 1, align: side = null } = cell.attrs ?? {};
      for (const [down, row] of grid.slice(top, top + rowspan).entries()) {
        // The HTML standard limits a span to 1,000 columns.
        for (let across = 0; across < Math.min(colspan, 1_000); across++)
          row[left + across] =
            down + across === 0
              ? [...[...textBlocks([cell])].flatMap(anchorTags), ...phrases(flatten(cell), true)]
              : [];
      }
      if (top === 0) align[left] = side;
    }
  }
  const children = grid.map(
    (row): Md.TableRow => ({
      type: "tableRow",
      children: Array.from(row, (children = []) => ({ type: "tableCell", children })),
    }),
  );
  return { type: "table", align, children };
}

/** The blocks of a cell as lines. */
function flatten(node: JSONContent): JSONContent[] {
  const { type, content = [] } = node;
  if (type === "paragraph" || type === "heading") return content;
  const lines =
    type === "codeBlock"
      ? textOf(node)
          .split("\n")
          .map((text) => (text ? [{ type: "text", text, marks: [{ type: "code" }] }] : []))
      : content.map(flatten);
  return lines.flatMap((line, index) => (index > 0 ? [{ type: "hardBreak" }, ...line] : line));
}
