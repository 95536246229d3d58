/** Converts a page's inline content, a flat list of marked text, to Markdown's nested phrases. */
import type { JSONContent } from "@tiptap/core";
import type * as Md from "mdast";

export type Mark = NonNullable<JSONContent["marks"]>[number];

/** A link needs text to mark. This zero-width space stands in for the text of `[](address)`. */
export const EMPTY_LINK = "\u200b";

/** Outermost first. Code is always innermost. */
const NESTING = ["link", "italic", "bold", "strike", "underline", "highlight", "superscript", "subscript"];
/** The marks that Markdown can write only as HTML. */
const TAGS: Record<string, string> = { underline: "u", highlight: "mark", superscript: "sup", subscript: "sub" };
const PHRASES = { italic: "emphasis", bold: "strong", strike: "delete" } as const;
const LINE_BREAK: Md.Html = { type: "html", value: "<br>" };

interface Piece {
  leaf: Md.PhrasingContent;
  marks: Mark[];
}

/** `isOneLine` is for headings and table cells, where a line break must be written as HTML. */
export function phrases(nodes: JSONContent[] = [], isOneLine = false): Md.PhrasingContent[] {
  const content = nest(nodes.map((node) => piece(node, isOneLine)));
  // Markdown has no line break at the end of a paragraph, or before a tag.
  for (let at = content.length - 1; at >= 0; at--) {
    if (content[at]?.type === "break" && (content[at + 1]?.type ?? "html") === "html") content[at] = LINE_BREAK;
  }
  return content;
}

function piece({ type, text = "", attrs = {}, marks = [] }: JSONContent, isOneLine: boolean): Piece {
  if (type === "hardBreak") return { leaf: isOneLine ? LINE_BREAK : { type: "break" }, marks: [] };
  if (type === "image") {
    const link = { type: "link", attrs: { href: attrs.href, title: attrs.linkTitle } };
    const leaf = { type, url: attrs.src ?? "", alt: attrs.alt, title: attrs.title } as const;
    return { leaf, marks: typeof attrs.href === "string" ? [link] : [] };
  }
  return {
    leaf: { type: marks.some(({ type }) => type === "code") ? "inlineCode" : "text", value: text },
    marks: NESTING.flatMap((name) => marks.filter(({ type }) => type === name)),
  };
}

const isSame = (a: Mark, b: Mark): boolean =>
  a.type === b.type && a.attrs?.href === b.attrs?.href && (a.attrs?.title ?? null) === (b.attrs?.title ?? null);

const has = (piece: Piece | undefined, mark: Mark): boolean =>
  piece?.marks.some((other) => isSame(mark, other)) ?? false;

/** Where the run of `mark` that starts at `from` ends. It never ends inside a link, which would split the link. */
function runEnd(pieces: Piece[], from: number, mark: Mark): number {
  let end = from;
  while (has(pieces[end], mark)) end++;
  const link = pieces[end]?.marks.find(({ type }) => type === "link");
  while (link && end > from && has(pieces[end - 1], link)) end--;
  return end;
}

function nest(pieces: Piece[]): Md.PhrasingContent[] {
  const content: Md.PhrasingContent[] = [];
  for (let at = 0; at < pieces.length; ) {
    const { leaf, marks } = pieces[at] as Piece;
    const [run] = marks.map((mark) => ({ mark, end: runEnd(pieces, at, mark) })).sort((a, b) => b.end - a.end);
    const inner = pieces
      .slice(at, run?.end ?? at)
      .map(({ leaf, marks }) => ({ leaf, marks: marks.filter(({ type }) => type !== run?.mark.type) }));
    for (const node of run ? wrap(run.mark, nest(inner)) : [leaf]) {
      const last = content.at(-1);
      const joins = (node.type === "text" || node.type === "inlineCode") && last?.type === node.type;
      if (joins) content[content.length - 1] = { ...node, value: last.value + node.value };
      else content.push(node);
    }
    at = run?.end ?? at + 1;
  }
  return content;
}

function wrap({ type, attrs }: Mark, children: Md.PhrasingContent[]): Md.PhrasingContent[] {
  const tag = TAGS[type];
  if (tag) return [{ type: "html", value: `<${tag}>` }, ...children, { type: "html", value: `</${tag}>` }];
  const [first, last] = [children[0], children.at(-1)];
  if (type === "link") {
    const isEmpty = children.length === 1 && first?.type === "text" && first.value === EMPTY_LINK;
    return [{ type, url: attrs?.href ?? "", title: attrs?.title, children: isEmpty ? [] : children }];
  }
  // Emphasis cannot start or end with white space, so that goes outside.
  const [before, after] = [takeSpace(first, "trimStart"), takeSpace(last, "trimEnd")];
  const inner = children.filter((node) => node.type !== "text" || node.value);
  const phrase = { type: PHRASES[type as keyof typeof PHRASES], children: inner };
  return [...before, ...(inner.length > 0 ? [phrase] : []), ...after];
}

/** Trims a text node in place, and returns the removed white space. */
function takeSpace(node: Md.PhrasingContent | undefined, trim: "trimStart" | "trimEnd"): Md.Text[] {
  if (node?.type !== "text") return [];
  const { value: whole } = node;
  node.value = whole[trim]();
  const value = trim === "trimEnd" ? whole.slice(node.value.length) : whole.slice(0, whole.length - node.value.length);
  return value ? [{ type: "text", value }] : [];
}
