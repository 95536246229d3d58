/** Reads a whole Markdown file: its front matter, its title and its text. */
import type { JSONContent } from "@tiptap/core";
import { parse as parseToml } from "smol-toml";
import { parse as parseYaml } from "yaml";
import { codeBlock, readMarkdown } from "./read.js";
import { textOf } from "./write.js";

/** The limit of the title field. */
const MAX_TITLE_LENGTH = 200;
const FENCES = [
  {
    language: "yaml",
    pattern: /^---[ \t]*\n([\s\S]*?)\n(?:---|\.\.\.)[ \t]*(?:\n|$)/,
    key: /^["']?[\p{L}_][^:\n]*:(\s|$)/mu,
  },
  { language: "toml", pattern: /^\+\+\+[ \t]*\n([\s\S]*?)\n\+\+\+[ \t]*(?:\n|$)/, key: /^\s*[\w."-]+\s*=/m },
];
/** The keys with which Hugo, Docusaurus, Jekyll and others order pages. */
const ORDER_KEYS = ["weight", "sidebar_position", "nav_order", "order"];

export interface MarkdownFile {
  /** Empty if the file names none. */
  title: string;
  /** The place among its siblings that the front matter asks for, or Infinity. */
  rank: number;
  blocks: JSONContent[];
  notes: string[];
}

interface FrontMatter {
  language: string;
  source: string;
  /** Null if the source is invalid. */
  fields: Record<string, unknown> | null;
  body: string;
}

function frontMatter(text: string): FrontMatter | null {
  for (const { language, pattern, key } of FENCES) {
    const [whole, source] = pattern.exec(text) ?? [];
    // Two rules with ordinary text between them are not front matter.
    if (!whole || !source || !key.test(source)) continue;
    const found = { language, source, body: text.slice(whole.length) };
    try {
      // The failsafe schema reads `title: 1.10` as text.
      const fields =
        language === "yaml" ? parseYaml(source, { schema: "failsafe", logLevel: "error" }) : parseToml(source);
      return { ...found, fields: typeof fields === "object" ? fields : null };
    } catch {
      return { ...found, fields: null };
    }
  }
  return null;
}

const oneLine = (text: string): string => text.replace(/[ \t\n]+/g, " ").trim();

/** The title is that of the front matter, or else a leading level 1 heading. */
export function readMarkdownFile(source: string): MarkdownFile {
  const text = source.replace(/\r\n?/g, "\n");
  const matter = frontMatter(text);
  const { blocks, notes } = readMarkdown(matter?.body ?? text);
  const fields = new Map(Object.entries(matter?.fields ?? {}).map(([key, value]) => [key.toLowerCase(), value]));
  const named = fields.get("title");
  const declared = typeof named === "string" || typeof named === "number" ? oneLine(String(named)) : "";
  const first = blocks[0]?.type === "heading" && blocks[0].attrs?.level === 1 ? blocks[0] : {};
  const heading = oneLine(textOf(first));
  const title = [...(declared || heading)].slice(0, MAX_TITLE_LENGTH).join("");
  // A title is plain text. A heading with a link, an image or formatting also stays in the page.
  const isPlain = first.content?.every(({ type, marks }) => type === "text" && !marks?.length);
  if (heading && heading === title && isPlain) blocks.shift();
  if (matter && !(fields.size === 1 && declared && declared === title)) {
    blocks.unshift(codeBlock(matter.source, matter.language));
    const problem = matter.fields
      ? ""
      : ` It is not valid ${matter.language.toUpperCase()}, so its title was not used.`;
    notes.unshift(`The front matter is kept as a code block.${problem}`);
  }
  const rank = ORDER_KEYS.map((key) => Number.parseFloat(String(fields.get(key)))).find(Number.isFinite) ?? Infinity;
  return { title, rank, blocks, notes };
}
