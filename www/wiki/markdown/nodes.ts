/** Helpers for the nodes of a page that Markdown is read into and written from. */
import type { JSONContent } from "@tiptap/core";
import type { Mark } from "./marks.js";

/** Not in the schema. The import replaces each such node with a link, an image or its text. */
export const WIKI_LINK = "wikiLink";

export const textOf = ({ text, content = [] }: JSONContent): string => text ?? content.map(textOf).join("");

export const codeBlock = (text: string, language: string | null): JSONContent => ({
  type: "codeBlock",
  attrs: { language },
  content: text ? [{ type: "text", text }] : [],
});

/** Text that is not Markdown. An empty line ends a paragraph, and every other line end stays. */
export function paragraphs(text: string): JSONContent[] {
  const parts = text.replace(/\r\n?/g, "\n").split(/\n{2,}/);
  return parts
    .filter((part) => part.trim())
    .map((part) => {
      const lines = part.split("\n").filter(Boolean);
      const content = lines.flatMap((line) => [{ type: "hardBreak" }, { type: "text", text: line }]);
      return { type: "paragraph", content: content.slice(1) };
    });
}

/** `source` includes the brackets. `text` is for titles, which are plain. */
export function wikiLink(source: string, marks: Mark[]): JSONContent {
  const written = source.replaceAll("\\|", "|");
  const parts = written.replace(/^!?\[\[|\]\]$/g, "").split("|");
  return {
    type: WIKI_LINK,
    text: parts.at(-1) ?? "",
    attrs: { written, parts: parts.map((part) => part.trim()) },
    marks,
  };
}
