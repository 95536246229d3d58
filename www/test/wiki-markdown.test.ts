// @vitest-environment happy-dom
/** Markdown files as pages, and back. */
import { prosemirrorToYXmlFragment, yXmlFragmentToProsemirrorJSON } from "@tiptap/y-tiptap";
import { describe, expect, it } from "vitest";
import * as Y from "yjs";
import { SCHEMA } from "../wiki/content/schema.js";
import { readMarkdownFile } from "../wiki/markdown/file.js";
import { textOf } from "../wiki/markdown/nodes.js";
import { readMarkdown } from "../wiki/markdown/read.js";
import { writeMarkdown } from "../wiki/markdown/write.js";

/** The Markdown that a page gives after it was stored in Yjs, without the title. */
function exported(content: object[]): string {
  const node = SCHEMA.nodeFromJSON({ type: "doc", content });
  node.check();
  const fragment = prosemirrorToYXmlFragment(node, new Y.Doc().getXmlFragment("text"));
  return writeMarkdown("T", yXmlFragmentToProsemirrorJSON(fragment)).slice("# T\n\n".length, -1);
}

const text = (text: string, ...marks: string[]) => ({ type: "text", text, marks: marks.map((type) => ({ type })) });
const paragraph = (...content: object[]) => ({ type: "paragraph", content });

describe("Markdown", () => {
  it.each([
    "See [`config.yml`](https://example.com/config) and **`bold code`**.",
    '[![Build](badge.svg "Status")](https://example.com/ci "CI")',
    "[before ![a](a.png) *after*](https://example.com) [](https://example.com/empty)",
    "*one **two** three* and ~~gone~~, <https://example.com>",
    "1. Write:\n\n   ```python\n   def f():\n       pass\n   ```",
    "7. seven\n8. eight\n   - nested",
    "A. Smith signed.\n\nK. Jones did not.",
    '```js title="a.js"\n\tone\n\n```',
    "- [x] done\n- [ ] open",
    "| a  |        b |\n| :- | -------: |\n| \\| | one<br>2 |",
    "> quoted\\\n> twice\n\n***",
    "10<sup>6</sup> H<sub>2</sub>O <mark>new</mark>",
    "> [!WARNING]\n>\n> Hot",
    "> \\[!note] is only text",
  ])("is unchanged by import and export: %j", (markdown) => {
    const { blocks, notes } = readMarkdown(markdown);
    expect([exported(blocks), notes]).toEqual([markdown, []]);
  });

  it.each([
    ["Claim.[^1]\n\n[^1]: Almanac", "Claim.[^1][^1]: Almanac", "Footnotes"],
    ["Use Vec<String> here", "Use Vec<String> here", "kept as text"],
    ["<script>alert(1)</script>", "<script>alert(1)</script>", "code block"],
    ["<!-- draft -->", "<!-- draft -->", "code block"],
    ["[run](java&#9;script:alert(1))", "[run](java\tscript:alert(1))", "script"],
    ['a <a href="javascript:x">b</a>', 'a <a href="javascript:x">b</a>', "kept as text"],
    ["1. [x] done", "[x] done", "Checkboxes"],
    ["| a |\n|--|\n| 1 | 2 |", "a12", "extra cells"],
    ["text\n\n[spare]: https://example.com", "text", "https://example.com"],
  ])("that a page cannot show is reported: %j", (markdown, shown, note) => {
    const { blocks, notes } = readMarkdown(markdown);
    expect([textOf({ content: blocks }), notes]).toEqual([shown, [expect.stringContaining(note)]]);
    expect(JSON.stringify(blocks)).not.toContain('"link"');
  });

  it("converts entities, and HTML that a page can show", () => {
    const html =
      '<p align="center"><a href="x.md"><img src="a.png" alt="A"></a></p>\n\n&copy; <b>us</b> <img src="b.png">';
    expect(exported(readMarkdown(html).blocks)).toBe("[![A](a.png)](x.md)\n\n© **us** ![](b.png)");
  });

  it("refuses nesting that would overflow the editor", () => {
    expect(() => readMarkdown(`${">".repeat(200)} deep`)).toThrow("nested");
  });
});

describe("an export", () => {
  it.each(["<img src=x onerror=alert(1)>", "# a", "1. a", "*a* `b` [c](d) &amp; ~~e~~ \\", "  a  ", "---", "[^1]: a"])(
    "keeps text as text: %j",
    (typed) => {
      const { blocks } = readMarkdown(exported([paragraph(text(typed))]));
      expect(blocks).toEqual([paragraph(text(typed))]);
    },
  );

  it("puts spaces outside emphasis, and keeps a final line break", () => {
    const content = [text("a"), text(" b ", "bold", "strike"), text("c", "underline"), { type: "hardBreak" }];
    expect(exported([paragraph(...content)])).toBe("a **~~b~~** <u>c</u><br>");
  });

  it("keeps the columns of a table with merged cells", () => {
    const cell = (words: string[], attrs = {}) => ({
      type: "tableCell",
      attrs,
      content: words.map((word) => paragraph(text(word))),
    });
    const rows = [[cell(["a"], { rowspan: 2 }), cell(["b"])], [cell(["c", "d"])]];
    const table = { type: "table", content: rows.map((content) => ({ type: "tableRow", content })) };
    expect(exported([table])).toBe("| a | b      |\n| - | ------ |\n|   | c<br>d |");
  });
});

it.each([
  ["---\r\ntitle: 'Rules: 1.10'\r\n---\r\nBody", "Rules: 1.10", "Body"],
  ["---\ntitle: Rules\ntags: [a]\n---\n# Rules\nBody", "Rules", "tagsaBody"],
  ['+++\ntitle = "Rules"\n+++\n# Other', "Rules", "Other"],
  ["---\ntitle: a: b\n---\n", "", "title: a: b"],
  ["---\nFoo\n---\nBar", "", "FooBar"],
  ["Rules\n=====\nBody", "Rules", "Body"],
  ["# [Project](https://example.com) notes", "Project notes", "Project notes"],
])("the file %j has the title %j", (source, title, body) => {
  const file = readMarkdownFile(source);
  expect([file.title, textOf({ content: file.blocks })]).toEqual([title, body]);
});
