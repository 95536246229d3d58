/** Converts CommonMark and GitHub Flavored Markdown to page content. */
import type { JSONContent } from "@tiptap/core";
import type * as Md from "mdast";
import { fromMarkdown } from "mdast-util-from-markdown";
import { gfmFromMarkdown } from "mdast-util-gfm";
import { gfm } from "micromark-extension-gfm";
import { isUnsafe } from "../content/addresses.js";
import { anchor, attachAnchors, inlineAnchorTags, isAnchoredHeading, withHeadingId } from "./anchors.js";
import { visibleText } from "./comments.js";
import {
  escapeTablePipes,
  markCallout,
  quoteAsides,
  takeBlockId,
  withHighlights,
  withoutImageSizes,
} from "./dialects.js";
import { attributesOf, htmlBlocks, MARK_OF_TAG, namesInHtml, tagName } from "./html.js";
import { escapeBackslashes, escapeDelimiters } from "./literals.js";
import { EMPTY_LINK, type Mark } from "./marks.js";
import { codeBlock, textOf, wikiLink } from "./nodes.js";
import { plainMarkdown } from "./sites.js";
import { VERBATIM_NODES, type Verbatim, verbatimSyntax } from "./syntax.js";
import { unconvertedSyntax } from "./unconverted.js";

const MAX_DEPTH = 100;
/** After a pair of delimiters is escaped, the remaining ones can form new pairs. */
const DELIMITER_PASSES = 5;
const QUOTED_LENGTH = 80;
const MARKS = { emphasis: "italic", strong: "bold", delete: "strike" };
const HTML_CONVERTED = "HTML was converted to page formatting, without its styles and alignment.";
const NOT_CONVERTED = "This syntax cannot be converted, and is kept as text:";
/** The address in a tag such as GitBook's `{% file src="plan.pdf" %}`. */
const TAG_ADDRESS = /^(.*?\s(?:src|url)=")([^"{}\n]+)(".*)$/s;

export type Dialect = "markdown" | "obsidian" | "notion";

export interface ReadOptions {
  /** With a dialect, the result can have wikilink nodes, which the caller must replace. */
  dialect?: Dialect | undefined;
  /** Markdown joins the lines of a paragraph. In pasted text, such as an address, they are meant to stay apart. */
  keepsLines?: boolean;
  /** The text need not be Markdown throughout, so commands, paths and names keep their signs. */
  keepsLiterals?: boolean;
  /** Whether only the wikilinks of an import suggest the dialect. */
  isGuessed?: boolean | undefined;
}

export interface Markdown {
  blocks: JSONContent[];
  /** Everything that the page cannot show as the Markdown means it. */
  notes: string[];
  /** Maps each of Obsidian's block ids, in lower case, to the text of the heading above the block. */
  blockIds: Map<string, string>;
}

/** Throws if the nesting is too deep. */
export function readMarkdown(markdown: string, options: ReadOptions = {}): Markdown {
  const { dialect } = options;
  const extensions = dialect ? [gfm(), verbatimSyntax(dialect === "obsidian")] : [gfm()];
  const parse = (text: string): Md.Root =>
    fromMarkdown(text, { extensions, mdastExtensions: [gfmFromMarkdown(), VERBATIM_NODES] });
  const siteNotes = new Set<string>();
  const comments = { parse, notes: siteNotes, isVault: dialect === "obsidian", isGuessed: options.isGuessed === true };
  const visible = visibleText(markdown, comments);
  const written = dialect === "notion" ? quoteAsides(visible) : visible;
  let [source, tree] = [written, parse(written)];
  const ofSites = (tree: Md.Root, text: string): string => plainMarkdown(tree, text, siteNotes);
  const ofImages = (tree: Md.Root, text: string): string => withoutImageSizes(tree, text, siteNotes);
  const rewrites = dialect ? [ofSites, ofImages, inlineAnchorTags, escapeTablePipes] : [inlineAnchorTags];
  if (options.keepsLiterals) rewrites.push(escapeBackslashes, ...Array(DELIMITER_PASSES).fill(escapeDelimiters));
  for (const rewrite of rewrites) {
    const next = rewrite(tree, source);
    if (next !== source) [source, tree] = [next, parse(next)];
  }
  const reader = new Reader(tree, source, options);
  const blocks = attachAnchors(reader.blocks(tree.children));
  const unconverted = unconvertedSyntax(blocks).map((syntax) => `${NOT_CONVERTED} ${quoted(syntax)}`);
  return { blocks, notes: [...siteNotes, ...reader.notes, ...unconverted], blockIds: reader.blockIds };
}

const paragraph = (content: JSONContent[] = []): JSONContent => ({ type: "paragraph", content });

/** A list item must start with a paragraph. */
const withLead = (blocks: JSONContent[]): JSONContent[] =>
  blocks[0]?.type === "paragraph" ? blocks : [paragraph(), ...blocks];

function withPrefix(text: string, blocks: JSONContent[]): JSONContent[] {
  const [first, ...rest] = withLead(blocks);
  return [paragraph([{ type: "text", text }, ...(first?.content ?? [])]), ...rest];
}

const withMark = (marks: Mark[], mark: Mark): Mark[] => [...marks.filter(({ type }) => type !== mark.type), mark];

function quoted(source: string): string {
  const line = source.replace(/\s+/g, " ");
  return line.length > QUOTED_LENGTH ? `${line.slice(0, QUOTED_LENGTH)}…` : line;
}

class Reader {
  readonly notes = new Set<string>();
  readonly blockIds = new Map<string, string>();
  #heading = "";
  /** The tags that only named a place, and whose closing tags are still to come. */
  readonly #unclosed: string[] = [];
  readonly #definitions = new Map<string, Md.Definition>();
  readonly #referenced = new Set<string>();

  constructor(
    tree: Md.Root,
    private readonly source: string,
    private readonly options: ReadOptions,
  ) {
    this.#findReferences(tree, 0);
  }

  blocks(nodes: Md.RootContent[]): JSONContent[] {
    return nodes.flatMap((node) => this.#block(node));
  }

  #findReferences(node: Md.Nodes, depth: number): void {
    if (depth > MAX_DEPTH) throw new Error(`The text is nested more than ${MAX_DEPTH} levels deep. Flatten it.`);
    if (node.type === "definition" && !this.#definitions.has(node.identifier))
      this.#definitions.set(node.identifier, node);
    if (node.type === "linkReference" || node.type === "imageReference") this.#referenced.add(node.identifier);
    if ("children" in node) for (const child of node.children) this.#findReferences(child, depth + 1);
  }

  #block(node: Md.RootContent): JSONContent | JSONContent[] {
    switch (node.type) {
      case "paragraph": {
        const value = this.source.slice(node.position?.start.offset, node.position?.end.offset);
        if (isAnchoredHeading(value)) return this.#block({ type: "html", value });
        const id = this.options.dialect === "obsidian" ? takeBlockId(node) : undefined;
        if (id) this.blockIds.set(id.toLowerCase(), this.#heading);
        const content = this.#inline(node.children, []);
        return id && content.length === 0 ? [] : paragraph(content);
      }
      case "heading": {
        const written = this.#inline(node.children, []);
        const content = withHeadingId(written);
        if (content !== written) this.notes.add("A {#name} at the end of a heading became its invisible anchor.");
        this.#heading = textOf({ content });
        return { type: "heading", attrs: { level: node.depth }, content };
      }
      case "thematicBreak":
        return { type: "horizontalRule" };
      case "blockquote": {
        markCallout(node, this.source);
        const content = this.blocks(node.children);
        return { type: "blockquote", attrs: { ...node.data }, content: content.length > 0 ? content : [paragraph()] };
      }
      case "code":
        return codeBlock(node.value.replace(/\r\n?/g, "\n"), [node.lang, node.meta].filter(Boolean).join(" ") || null);
      case "list":
        return this.#list(node);
      case "table":
        return this.#table(node);
      case "html": {
        const closing = /^\s*<(\/\w+)>\s*$/.exec(node.value)?.[1]?.toLowerCase() ?? "";
        if (this.#closes(closing) || closing === "/a") return [];
        const blocks = htmlBlocks(node.value);
        this.notes.add(blocks ? HTML_CONVERTED : `HTML is kept as a code block: ${quoted(node.value)}`);
        const names = namesInHtml(node.value);
        if (blocks && names.length > 0 && !node.value.includes("</")) this.#unclosed.push(tagName(node.value.trim()));
        const before = names.length > 0 ? [paragraph(names.map((name) => anchor(name)))] : [];
        return blocks ?? [...before, codeBlock(node.value, "html")];
      }
      case "footnoteDefinition":
        this.notes.add("Footnotes are kept as text.");
        return withPrefix(`[^${node.label}]: `, this.blocks(node.children));
      case "definition":
        if (!this.#referenced.has(node.identifier) || this.#definitions.get(node.identifier) !== node) {
          const title = node.title ? ` "${node.title}"` : "";
          this.notes.add(`An unused link definition was left out: [${node.label}]: ${node.url}${title}`);
        }
        return [];
      default:
        throw new Error(`Markdown of the kind "${node.type}" is not supported.`);
    }
  }

  /** The editor has separate lists for tasks, so a mixed list is split. */
  #list({ ordered, start, children }: Md.List): JSONContent[] {
    const lists: JSONContent[] = [];
    for (const { checked, children: blocks } of children) {
      const isTask = typeof checked === "boolean";
      let content = withLead(this.blocks(blocks));
      if (isTask && ordered) {
        this.notes.add("Checkboxes in a numbered list are kept as text.");
        content = withPrefix(checked ? "[x] " : "[ ] ", content);
      }
      const type = ordered ? "orderedList" : isTask ? "taskList" : "bulletList";
      if (lists.at(-1)?.type !== type) lists.push({ type, ...(ordered && { attrs: { start } }), content: [] });
      const item = type === "taskList" ? { type: "taskItem", attrs: { checked } } : { type: "listItem" };
      lists.at(-1)?.content?.push({ ...item, content });
    }
    return lists;
  }

  #table({ align, children: rows }: Md.Table): JSONContent {
    const length = rows.reduce((widest, { children }) => Math.max(widest, children.length), 0);
    if (length > (align?.length ?? 0)) this.notes.add("A table got more columns, because a row has extra cells.");
    const content = rows.map(({ children: cells }, row) => ({
      type: "tableRow",
      content: Array.from({ length }, (_, column) => ({
        type: row === 0 ? "tableHeader" : "tableCell",
        attrs: { align: align?.[column] ?? null },
        content: [paragraph(this.#inline(cells[column]?.children ?? [], []))],
      })),
    }));
    return { type: "table", content };
  }

  #inline(phrases: Md.PhrasingContent[], marks: Mark[]): JSONContent[] {
    const nodes = this.options.dialect === "obsidian" ? withHighlights(phrases) : phrases;
    const content: JSONContent[][] = [];
    const closings = pairTags(nodes);
    for (let at = 0; at < nodes.length; at++) {
      const [node, end] = [nodes[at] as Md.PhrasingContent, closings.get(at)];
      const mark = node.type === "html" && end !== undefined && markOfTag(node.value);
      const anchors = node.type === "html" ? this.#anchors(node) : [];
      content.push(anchors);
      if (mark) {
        if (!/^<(mark|su[bp]|u)>$/.test(node.value)) this.notes.add(HTML_CONVERTED);
        content.push(this.#marked(nodes.slice(at + 1, end), marks, mark));
        at = end;
      } else if (node.type === "html" && anchors.length > 0 && /^<(a|span|div)\s(?![^>]*\bhref\b)/i.test(node.value))
        this.#unclosed.push(tagName(node.value));
      else content.push(this.#phrase(node, marks));
    }
    return content.flat();
  }

  /** An anchor on a line of its own marks what follows, also if no empty line sets it apart from the text above. */
  #anchors({ value, position }: Md.Html): JSONContent[] {
    const { offset = 0, column = 1 } = position?.start ?? {};
    const names = namesInHtml(value);
    const startsLine =
      names.length > 0 && !/[^\s>]/.test(this.source.slice(offset - column + 1, offset).replace(/<[^<>]*>/g, ""));
    return names.map((name) => anchor(name, startsLine));
  }

  #closes(name: string): boolean {
    const at = name.startsWith("/") ? this.#unclosed.lastIndexOf(name.slice(1)) : -1;
    return at >= 0 && this.#unclosed.splice(at, 1).length > 0;
  }

  #marked(nodes: Md.PhrasingContent[], marks: Mark[], mark: Mark): JSONContent[] {
    const content = this.#inline(nodes, withMark(marks, mark));
    return content.length === 0 && mark.type === "link" ? this.#text(EMPTY_LINK, withMark(marks, mark)) : content;
  }

  #phrase(node: Md.PhrasingContent, marks: Mark[]): JSONContent[] {
    switch (node.type) {
      case "text":
        return this.#text(node.value, marks);
      case "inlineCode":
        return this.#text(node.value.replace(/\r\n?|\n/g, " "), withMark(marks, { type: "code" }));
      case "emphasis":
      case "strong":
      case "delete":
        return this.#marked(node.children, marks, { type: MARKS[node.type] });
      case "break":
        return [{ type: "hardBreak" }];
      case "link":
      case "linkReference": {
        const { url, title = null } = this.#target(node);
        if (!isUnsafe(url)) return this.#marked(node.children, marks, { type: "link", attrs: { href: url, title } });
        this.notes.add(`A link that could run a script is kept as text: ${quoted(url)}`);
        return [...this.#text("[", marks), ...this.#inline(node.children, marks), ...this.#text(`](${url})`, marks)];
      }
      case "image":
      case "imageReference": {
        const { url, title = null } = this.#target(node);
        return [image({ src: url, alt: node.alt ?? null, title }, marks)];
      }
      case "footnoteReference":
        return this.#text(`[^${node.label}]`, marks);
      case "html":
        return this.#tag(node.value, marks);
      case "verbatim":
        return this.#verbatim(node, marks);
    }
  }

  #verbatim({ kind, value }: Verbatim, marks: Mark[]): JSONContent[] {
    if (kind === "wikiLink") return [wikiLink(value, marks)];
    if (kind === "templateTag") return this.#templateTag(value, marks);
    this.notes.add("Formulas are kept as code.");
    return this.#text(value, withMark(marks, { type: "code" }));
  }

  /** The tag stays text. An address in it becomes a link, so that the import stores its file. */
  #templateTag(tag: string, marks: Mark[]): JSONContent[] {
    const [, before = "", href, after = ""] = TAG_ADDRESS.exec(tag) ?? [];
    if (!href || isUnsafe(href)) return this.#text(tag, marks);
    const linked = withMark(marks, { type: "link", attrs: { href, title: null } });
    return [...this.#text(before, marks), ...this.#text(href, linked), ...this.#text(after, marks)];
  }

  #target(node: Md.Link | Md.Image | Md.LinkReference | Md.ImageReference): Md.Resource {
    // The parser makes a reference only if its definition exists.
    return "url" in node ? node : (this.#definitions.get(node.identifier) as Md.Definition);
  }

  #tag(html: string, marks: Mark[]): JSONContent[] {
    const name = tagName(html);
    if (this.#closes(name)) return [];
    if (name === "br") return [{ type: "hardBreak" }];
    const attribute = name === "img" ? attributesOf(html) : null;
    if (attribute?.("src")) {
      this.notes.add(HTML_CONVERTED);
      const names = ["src", "alt", "title", "width", "height"];
      return [image(Object.fromEntries(names.map((name) => [name, attribute(name)])), marks)];
    }
    if (!name.startsWith("/")) this.notes.add(`HTML is kept as text: ${quoted(html)}`);
    return this.#text(html, marks);
  }

  #text(value: string, marks: Mark[]): JSONContent[] {
    const lines = value.split(/\r\n?|\n/);
    return (this.options.keepsLines ? lines : [lines.join(" ")]).flatMap((text, index) => [
      ...(index > 0 ? [{ type: "hardBreak" }] : []),
      ...(text ? [{ type: "text", text, marks }] : []),
    ]);
  }
}

function image(attrs: Record<string, string | null>, marks: Mark[]): JSONContent {
  const link = marks.find(({ type }) => type === "link")?.attrs;
  return { type: "image", attrs: { ...attrs, href: link?.href ?? null, linkTitle: link?.title ?? null } };
}

/** Maps the index of each opening HTML tag to the index of its closing tag. */
function pairTags(nodes: Md.PhrasingContent[]): Map<number, number> {
  const [pairs, open] = [new Map<number, number>(), new Map<string, number>()];
  for (const [index, node] of nodes.entries()) {
    const name = node.type === "html" ? tagName(node.value) : "";
    const start = name.startsWith("/") ? open.get(name.slice(1)) : undefined;
    if (start === undefined) open.set(name, index);
    else if (open.delete(name.slice(1))) pairs.set(start, index);
  }
  return pairs;
}

function markOfTag(tag: string): Mark | null {
  const type = MARK_OF_TAG.get(tagName(tag));
  if (type !== "link") return type ? { type } : null;
  const attribute = attributesOf(tag);
  const href = attribute("href");
  return href && !isUnsafe(href) ? { type, attrs: { href, title: attribute("title") } } : null;
}
