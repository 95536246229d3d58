/** Reads the named places of a Markdown text, such as `<a name="setup">`, and gives them to the blocks that they mark. */
import type { JSONContent } from "@tiptap/core";
import type * as Md from "mdast";
import { NAMED_BLOCKS, withNames } from "../content/anchors.js";

/** Not in the schema. `attachAnchors` removes each such node. */
const ANCHOR = "anchor";

/** The tags at the start of an HTML block that only name a place, each alone on its line. */
const LEADING_TAGS =
  /^(?:[ \t]*<(a|span|div|p)(?![^>]*\bhref\b)(?=[^>\n]*\s(?:name|id)\s*=)\s[^>\n]*(?:\/>|>\s*<\/\1>|(?<=<a\s[^>]*)>)[ \t]*(?:\r?\n|$))+/i;
/** How Pandoc, kramdown, MkDocs and Docusaurus name a heading. Classes can follow the name. */
const HEADING_ID = /\s*\{:?\s*#([^\s{}]+)(?:\s+\.[\w-]+)*\s*\}\s*$/;

/** Markdown takes a line such as `<a name="x"></a><h2>Text</h2>` for a paragraph. */
export const isAnchoredHeading = (source: string): boolean => /^<a\s[^>]*>(<\/a>)?\s*<h[1-6]\b.*>$/is.test(source);

/** An anchor that `leadsOn` belongs to the next block, if no text follows it in its own. */
export const anchor = (name: string, leadsOn = false): JSONContent => ({ type: ANCHOR, attrs: { name, leadsOn } });

/** A tag alone on a line starts an HTML block, which swallows the Markdown below it. As a pair of inline tags it does not. */
export function inlineAnchorTags(tree: Md.Nodes, source: string): string {
  const [parts, pending]: [string[], Md.Nodes[]] = [[], [tree]];
  let done = 0;
  for (let node = pending.pop(); node; node = pending.pop()) {
    const [from = 0, to = 0] = [node.position?.start.offset, node.position?.end.offset];
    const tags = node.type === "html" && LEADING_TAGS.exec(source.slice(from, to))?.[0];
    if (tags) {
      parts.push(source.slice(done, from), tags.replace(/<\w+(\s[^>]*?)\s*\/?>(\s*<\/\w+>)?/g, "<a$1></a>"));
      done = from + tags.length;
    } else if (/^(root|blockquote|list|listItem)$/.test(node.type))
      for (const child of [...(node as Md.Parent).children].reverse()) pending.push(child);
  }
  return parts.join("") + source.slice(done);
}

/** Turns a final `{#name}` into an anchor. */
export function withHeadingId(content: JSONContent[]): JSONContent[] {
  const last = content.at(-1);
  const [written, name] = (last?.type === "text" && !last.marks?.length && HEADING_ID.exec(last.text ?? "")) || [];
  if (!written || !name || (content.length === 1 && written === last?.text)) return content;
  const text = last?.text?.slice(0, -written.length);
  return [...content.slice(0, -1), ...(text ? [{ ...last, text }] : []), anchor(name)];
}

export function* textBlocks(nodes: JSONContent[]): Generator<JSONContent> {
  for (const node of nodes) {
    if (NAMED_BLOCKS.includes(node.type ?? "")) yield node;
    else yield* textBlocks(node.content ?? []);
  }
}

export function nameBlock(block: JSONContent | undefined, names: string[]): void {
  if (block && names.length > 0) block.attrs = { ...block.attrs, anchors: withNames(block.attrs?.anchors, names) };
}

const isBlank = ({ type, text, marks }: JSONContent): boolean =>
  type === ANCHOR ||
  type === "hardBreak" ||
  (type === "text" && !/[^ \t]/.test(text ?? "") && !marks?.some(({ type }) => type === "code"));

/** Removes the anchors, with the white space between them and the block's edges. */
function withoutAnchors(content: JSONContent[]): JSONContent[] {
  const isSolid = content.map((node) => !isBlank(node));
  const kept = content
    .slice(isSolid.indexOf(true), isSolid.lastIndexOf(true) + 1)
    .filter(({ type }) => type !== ANCHOR);
  const [first, last] = [kept[0], kept.at(-1)];
  if (first?.text) first.text = first.text.replace(/^[ \t]+(?=[^ \t])/, "");
  if (last?.text) last.text = last.text.trimEnd() || last.text;
  return kept;
}

/** Replaces the anchor nodes by attributes. A paragraph that held only anchors goes, and names the block after it. */
export function attachAnchors(blocks: JSONContent[]): JSONContent[] {
  let [carried, last]: [string[], JSONContent | undefined] = [[], undefined];
  const visit = (nodes: JSONContent[], parent?: string): JSONContent[] =>
    nodes.filter((node, index) => {
      const { type = "", content = [] } = node;
      if (!NAMED_BLOCKS.includes(type)) {
        if (node.content) node.content = visit(content, type);
        // A quote cannot be empty.
        if (content.length > 0 && node.content?.length === 0) node.content = [{ type: "paragraph" }];
        return true;
      }
      const anchors = content.filter(({ type }) => type === ANCHOR);
      const end = content.map(isBlank).lastIndexOf(false);
      const isRequired = parent !== undefined && (nodes.length === 1 || (index === 0 && parent.endsWith("Item")));
      const isOnlyAnchors = anchors.length > 0 && end < 0 && type === "paragraph" && !isRequired;
      const leading = content.slice(end + 1).filter((it) => it.type === ANCHOR && (isOnlyAnchors || it.attrs?.leadsOn));
      const names = (some: JSONContent[]): string[] => some.map(({ attrs }) => attrs?.name);
      if (anchors.length > 0)
        node.content = type === "codeBlock" ? content.slice(anchors.length) : withoutAnchors(content);
      if (!isOnlyAnchors) {
        nameBlock(node, [...carried, ...names(anchors.filter((it) => !leading.includes(it)))]);
        [carried, last] = [[], node];
      }
      carried.push(...names(leading));
      return !isOnlyAnchors;
    });
  const attached = visit(blocks);
  nameBlock(last, carried);
  return attached;
}
