/** Removes Obsidian's `%%comments%%`, which its readers do not see. One can span several blocks, so this works on the source. */
import type * as Md from "mdast";
import { nodesOf, proseOf } from "./tree.js";

type Span = [from: number, to: number];

const MARK = "%%";
const LEFT_OUT = "Comments between %% were left out.";
const REST_LEFT_OUT = "A comment starts with %% and has no end, so the rest of the file was left out.";
const KEPT = "Text between %% is kept. If it is a private comment from Obsidian, delete it from the page.";

export interface CommentOptions {
  parse(text: string): Md.Root;
  notes: Set<string>;
  isVault: boolean;
  /** Whether the import has no `.obsidian` folder, and no mark of another tool. */
  isGuessed: boolean;
}

/**
 * Returns the text without its comments, if it is from Obsidian. Notebooks and format strings also use `%%`.
 * In a vault that is only guessed, a file is from Obsidian if it has a wikilink itself.
 */
export function visibleText(source: string, options: CommentOptions): string {
  const { parse, notes, isVault, isGuessed } = options;
  if (!source.includes(MARK)) return source;
  if (!isGuessed) return isVault ? withoutComments(source, options) : source;
  const tree = parse(source);
  const hasWikiLink = nodesOf(tree).some((node) => node.type === "verbatim" && node.kind === "wikiLink");
  if (isVault && hasWikiLink) return withoutComments(source, options);
  const prose = proseOf(tree).map(({ from, to }) => source.slice(from, to));
  if (prose.join(" ").split(MARK).length > 2) notes.add(KEPT);
  return source;
}

function withoutComments(source: string, { parse, notes, isGuessed }: CommentOptions): string {
  let text = source;
  let literals = literalSpans(parse(text));
  let [result, from, next] = ["", 0, 0];
  for (let open = text.indexOf(MARK); open >= 0; open = text.indexOf(MARK, Math.max(from, open + 1))) {
    while ((literals[next]?.[1] ?? Infinity) <= open) next += 1;
    if ((literals[next]?.[0] ?? Infinity) <= open || isEscaped(text, open)) continue;
    const close = text.indexOf(MARK, open + MARK.length);
    const margin = blankBefore(text, open);
    // In Obsidian, a `%%` that starts a line and has no partner hides the rest.
    if (close < 0 && (isGuessed || margin === null)) break;
    notes.add(close < 0 ? REST_LEFT_OUT : LEFT_OUT);
    const end = close < 0 ? text.length : close + MARK.length;
    const [start, stop] = withSpace(text, [open, end], margin);
    result += text.slice(from, Math.max(from, start));
    from = stop;
    while ((literals[next]?.[1] ?? Infinity) <= end) next += 1;
    if ((literals[next]?.[0] ?? Infinity) >= end) continue;
    // Code that starts inside the comment is no code, so the rest reads differently.
    text = result + text.slice(from);
    [from, open, next] = [result.length, -1, 0];
    literals = literalSpans(parse(text));
  }
  return result + text.slice(from);
}

/** A comment takes its lines with it if it is alone on them, and otherwise one of the spaces around it. */
function withSpace(text: string, [from, to]: Span, margin: number | null): Span {
  const after = /[ \t]*(\n|$)?/y;
  after.lastIndex = to;
  const [space = "", lineEnd] = after.exec(text) ?? [];
  if (margin !== null && lineEnd !== undefined) return [from - margin, to + space.length];
  const isDoubled = lineEnd === undefined && (margin !== null || text[from - 1] === " ");
  return [from, isDoubled ? to + space.length : to];
}

/** The number of blanks between the start of the line and `at`. Null if the line has other text there. */
function blankBefore(text: string, at: number): number | null {
  let start = at;
  while (text[start - 1] === " " || text[start - 1] === "\t") start -= 1;
  return start === 0 || text[start - 1] === "\n" ? at - start : null;
}

function isEscaped(text: string, at: number): boolean {
  let start = at;
  while (text[start - 1] === "\\") start -= 1;
  return (at - start) % 2 === 1;
}

/** The code and the formulas, in order. */
function literalSpans(root: Md.Root): Span[] {
  const spans: Span[] = [];
  const open: Md.Nodes[] = [root];
  for (let node = open.pop(); node; node = open.pop()) {
    const isFormula = node.type === "verbatim" && node.kind === "formula";
    if (isFormula || node.type === "code" || node.type === "inlineCode")
      spans.push([node.position?.start.offset ?? 0, node.position?.end.offset ?? 0]);
    if ("children" in node) for (const child of node.children) open.push(child);
  }
  return spans.sort(([one], [other]) => one - other);
}
