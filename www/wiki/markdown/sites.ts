/** Rewrites the containers and components of VitePress, Docusaurus and MkDocs as plain Markdown. */
import type * as Md from "mdast";
import { BLOCK_OPTION, BODY_INDENT, expandIndent, mkdocsOpening } from "./mkdocs.js";

const FENCE = /^(?:(?:[-*+]|\d+[.)])\s+)?(`{3,}(?=[^`]*$)|~{3,})\s*(.*)$/;
const QUOTE = /^\s*> ?/;
const BULLET = /^(?:[-*+]|\d+[.)]) {1,4}/;
/** The text of a definition list, whose further blocks are indented. */
const DEFINITION = /^: {3}(?=\S)/;
const CONTAINER = /^(:{3,})\s*([a-z][\w-]{0,39})(?=$|[\s[{])\s*(.*)$/i;
const CALLOUTS = /^(tip|note|info|warning|danger|caution|important|details)$/i;
/** These containers only group their content. */
const GROUPS = /^(code-group|raw|v-pre|tabs)$/i;
const ATTRIBUTES = String.raw`(?:[^<>"'{}]|"[^"]*"|'[^']*'|\{(?:[^{}]|\{(?:[^{}]|\{[^{}]*\})*\})*\})*`;
const OPENING = new RegExp(String.raw`^<([A-Z][a-z]\w*|details|summary)(?=[\s>/])(${ATTRIBUTES})>`);
const DIRECTIVE = /^<!--\s*(truncate|prettier-ignore|markdownlint-|eslint-|#(end)?region)[^>\n]*-->/;
/** Lines that only the site's build understands. */
const BUILD_ONLY = [
  /^import\s(?:[\w\s{},*$]+\sfrom\s)?(["'])[^"'\n]+\1;?(?=[ \t]*(\n|$|import\s))/,
  /^export\s(?:const\s\w+\s=|(?:default\s)?function\s\w+\().*?(?=\n\n(?![ \t])|$)/s,
  /^<style>.*?<\/style>/s,
  /^<(script|style)\s[^>]*\b(setup|scoped|module(?!["']))\b[^>]*>.*?<\/\1>/s,
  /^\{\/\*.*?\*\/\}/s,
  /^\[\[toc\]\](?=[ \t]*(\n|$))/i,
  DIRECTIVE,
  // A component that has no text, such as a table of contents.
  /^<[A-Z]\w*[a-z]\w*(\s[^<>"']*)?\/>(?=[ \t]*(\n|$))/,
];
/** VitePress and MkDocs put a Markdown file or a code file in the place of these lines. */
const INCLUDE = /^(?:<!--\s*@include:\s*|<<<\s+|-+8<-+\s+["'])@?([^\s<>{#]+\.\w+)/;
/** Docusaurus imports a Markdown file as a component. */
const PARTIAL = /^import (\w+) from ["'](?:@site)?([^"'<>]+\.mdx?)["']/gm;
/** A label or a component around a few words. */
const WRAPPED = /(`+)[^`]*\1|(?<!\\)<([A-Z][a-z]\w*|div(?= class))(?![^<>]*\bid=)(?:\s[^<>]*)?>([^<>]+)<\/\2>/g;
const BADGE = /(`+)[^`]*\1|<Badge\b([^<>]*?)(?:\/>|>([^<>]*)<\/Badge>)/g;
const CELL_LIST = /(`+)[^`]*\1|<ul>\s*(<li>(?:(?!<ul>).)*?)<\/ul>/g;
/** A tag or a statement is looked for in this many lines. */
const MAX_LINES = 100;
const MAX_DEPTH = 20;

interface Frame {
  /** The colons, slashes or tag that end it. Empty if it ends with its indentation. */
  end: string;
  isQuote: boolean;
  /** The indentation of its first line, and of its content. MDX has no indented code, so authors indent content freely. */
  margin: number;
  indent?: number;
}

const indentOf = (line: string): number => line.length - line.trimStart().length;
const attribute = (attributes: string, name: string): string | undefined =>
  new RegExp(`(?:^|\\s)${name}=(["'])(.*?)\\1`).exec(attributes)?.[2];
const escaped = (text: string): string => text.replace(/[\\*_[\]<]/g, "\\$&");
const bold = (text = ""): string => (text.trim() ? `**${text.trim()}**` : "");

/** `tree` is the parsed `source`. Adds to `notes` what it leaves out. */
export function plainMarkdown(tree: Md.Root, source: string, notes: Set<string>): string {
  return new Rewriter(tree, source, notes).run();
}

class Rewriter {
  readonly #lines: string[];
  readonly #output: string[] = [];
  readonly #frames: Frame[] = [];
  /** The indexes of the lines that CommonMark reads as code or as a comment. */
  readonly #literal = new Set<number>();
  /** Those of them that start a code block with a language. */
  readonly #fenceStarts = new Set<number>();
  /** The index of the last line that has each closing tag, or closing colons. */
  readonly #lastEnds = new Map<string, number>();
  /** The path of each imported Markdown file, by the name of its component. */
  readonly #partials = new Map<string | undefined, string | undefined>();
  #at = 0;
  #fence = "";
  /** The fence of an `mdx-code-block`, whose content is not code. */
  #mdxFence = "";

  constructor(
    tree: Md.Root,
    source: string,
    private readonly notes: Set<string>,
  ) {
    this.#lines = source.split("\n");
    for (const [at, line] of this.#lines.entries())
      for (const [end] of line.trimEnd().matchAll(/<\/\w+>|:::$|\/{3}$/g)) this.#lastEnds.set(end, at);
    for (const [, name, path] of source.matchAll(PARTIAL)) this.#partials.set(name, path);
    const pending: Md.Nodes[] = [tree];
    for (const node of pending) {
      if ("children" in node) for (const child of node.children) pending.push(child);
      const isCode = node.type === "code" && node.lang !== "mdx-code-block";
      const html = node.type === "html" ? node.value.trim() : "";
      const isVerbatim = /^<(!--|pre\b|script>)/.test(html) && !DIRECTIVE.test(html) && !INCLUDE.test(html);
      if (!node.position || !(isCode || isVerbatim)) continue;
      if (isCode && node.lang) this.#fenceStarts.add(node.position.start.line - 1);
      for (let line = node.position.start.line; line <= node.position.end.line; line++) this.#literal.add(line - 1);
    }
  }

  run(): string {
    while (this.#at < this.#lines.length) this.#line(this.#leaveIndented(this.#lines[this.#at] as string));
    return this.#output.join("\n");
  }

  /** Each call takes at least a part of a line. */
  #line(line: string): void {
    const [text, margin, frame] = [line.trim(), indentOf(line), this.#frames.at(-1)];
    const [, fence = "", info = ""] = FENCE.exec(text) ?? [];
    if (frame && text && !this.#fence) frame.indent = Math.min(frame.indent ?? Infinity, margin);
    if (this.#fence || (!frame && this.#literal.has(this.#at))) {
      if (!this.#fence && this.#fenceStarts.has(this.#at)) this.#caption(text, margin);
      if (text === fence && fence.startsWith(this.#fence)) this.#fence = "";
      this.#emit(line);
    } else if (fence && (info === "mdx-code-block" || text === this.#mdxFence)) {
      this.#mdxFence = info ? fence : "";
      this.#emit("");
    } else if (fence) {
      this.#caption(text, margin);
      this.#fence = fence;
      this.#emit(line);
    } else if (
      this.#close(text, margin) ||
      this.#container(text, margin) ||
      this.#mkdocs(text, line) ||
      this.#definition(text, margin) ||
      this.#quote(text, margin) ||
      this.#include(text, margin) ||
      this.#component(text, margin)
    )
      return;
    else this.#emit(inline(line));
    this.#at++;
  }

  /** Ends the frames whose indentation the line lacks. Returns the line, with spaces for the indentation of the others. */
  #leaveIndented(line: string): string {
    const width = line.trim() ? indentOf(expandIndent(line)) : Infinity;
    const depth = this.#frames.findIndex(({ end, margin }) => !end && width <= margin);
    // Authors often leave the lines of a code block unindented.
    if (depth >= 0 && !this.#fence) {
      this.#frames.length = depth;
      this.#emit("");
    }
    const inner = this.#frames.filter(({ end }) => !end).at(-1);
    return inner ? expandIndent(line, inner.margin + BODY_INDENT) : line;
  }

  #mkdocs(text: string, line: string): boolean {
    const [bullet = ""] = BULLET.exec(text) ?? [];
    const margin = indentOf(expandIndent(line)) + bullet.length;
    const hasBody = (): boolean => {
      const next = this.#lines.slice(this.#at + 1, this.#at + MAX_LINES).find((it) => it.trim());
      return indentOf(expandIndent(next ?? "")) > margin;
    };
    const opening = mkdocsOpening(text.slice(bullet.length), hasBody);
    if (!opening || (opening.end && !this.#endsLater("///")) || this.#frames.length > MAX_DEPTH) return false;
    this.#open(opening.end, margin, opening.callout, opening.title, bullet);
    this.#at++;
    while (opening.end && BLOCK_OPTION.test(this.#lines[this.#at]?.slice(margin) ?? ""))
      this.notes.add(`Code for the site's build was left out: ${this.#lines[this.#at++]?.trim()}`);
    return true;
  }

  /** From a note or a tab on, a quote is read as an indented frame. */
  #quote(text: string, margin: number): boolean {
    const isOpening = text.startsWith(">") && mkdocsOpening(text.slice(1).trim(), () => false);
    if (!isOpening || this.#frames.length > MAX_DEPTH) return false;
    const indent = margin + BODY_INDENT;
    for (let at = this.#at; QUOTE.test(this.#lines[at] ?? ""); at++)
      this.#lines[at] = (this.#lines[at] as string).replace(QUOTE, " ".repeat(indent));
    this.#frames.push({ end: "", margin, indent, isQuote: true });
    return true;
  }

  #definition(text: string, margin: number): boolean {
    if (!DEFINITION.test(text) || this.#frames.length > MAX_DEPTH) return false;
    this.#open("", margin, "");
    return this.#take(":", margin + BODY_INDENT);
  }

  /** A fence can name its file, or its tab in a code group. */
  #caption(text: string, margin: number): void {
    const label = /^[`~]/.test(text) && (attribute(text, "title") ?? /^[^=]*?(?:=\d+\s*)?\[(.+)\]/.exec(text)?.[1]);
    if (label) this.#paragraph(margin, bold(escaped(label)));
  }

  #include(text: string, margin: number): boolean {
    const path = INCLUDE.exec(text)?.[1] ?? this.#partials.get(/^<(\w+)\s*\/>$/.exec(text)?.[1]);
    if (!path) return false;
    this.notes.add(`An included file became a link: ${text}`);
    this.#paragraph(margin, `[${escaped(path.replace(/.*\//, ""))}](<${path}>)`);
    return this.#take(text, margin);
  }

  #close(text: string, margin: number): boolean {
    const ends = this.#frames.map(({ end }) => end);
    const [colons] = /^:{3,}$/.exec(text) ?? [];
    const isEnd = (end: string): boolean =>
      colons
        ? end === colons || (!ends.includes(colons) && end[0] === ":")
        : end[0] === "<"
          ? text.startsWith(end)
          : end !== "" && text === end;
    const depth = ends.map(isEnd).lastIndexOf(true);
    if (depth >= 0) {
      this.#frames.length = depth;
      this.#emit("");
      return this.#take(colons ?? (ends[depth] as string), margin);
    }
    const end = ends.at(-1) ?? "";
    const at =
      end[0] === "<"
        ? text.replace(/`[^`]*`/g, (code) => " ".repeat(code.length)).indexOf(end)
        : end && text.endsWith(` ${end}`)
          ? text.length - end.length
          : -1;
    if (at < 0 || OPENING.test(text) || CONTAINER.test(text)) return false;
    this.#emit(" ".repeat(margin) + inline(text.slice(0, at)));
    return this.#take(text.slice(0, at), margin);
  }

  #container(text: string, margin: number): boolean {
    const [, end, kind = "", rest = ""] = CONTAINER.exec(text) ?? [];
    if (!end || !(CALLOUTS.test(kind) || this.#endsLater(":::")) || this.#frames.length > MAX_DEPTH) return false;
    // A formatter can join a whole container into one line.
    const isWhole = rest.endsWith(end);
    const title = isWhole
      ? ""
      : rest
          .replace(/\{(open|[.#][^{}]*)\}$/, "")
          .trim()
          .replace(/^\[(.*)\]$/, "$1");
    this.#open(end, margin, GROUPS.test(kind) ? "" : kind, inline(title));
    return this.#take(isWhole ? text.slice(0, -rest.length) : text, margin);
  }

  #component(text: string, margin: number): boolean {
    if (!/^(<|(im|ex)port\s|\{\/\*|\[\[)/.test(text) || this.#frames.length > MAX_DEPTH) return false;
    const ahead = this.#lines
      .slice(this.#at, this.#at + MAX_LINES)
      .join("\n")
      .trimStart();
    const unused = BUILD_ONLY.map((pattern) => pattern.exec(ahead)?.[0]).find(Boolean);
    if (unused) {
      this.notes.add(`Code for the site's build was left out: ${unused}`);
      return this.#take(unused, margin);
    }
    const [tag, name = "", attributes = ""] = OPENING.exec(ahead) ?? [];
    if (!tag || name === "Badge" || attributes.endsWith("/") || !this.#endsLater(`</${name}>`)) return false;
    if (name === "summary") {
      const [whole, title = ""] = /^<summary[^>]*>(.*?)<\/summary>/s.exec(ahead) ?? [];
      if (whole) this.#paragraph(margin, bold(title.replace(/<\/?(b|strong|p|h\d)>|\*\*/g, "").replace(/\s+/g, " ")));
      return whole !== undefined && this.#take(whole, margin);
    }
    const isKnown = /^(details|admonition|tabs|tabitem)$/i.test(name);
    // Another component is a container only if its tag has the line to itself.
    if (!isKnown && !/^[ \t]*\n/.test(ahead.slice(tag.length))) return false;
    if (!isKnown) this.notes.add(`A component was replaced by its content: ${tag}`);
    const kind = /^details$/i.test(name)
      ? "details"
      : name === "Admonition"
        ? (attribute(attributes, "type") ?? "note")
        : "";
    const title = ["label", "title", "summary", "value"].map((key) => attribute(attributes, key)).find(Boolean);
    this.#open(`</${name}>`, margin, kind, title);
    return this.#take(tag, margin);
  }

  #endsLater(end: string): boolean {
    return (this.#lastEnds.get(end) ?? -1) >= this.#at;
  }

  /** Without a `callout`, the content joins the text around it. */
  #open(end: string, margin: number, callout: string, title = "", bullet = ""): void {
    this.#emit("");
    this.#emit(bullet.padStart(margin) + (callout ? `> [!${callout.toLowerCase()}] ${title}` : bold(title)));
    this.#frames.push({ end, margin, isQuote: callout !== "", ...(!end && { indent: margin + BODY_INDENT }) });
    this.#emit("");
  }

  /** Skips `part`, which starts the current line. The rest of its last line is read next. */
  #take(part: string, margin: number): true {
    const lines = part.split("\n");
    this.#at += lines.length - 1;
    const rest = (this.#lines[this.#at] ?? "").trimStart().slice(lines.at(-1)?.trimStart().length).trim();
    if (rest) this.#lines[this.#at] = " ".repeat(margin) + rest;
    else this.#at++;
    return true;
  }

  #paragraph(margin: number, text: string): void {
    for (const line of ["", " ".repeat(margin) + text, ""]) this.#emit(line);
  }

  #emit(line: string): void {
    const wrap = (text: string, { margin, indent = margin, isQuote }: Frame): string =>
      " ".repeat(margin) + (isQuote ? "> " : "") + text.slice(Math.min(indent, indentOf(text)));
    this.#output.push(this.#frames.reduceRight(wrap, line));
  }
}

function inline(line: string): string {
  const badge = (whole: string, code?: string, attributes = "", content?: string): string => {
    const text = !code && (attribute(attributes, "text") ?? content);
    return text ? `(${text})` : whole;
  };
  const named = line.startsWith("#") ? line.replace(/\{\/\*\s*(#[^\s*]+)\s*\*\/\}\s*$/, "{$1}") : line;
  if (!named.includes("<")) return named;
  const unwrap = (whole: string, code: string | undefined, name: string, content: string): string =>
    code || (name === "div" && /^\s*</.test(line)) ? whole : name === "div" ? `(${content})` : content;
  const plain = named.replace(BADGE, badge).replace(WRAPPED, unwrap);
  return /^\s*\|/.test(plain) ? plain.replace(CELL_LIST, bullets) : plain;
}

/** A cell of a Markdown table has one line, so authors write its lists in HTML. */
function bullets(whole: string, code: string | undefined, items: string, at: number, row: string): string {
  if (code) return whole;
  const lines = items
    .split("<li>")
    .slice(1)
    .map((item) => `• ${item.replace("</li>", "").trim()}`);
  const [before, after] = [/\|\s*$/.test(row.slice(0, at)), /^\s*\|/.test(row.slice(at + whole.length))];
  return (before ? "" : "<br>") + lines.join("<br>") + (after ? "" : "<br>");
}
