/** The HTML in Markdown that a page can represent. The reader keeps all other HTML as text. */
import type { JSONContent } from "@tiptap/core";
import { DOMParser } from "@tiptap/pm/model";
import { isUnsafe } from "../content/addresses.js";
import { SCHEMA } from "../content/schema.js";

export const MARK_OF_TAG: ReadonlyMap<string, string> = new Map(
  Object.entries({
    bold: ["b", "strong"],
    italic: ["i", "em"],
    underline: ["u"],
    strike: ["s", "del", "strike"],
    code: ["code", "kbd"],
    superscript: ["sup"],
    subscript: ["sub"],
    highlight: ["mark"],
    link: ["a"],
  }).flatMap(([mark, tags]) => tags.map((tag) => [tag, mark] as const)),
);

const LAYOUT = /^(p|div|center|span|br|hr|img|h[1-6]|[uo]l|li|blockquote|pre|table|thead|tbody|t[rdh])$/;

/** A template's content runs no script and loads nothing. */
function parse(html: string): DocumentFragment {
  const template = document.createElement("template");
  template.innerHTML = html;
  return template.content;
}

export const tagName = (html: string): string => /^<(\/?[a-z][a-z\d-]*)/i.exec(html)?.[1]?.toLowerCase() ?? "";

/** Returns a function that reads the attributes of one opening tag. */
export function attributesOf(tag: string): (name: string) => string | null {
  const element = parse(tag).firstElementChild;
  return (name) => element?.getAttribute(name) ?? null;
}

const hasContent = ({ type, content = [] }: JSONContent): boolean =>
  type === "text" || type === "image" || type === "horizontalRule" || content.some(hasContent);

/** Null if converting would lose a tag, a comment or a link. */
export function htmlBlocks(html: string): JSONContent[] | null {
  const names = Array.from(html.matchAll(/<\/?([!?]|[a-z][^\s/>]*)/gi), ([, name = ""]) => name.toLowerCase());
  if (!names.every((name) => LAYOUT.test(name) || MARK_OF_TAG.has(name))) return null;
  const fragment = parse(html);
  for (const link of fragment.querySelectorAll("a")) {
    const href = link.getAttribute("href");
    if (!href || isUnsafe(href)) return null;
  }
  const doc: JSONContent = DOMParser.fromSchema(SCHEMA).parse(fragment).toJSON();
  return hasContent(doc) ? structuredClone(doc.content ?? []) : null;
}
