/** Reads a whole Markdown file: its front matter, its title and its text. */
import type { JSONContent } from "@tiptap/core";
import { namesIn } from "../content/anchors.js";
import { propertyTable } from "../content/properties.js";
import { nameBlock, textBlocks } from "./anchors.js";
import { propertyValue, readFrontMatter } from "./front-matter.js";
import { codeBlock, textOf } from "./nodes.js";
import { type Markdown, type ReadOptions, readMarkdown } from "./read.js";

/** The limit of the title field. */
const MAX_TITLE_LENGTH = 200;
/** The keys with which Hugo, Docusaurus, Jekyll and others order pages. */
const ORDER_KEYS = ["weight", "sidebar_position", "nav_order", "order"];

export interface MarkdownFile extends Markdown {
  /** Empty if the file names none. */
  title: string;
  /** The place among its siblings that the front matter asks for, or Infinity. */
  rank: number;
  /** Other names by which a wikilink can mean this file. */
  aliases: string[];
  /** The name that stands for the file's own in the addresses of its site. */
  slug: string | undefined;
}

const oneLine = (text: string): string => text.replace(/[ \t\n]+/g, " ").trim();

/** The title is that of the front matter, or else a leading level 1 heading. */
export function readMarkdownFile(source: string, options: ReadOptions = {}): MarkdownFile {
  const text = source.replace(/\r\n?/g, "\n");
  const matter = readFrontMatter(text);
  const fields = new Map(matter?.fields?.map(([key, value]) => [key.toLowerCase(), value]));
  const named = fields.get("title");
  const declared = typeof named === "string" || typeof named === "number" ? oneLine(String(named)) : "";
  // VitePress repeats the title of the front matter in this way.
  const body = declared
    ? matter?.body.replace(/^\s*# \{\{\s*\$frontmatter\.title\s*\}\}[ \t]*$/m, (line, at) => (at === 0 ? "" : line))
    : matter?.body;
  const { blocks, notes, blockIds } = readMarkdown(body ?? text, options);
  const first: JSONContent = blocks[0]?.type === "heading" && blocks[0].attrs?.level === 1 ? blocks[0] : {};
  const heading = oneLine(textOf(first));
  const title = [...(declared || heading)].slice(0, MAX_TITLE_LENGTH).join("");
  // A title is plain text. A heading with a link, an image or formatting also stays in the page.
  const isPlain = first.content?.every(({ type, marks }) => type === "text" && !marks?.length);
  if (heading && heading === title && isPlain) {
    blocks.shift();
    nameBlock(textBlocks(blocks).next().value ?? undefined, namesIn(first.attrs?.anchors));
  }
  const properties = matter?.fields?.filter(
    ([key, value]) => !(/^title$/i.test(key) && value === named && declared && declared === title),
  );
  if (matter && properties?.length)
    blocks.unshift(propertyTable(properties.map(([key, value]) => [key, propertyValue(value, matter.language)])));
  if (matter && !properties) {
    blocks.unshift(codeBlock(matter.source, matter.language));
    notes.unshift(`The front matter is not valid ${matter.language.toUpperCase()}, so it is kept as a code block.`);
  }
  for (const comment of matter?.comments ?? []) notes.push(`A comment in the front matter was left out: ${comment}`);
  const rank = ORDER_KEYS.map((key) => Number.parseFloat(String(fields.get(key)))).find(Number.isFinite) ?? Infinity;
  const aliases = [fields.get("aliases"), fields.get("alias")].flat().filter((alias) => typeof alias === "string");
  const slug = [fields.get("slug"), fields.get("id")].find((name) => typeof name === "string");
  return { title, rank, aliases, slug, blocks, blockIds, notes };
}
