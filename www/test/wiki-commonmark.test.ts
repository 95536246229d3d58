/** Every example of the CommonMark specification goes through import and export. The reference parser reads both ends. */
import { prosemirrorToYXmlFragment } from "@tiptap/y-tiptap";
import { Parser } from "commonmark";
import { tests } from "commonmark-spec";
import { expect, it } from "vitest";
import * as Y from "yjs";
import { SCHEMA } from "../wiki/content/schema.js";
import { readMarkdownFile } from "../wiki/markdown/file.js";
import { writeMarkdown } from "../wiki/markdown/write.js";
import { TEXT } from "../wiki/names.js";
import { contentOf } from "../wiki/text.js";

const INLINE = ["text", "code", "emph", "strong", "link", "image"];
/** These examples have a bare address and no link. GitHub Flavored Markdown makes the address a link. */
const AUTOLINKED = [602, 606, 608, 611, 612];

function meaning(markdown: string) {
  const found = { text: "", links: [] as string[], code: [] as string[], hasHtml: false };
  const walker = new Parser().parse(markdown).walker();
  for (let step = walker.next(); step; step = walker.next()) {
    const { type, literal, destination, title, info } = step.node;
    // An image's description is plain text, so links in it are not links.
    let isInImage = false;
    for (let above = step.node.parent; above; above = above.parent) isInImage ||= above.type === "image";
    const isLineBreak = type === "html_inline" && literal === "<br>";
    found.hasHtml ||= type.startsWith("html");
    found.text += INLINE.includes(type) ? (literal ?? "") : ` ${isLineBreak ? "" : (literal ?? "")} `;
    if (isInImage || !step.entering) continue;
    if (type === "link" || type === "image") found.links.push(`${type} ${destination} ${title}`);
    if (type === "code" || type === "code_block") found.code.push(`${info ?? ""}|${literal}`);
  }
  return { ...found, text: found.text.replace(/[ \t\n]+/g, " ").trim() };
}

function throughWiki(markdown: string): string {
  const [{ blocks }, doc] = [readMarkdownFile(`# Title\n\n${markdown}`), new Y.Doc()];
  prosemirrorToYXmlFragment(SCHEMA.nodeFromJSON({ type: "doc", content: blocks }), doc.getXmlFragment(TEXT));
  return writeMarkdown("Title", contentOf(doc)).slice("# Title\n".length);
}

it("every example without raw HTML keeps its text, links and code", () => {
  const examples = (tests as { markdown: string; number: number }[])
    .map(({ markdown, number }) => ({ number, markdown: markdown.replaceAll("→", "\t") }))
    .filter(({ markdown }) => !meaning(markdown).hasHtml);
  expect([tests.length, examples.length]).toEqual([652, 580]);
  for (const { markdown, number } of examples) {
    const [before, after] = [meaning(markdown), meaning(throughWiki(markdown))];
    if (AUTOLINKED.includes(number)) before.links.push(expect.stringMatching(/^link (https|mailto):/));
    expect.soft({ ...after, hasHtml: false }, `example ${number}: ${JSON.stringify(markdown)}`).toEqual(before);
  }
});
