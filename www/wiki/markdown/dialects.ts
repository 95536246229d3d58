/** Rewrites the constructs of Obsidian, GitHub, Notion and Azure DevOps, so that the reader can convert them. */
import type * as Md from "mdast";
import { proseOf, replaceSpans } from "./tree.js";

declare module "mdast" {
  interface BlockquoteData {
    /** The kind of a callout, such as `warning`. */
    callout?: string;
  }
}

const CALLOUT = /^\[!([\p{L}\d_-]{1,40})(?:\|[^\]\n]*)?\][+-]?[ \t]*/u;
const SIZED_IMAGE = /(!\[[^\]\n]{0,500}\]\(\S{1,2000}) =(?:\d+x\d*|x\d+)\)/g;
const BLOCK_ID = /(?:^|\s+)\^([A-Za-z\d-]+)$/;

/** Splits phrases at their first line end. */
function firstLine(phrases: Md.PhrasingContent[]): [Md.PhrasingContent[], Md.PhrasingContent[]] {
  const at = phrases.findIndex((node) => node.type === "break" || (node.type === "text" && node.value.includes("\n")));
  const node = phrases[at];
  if (!node) return [phrases, []];
  const [, before = "", after = ""] = (node.type === "text" && /^(.*?)\n(.*)$/s.exec(node.value)) || [];
  const text = (value: string): Md.Text[] => (value ? [{ type: "text", value }] : []);
  return [
    [...phrases.slice(0, at), ...text(before)],
    [...text(after), ...phrases.slice(at + 1)],
  ];
}

/** Turns `> [!warning] Title` into a callout with a bold first line. `source` shows whether the bracket was escaped. */
export function markCallout(quote: Md.Blockquote, source: string): void {
  const [first, ...others] = quote.children;
  const [lead, ...phrases] = first?.type === "paragraph" ? first.children : [];
  if (lead?.type !== "text" || source[lead.position?.start.offset ?? 0] !== "[") return;
  const [marker, callout] = CALLOUT.exec(lead.value) ?? [];
  if (!marker || !callout) return;
  const value = lead.value.slice(marker.length);
  const [title, body] = firstLine(value ? [{ type: "text", value }, ...phrases] : phrases);
  const lines: Md.PhrasingContent[][] = [title.length > 0 ? [{ type: "strong", children: title }] : [], body];
  const paragraphs = lines.flatMap((children): Md.Paragraph[] =>
    children[0] ? [{ type: "paragraph", children }] : [],
  );
  quote.children = [...paragraphs, ...others];
  quote.data = { callout };
}

/** Notion writes a callout as Markdown between `<aside>` lines. Returns the text with a quoted callout for each. */
export function quoteAsides(markdown: string): string {
  const open: string[] = [];
  let fence: string | undefined;
  const lines = markdown.split("\n").map((line) => {
    const [, ticks] = /^\s*(`{3,})/.exec(line) ?? [];
    if (ticks && !fence) fence = ticks;
    else if (ticks && fence && ticks.length >= fence.length) fence = undefined;
    const [, indent = "", tag] = (!fence && /^(\s*)<(\/?aside)>\s*$/.exec(line)) || [];
    if (tag === "aside") open.push(indent);
    const isEnd = tag === "/aside" && open.pop() !== undefined;
    let text = tag === "aside" ? `${indent}[!note]` : isEnd ? "" : line;
    for (const margin of [...open].reverse())
      text = `${margin}> ${text.startsWith(margin) ? text.slice(margin.length) : text}`;
    return text;
  });
  return open.length > 0 ? markdown : lines.join("\n");
}

/** Returns the text with `|` escaped in the wikilinks of its tables, where it would end a cell. */
export function escapeTablePipes(tree: Md.Root, markdown: string): string {
  let [result, from] = ["", 0];
  for (const { type, position } of tree.children) {
    if (type !== "table") continue;
    const [start = 0, end = 0] = [position?.start.offset, position?.end.offset];
    const table = markdown.slice(start, end).replace(/\[\[[^[\]\n]+\]\]/g, (link) => link.replace(/(?<!\\)\|/g, "\\|"));
    result += markdown.slice(from, start) + table;
    from = end;
  }
  return result + markdown.slice(from);
}

/** Azure DevOps writes `![](a.png =500x)`, which is no image in CommonMark. Returns the text without such sizes. */
export function withoutImageSizes(tree: Md.Root, markdown: string, notes: Set<string>): string {
  const result = replaceSpans(markdown, proseOf(tree), (text) => text.replace(SIZED_IMAGE, "$1)"));
  if (result !== markdown) notes.add("The size after an image's address was left out.");
  return result;
}

/** Turns each pair of Obsidian's `==` into `<mark>` tags. A comparison such as `x==1` starts no pair. */
export function withHighlights(phrases: Md.PhrasingContent[]): Md.PhrasingContent[] {
  const parts = phrases.flatMap((node): Md.PhrasingContent[] =>
    node.type === "text"
      ? node.value.split(/(?<!=)(==)(?!=)/).flatMap((value) => (value ? [{ type: "text", value }] : []))
      : [node],
  );
  const touches = (node: Md.PhrasingContent | undefined, space: RegExp): boolean =>
    node !== undefined && !(node.type === "text" && space.test(node.value));
  const endsInWord = (node?: Md.PhrasingContent): boolean => node?.type === "text" && /\w$/.test(node.value);
  let open = -1;
  for (const [at, node] of parts.entries()) {
    if (node.type !== "text" || node.value !== "==") continue;
    if (open >= 0 && touches(parts[at - 1], /\s$/)) {
      parts[open] = { type: "html", value: "<mark>" };
      parts[at] = { type: "html", value: "</mark>" };
      open = -1;
    } else if (touches(parts[at + 1], /^\s/) && !endsInWord(parts[at - 1])) open = at;
  }
  return parts;
}

/** Removes the `^id` with which Obsidian names a paragraph, and returns the id. */
export function takeBlockId({ children }: Md.Paragraph): string | undefined {
  const last = children.at(-1);
  if (last?.type !== "text") return undefined;
  const tail = last.value.slice(-100);
  const [marker, id] = BLOCK_ID.exec(tail) ?? [];
  // `*x*^2` is a power.
  if (!marker || (marker.startsWith("^") && children.length > 1)) return undefined;
  last.value = last.value.slice(0, -marker.length);
  return id;
}
