/** Names the syntax of other tools that stays in a page as text. */
import type { JSONContent } from "@tiptap/core";
import { descendants } from "../content/addresses.js";

/** Each pattern captures the name of its tag, if the syntax has names. */
const FOREIGN_SYNTAX = [
  // A tag of GitBook, Liquid or Jinja. Its closing tag needs no note.
  /(?<!\{)\{%-?\s*(?![\s-]|end)(\w*).{0,500}?%\}/g,
  // A shortcode of Hugo.
  /\{\{[<%]\s*(?![\s/])([\w/-]*).{0,500}?[>%]\}\}/g,
  // A variable of a template.
  /\{\{(?![<%]).{1,500}?\}\}/g,
  // The attributes of kramdown or Python-Markdown.
  /\{:[^{}]{1,200}\}/g,
  // A container or a directive.
  /(?<!\S):{3,} ?\{?([a-z][\w.-]*)\}?/gi,
];

const outsideCode = ({ text, marks }: JSONContent): string =>
  text === undefined || marks?.some(({ type }) => type === "code") ? " " : text;

/** Returns the first use of each kind of syntax, as it is written. */
export function unconvertedSyntax(blocks: JSONContent[]): string[] {
  const found = new Map<string, string>();
  for (const { type, content = [] } of descendants({ content: blocks })) {
    if (type !== "paragraph" && type !== "heading") continue;
    const text = content.map(outsideCode).join("");
    for (const [kind, pattern] of FOREIGN_SYNTAX.entries()) {
      for (const [written, name = ""] of text.matchAll(pattern)) {
        const key = `${kind} ${name}`;
        if (!found.has(key)) found.set(key, written);
      }
    }
  }
  return [...found.values()];
}
