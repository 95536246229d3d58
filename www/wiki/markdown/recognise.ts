/** Tells Markdown from other plain text. A script, a diff and a YAML file also start lines with `#` and `-`. */
import type * as Md from "mdast";
import { fromMarkdown } from "mdast-util-from-markdown";
import { gfmFromMarkdown } from "mdast-util-gfm";
import { gfm } from "micromark-extension-gfm";
import { falseDelimiters } from "./literals.js";
import { nodesOf, spanOf } from "./tree.js";

const BLOCK_SYNTAX = /^ {0,3}(#{1,6} \S|[-*+] \S|\d{1,3}[.)] \S|> \S|```|\|? ?:?-{3,}:? ?\|)/m;
const INLINE_SYNTAX =
  /(^|\s)(\*\*\S[^*\n]{0,200}\*\*|`[^`\n]{1,200}`|!?\[[^\]\n]{0,200}\]\((https?:|mailto:|data:image\/|#\/))/;

function sourceOf(node: Md.Nodes, text: string): string {
  const { from, to } = spanOf(node);
  return text.slice(from, to);
}

/** Whether the node has a syntax that scripts and settings lack. */
function isOnlyMarkdown(node: Md.Nodes, text: string): boolean {
  switch (node.type) {
    case "table":
    case "image":
      return true;
    case "code":
      return sourceOf(node, text).startsWith("```");
    case "listItem":
      return typeof node.checked === "boolean";
    case "link":
      return sourceOf(node, text).startsWith("[") && /^(https?:|mailto:|#)/.test(node.url);
    case "strong":
      return sourceOf(node, text).startsWith("**") && falseDelimiters(node, text).length === 0;
    default:
      return false;
  }
}

const touches = (above: Md.Nodes | undefined, below: Md.Nodes): boolean =>
  above?.position?.end.line === (below.position?.start.line ?? 0) - 1;

/** Whether Markdown would drop an indentation or a sign that has a meaning in code. */
function isLaidOutAsCode(block: Md.RootContent, above: Md.RootContent | undefined, text: string): boolean {
  if (block.type === "paragraph") return /\n[ \t]+\S|[ \t]\\\r?\n/.test(sourceOf(block, text));
  if (block.type !== "list" || !touches(above, block)) return false;
  const isDiff = above?.type === "list" && !above.ordered && !block.ordered;
  const isYaml = above?.type === "paragraph" && !block.ordered && block.position?.start.column !== 1;
  return isDiff || isYaml;
}

/** Whether the node suggests Markdown, although a script could have the same text. */
function isMarkup(node: Md.Nodes, text: string): boolean {
  if (node.type === "heading") return node.depth > 1;
  if (node.type === "emphasis" || node.type === "delete") return falseDelimiters(node, text).length === 0;
  return node.type === "list" || node.type === "blockquote";
}

/** Whether the lines that start with `#` are the comments of a script. */
function hasComments(tree: Md.Root, text: string): boolean {
  const blocks = tree.children;
  const isHashLine = (block?: Md.RootContent): boolean => block?.type === "heading" && block.depth === 1;
  if (!blocks.some(isHashLine)) return false;
  const isAboveCommand = blocks.some(
    (block, at) => block.type === "paragraph" && isHashLine(blocks[at - 1]) && touches(blocks[at - 1], block),
  );
  const nodes = nodesOf(tree);
  const hasSignsOfCode = text.includes("\\") || nodes.some((node) => falseDelimiters(node, text).length > 0);
  const hasOtherMarkup = nodes.some((node) => isMarkup(node, text));
  return hasOtherMarkup ? isAboveCommand && hasSignsOfCode : isAboveCommand || hasSignsOfCode;
}

/** Whether the text is a script, a diff or a list of settings, which Markdown would damage. */
export function isCode(text: string): boolean {
  if (text.startsWith("#!")) return true;
  const tree = fromMarkdown(text, { extensions: [gfm()], mdastExtensions: [gfmFromMarkdown()] });
  if (nodesOf(tree).some((node) => isOnlyMarkdown(node, text))) return false;
  const hasCodeLayout = tree.children.some((block, at, blocks) => isLaidOutAsCode(block, blocks[at - 1], text));
  return hasCodeLayout || hasComments(tree, text);
}

export function isMarkdown(text: string): boolean {
  const hasSyntax = BLOCK_SYNTAX.test(text) || INLINE_SYNTAX.test(text);
  return hasSyntax && !isCode(text);
}
