/** Converts between a file's front matter and a page's properties. */
import type { JSONContent } from "@tiptap/core";
import { parse as parseToml } from "smol-toml";
import { Document, isMap, isSeq, parseDocument, stringify, visit } from "yaml";
import { isUnsafe } from "../content/addresses.js";
import { isPropertyTable, paragraphOf } from "../content/properties.js";
import { codeBlock, wikiLink } from "./nodes.js";

const FENCES = [
  {
    language: "yaml",
    pattern: /^---[ \t]*\n([\s\S]*?)\n(?:---|\.\.\.)[ \t]*(?:\n|$)/,
    key: /^["']?[\p{L}_][^:\n]*:(\s|$)/mu,
  },
  { language: "toml", pattern: /^\+\+\+[ \t]*\n([\s\S]*?)\n\+\+\+[ \t]*(?:\n|$)/, key: /^\s*[\w."-]+\s*=/m },
];
/** The failsafe schema reads `title: 1.10` as text. */
const YAML = { schema: "failsafe", logLevel: "error" } as const;
/** A wikilink, a Markdown link, or a value that is one web address. */
const LINK = /(!?\[\[[^[\]\n]+\]\]|\[[^[\]\n]+\]\([^\s()]+\)|^https?:\/\/\S+$)/;

export interface FrontMatter {
  language: string;
  source: string;
  /** Null if the source is invalid. */
  fields: [name: string, value: unknown][] | null;
  comments: string[];
  body: string;
}

function readYaml(source: string): Pick<FrontMatter, "fields" | "comments"> {
  const document = parseDocument(source, YAML);
  if (document.errors.length > 0 || !isMap(document.contents)) return { fields: null, comments: [] };
  const comments: (string | null | undefined)[] = [document.commentBefore, document.comment];
  visit(document, {
    Node(key, node) {
      comments.push(node.commentBefore, node.comment);
      // To YAML, an unquoted `[[Page]]` or a template's `{{date}}` is a nested collection.
      const text = key !== null && (isSeq(node) || isMap(node)) && source.slice(node.range?.[0], node.range?.[1]);
      return text && /^(\[\[[^[\]]+\]\]|\{\{.+\}\})$/.test(text) ? document.createNode(text) : undefined;
    },
  });
  const fields = [...document.toJS({ mapAsMap: true })].map(([name, value]): [string, unknown] => [
    String(name),
    value,
  ]);
  return { fields, comments: comments.flatMap((comment) => comment?.trim() || []) };
}

export function readFrontMatter(text: string): FrontMatter | null {
  for (const { language, pattern, key } of FENCES) {
    const [whole, source] = pattern.exec(text) ?? [];
    // Two rules with ordinary text between them are not front matter.
    if (!whole || !source || !key.test(source)) continue;
    const found = { language, source, comments: [], body: text.slice(whole.length) };
    try {
      return { ...found, ...(language === "yaml" ? readYaml(source) : { fields: Object.entries(parseToml(source)) }) };
    } catch {
      return { ...found, fields: null };
    }
  }
  return null;
}

const isScalar = (value: unknown): boolean => typeof value !== "object" || value === null || value instanceof Date;

function line(value: unknown): JSONContent {
  const text = value instanceof Date ? value.toISOString() : String(value ?? "").replace(/\n$/, "");
  const content = text.split(LINK).flatMap((part, index) => {
    if (index % 2 === 1 && part.endsWith("]]") && !part.startsWith("http")) return wikiLink(part, []);
    const [, label = part, href = part] = /^\[(.+)\]\((.+)\)$/.exec(part) ?? [];
    if (index % 2 === 0 || isUnsafe(href)) return paragraphOf(part).content ?? [];
    return { type: "text", text: label, marks: [{ type: "link", attrs: { href } }] };
  });
  return { type: "paragraph", content };
}

/** Text becomes a paragraph, and a list of texts a list. A deeper structure stays YAML. */
export function propertyValue(value: unknown, language: string): JSONContent[] {
  if (isScalar(value)) return [line(value)];
  if (!Array.isArray(value) || !value.every(isScalar))
    return [codeBlock(stringify(value, language === "yaml" ? YAML : {}).trimEnd(), "yaml")];
  const items = value.map((item) => ({ type: "listItem", content: [line(item)] }));
  return [items.length > 0 ? { type: "bulletList", content: items } : line("")];
}

/** Null for content that a property in YAML cannot hold. */
function textIn({ type, content = [] }: JSONContent): string | null {
  if (type !== "paragraph" || content.some(({ type }) => type === "image")) return null;
  const parts = content.map(({ text = "\n", marks }) => {
    const href = marks?.find(({ type }) => type === "link")?.attrs?.href;
    return href && href !== text ? `[${text}](${href.replace(/\(/g, "%28").replace(/\)/g, "%29")})` : text;
  });
  return parts.join("");
}

function valueIn({ content = [] }: JSONContent): unknown {
  const [only] = content.length === 1 ? content : [];
  if (only?.type === "codeBlock") {
    const nested = parseDocument(only.content?.map(({ text }) => text).join("") ?? "", YAML);
    return nested.errors.length === 0 && (isMap(nested.contents) || isSeq(nested.contents)) ? nested.contents : null;
  }
  const isList = only?.type === "bulletList";
  const texts = isList ? (only.content ?? []).flatMap(({ content = [] }) => content.map(textIn)) : content.map(textIn);
  return texts.includes(null) ? null : isList ? texts : texts.join("\n");
}

/** Null unless `table` holds properties that YAML can express. The caller then writes it as a table. */
export function writeFrontMatter(table: JSONContent | undefined): string | null {
  if (!isPropertyTable(table)) return null;
  const fields = new Map<unknown, unknown>();
  for (const { content: [name, value, extra] = [] } of table.content ?? []) {
    const [key, field] = [name && valueIn(name), value && valueIn(value)];
    if (extra || !key || typeof key !== "string" || fields.has(key) || (field ?? null) === null) return null;
    fields.set(key, field);
  }
  const matter = `---\n${new Document(fields, YAML).toString({ lineWidth: 0 })}---\n`;
  return readFrontMatter(matter)?.fields ? matter : null;
}
