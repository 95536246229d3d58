/** Converts between Markdown and page content. */
import { Extension, generateHTML, generateJSON, type JSONContent } from "@tiptap/core";
import { MarkdownManager } from "@tiptap/markdown";
import { Plugin } from "@tiptap/pm/state";
import { RawMarkdown, withEscapes } from "./markdown-escapes.js";
import { CONTENT } from "./schema.js";

const MAX_FILE_BYTES = 5 << 20;
const BLOCK_SYNTAX = /^ {0,3}(#{1,6} \S|[-*+] \S|\d{1,3}[.)] \S|> \S|```|\|? ?:?-{3,}:? ?\|)/m;
const INLINE_SYNTAX = /(^|\s)(\*\*\S[^*\n]{0,200}\*\*|`[^`\n]{1,200}`|!?\[[^\]\n]{0,200}\]\((https?:|mailto:|#\/))/;
const FRONT_MATTER = /^---\n([\w-]+:[\s\S]*?)\n---\n/;

const OTHER_TAG = /^<\/?(?!(?:a|b|br|code|del|em|i|img|s|strong|u)\b)[a-z][a-z\d-]*(?:\s[^<>]*)?\/?>/i;

/** Keeps a tag that is not formatting as text, as in "use a <button> here". The parser would drop it. */
const LiteralTags = Extension.create({
  name: "literalTag",
  markdownTokenizer: {
    name: "literalTag",
    level: "inline",
    start: "<",
    tokenize: (source) => {
      const raw = OTHER_TAG.exec(source)?.[0];
      return raw ? { type: "text", raw, text: raw } : undefined;
    },
  },
});

const manager = new MarkdownManager({ extensions: [...CONTENT, LiteralTags, RawMarkdown] });

/** The parser leaves a lone image outside any paragraph, which the schema does not allow. */
function wrapImages(node: JSONContent): JSONContent {
  if (!node.content || node.type === "paragraph" || node.type === "heading") return node;
  const content = node.content.map((child) =>
    child.type === "image" ? { type: "paragraph", content: [child] } : wrapImages(child),
  );
  return { ...node, content };
}

/** Markdown joins the lines of a paragraph. In pasted text, such as an address, they are meant to stay apart. */
function breakLines(node: JSONContent): JSONContent[] {
  if (node.type === "codeBlock") return [node];
  if (node.content) return [{ ...node, content: node.content.flatMap(breakLines) }];
  const parts = node.text?.split(/(\n)/).filter(Boolean);
  return parts?.map((text) => (text === "\n" ? { type: "hardBreak" } : { ...node, text })) ?? [node];
}

function fromMarkdown(markdown: string, { keepsLines = false } = {}): JSONContent {
  const { content = [] } = wrapImages(manager.parse(markdown));
  const doc = { type: "doc", content: keepsLines ? content.flatMap(breakLines) : content };
  // The pass through HTML fits the result to the schema and removes unsafe link targets.
  return generateJSON(generateHTML(doc, CONTENT), CONTENT);
}

/** The title becomes the first heading. */
export function toMarkdown(title: string, { content = [] }: JSONContent): string {
  const heading = { type: "heading", attrs: { level: 1 }, content: [{ type: "text", text: title }] };
  return `${manager.serialize({ type: "doc", content: [heading, ...content.map(withEscapes)] }).trimEnd()}\n`;
}

function decode(bytes: Uint8Array): string {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return new TextDecoder("utf-16le").decode(bytes);
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return new TextDecoder("utf-16be").decode(bytes);
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    return new TextDecoder("windows-1252").decode(bytes);
  }
}

/** Takes the title from a leading level 1 heading, or else from the file name. Front matter becomes a code block. */
export async function readMarkdownFile(file: File): Promise<{ title: string; content: JSONContent }> {
  if (file.size > MAX_FILE_BYTES) throw new Error(`${file.name} is larger than 5 MB. Split it into smaller files.`);
  const text = decode(new Uint8Array(await file.arrayBuffer())).replace(/\r\n?/g, "\n");
  if (text.includes("\0")) throw new Error(`${file.name} is not a text file. Choose a Markdown file.`);
  const blocks = fromMarkdown(text.replace(FRONT_MATTER, "```yaml\n$1\n```\n")).content ?? [];
  const index = FRONT_MATTER.test(text) ? 1 : 0;
  const { type, attrs, content = [] } = blocks[index] ?? {};
  const isTitle = type === "heading" && attrs?.level === 1 && content.every((node) => node.type === "text");
  const heading = isTitle ? content.map((node) => node.text).join("") : "";
  if (heading) blocks.splice(index, 1);
  return { title: heading || file.name.replace(/\.\w+$/, ""), content: { type: "doc", content: blocks } };
}

/** Converts pasted Markdown. Pasting with Shift held, or into code, keeps the text as it is. */
export const MarkdownPaste = Extension.create({
  name: "markdownPaste",
  addProseMirrorPlugins() {
    const { editor } = this;
    let isShiftHeld = false;
    const trackShift = (_: unknown, event: KeyboardEvent): void => {
      isShiftHeld = event.shiftKey && event.key !== "Insert";
    };
    const handlePaste = (_: unknown, { clipboardData }: ClipboardEvent): boolean => {
      if (!clipboardData || clipboardData.types.includes("text/html")) return false;
      if (isShiftHeld || editor.isActive("codeBlock") || editor.isActive("code")) return false;
      const text = clipboardData.getData("text/plain");
      if (!BLOCK_SYNTAX.test(text) && !INLINE_SYNTAX.test(text)) return false;
      const blocks = fromMarkdown(text, { keepsLines: true }).content ?? [];
      const inline = blocks.length === 1 && blocks[0]?.type === "paragraph" ? blocks[0].content : undefined;
      return editor.commands.insertContent(inline ?? blocks);
    };
    return [new Plugin({ props: { handlePaste, handleDOMEvents: { keydown: trackShift, keyup: trackShift } } })];
  },
});
