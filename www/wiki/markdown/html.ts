/** The HTML in Markdown that a page can represent. The reader keeps all other HTML as text. */
import type { JSONContent } from "@tiptap/core";
import { DOMParser } from "@tiptap/pm/model";
import { isUnsafe } from "../content/addresses.js";
import { SCHEMA } from "../content/schema.js";
import { anchor, textBlocks } from "./anchors.js";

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

const LAYOUT =
  /^(p|div|section|figure|figcaption|center|span|br|hr|img|h[1-6]|[uo]l|li|blockquote|pre|table|thead|tbody|t[rdh])$/;
/** Markdown between blank lines separates a wrapper's tags from its content. */
const ONLY_WRAPPERS = /^(\s*<\/?(p|div|section|figure|center|span|br)\b[^<>]*>)+\s*$/i;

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

/** The names by which a link can reach the element. */
const namesOf = (element: Element): string[] =>
  [element.id, element.localName === "a" ? element.getAttribute("name") : null].flatMap(
    // In `<a name=x/>`, the slash belongs to the value.
    (name) => name?.replace(/\/$/, "").replace(/\s+/g, " ").trim() || [],
  );

export const namesInHtml = (html: string): string[] =>
  /\b(id|name)\s*=/i.test(html) ? [...parse(html).querySelectorAll("*")].flatMap(namesOf) : [];

const hasContent = ({ type, content = [] }: JSONContent): boolean =>
  type === "text" || type === "image" || type === "horizontalRule" || content.some(hasContent);

/** Null if converting would lose a tag, a comment or a link. */
export function htmlBlocks(html: string): JSONContent[] | null {
  const names = Array.from(html.matchAll(/<\/?([!?]|[a-z][^\s/>]*)/gi), ([, name = ""]) => name.toLowerCase());
  if (!names.every((name) => LAYOUT.test(name) || MARK_OF_TAG.has(name))) return null;
  const fragment = parse(html);
  for (const link of fragment.querySelectorAll("a")) {
    const href = link.getAttribute("href");
    if (href ? isUnsafe(href) : namesOf(link).length === 0) return null;
  }
  const named = [...fragment.querySelectorAll("*")].filter((element) => namesOf(element).length > 0);
  const findPositions = named.map((element): { node: Node; offset: number; pos?: number } => {
    const node = element.parentNode as Node;
    return { node, offset: [...node.childNodes].indexOf(element) };
  });
  const parsed = DOMParser.fromSchema(SCHEMA).parse(fragment, { findPositions });
  const doc: JSONContent = structuredClone(parsed.toJSON());
  if (!hasContent(doc) && named.length === 0) return ONLY_WRAPPERS.test(html) ? [] : null;
  const content = hasContent(doc) ? (doc.content ?? []) : [];
  const ends: number[] = [];
  parsed.descendants((node, at) => void (node.isTextblock && ends.push(at + node.nodeSize)));
  const blocks = [...textBlocks(content)];
  for (const [index, element] of named.entries()) {
    const [anchors, { pos = 0 } = {}] = [namesOf(element).map((name) => anchor(name)), findPositions[index]];
    const block = blocks[ends.findIndex((end) => end > pos)];
    if (block) block.content = [...anchors, ...(block.content ?? [])];
    else content.push({ type: "paragraph", content: anchors });
  }
  return content;
}
