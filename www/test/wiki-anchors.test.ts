// @vitest-environment happy-dom
/** Named places survive an import, an export and the rewording of a heading. */
import { Editor, type JSONContent } from "@tiptap/core";
import { expect, it } from "vitest";
import { findPlace, namesIn } from "../wiki/content/anchors.js";
import { CONTENT, SCHEMA } from "../wiki/content/schema.js";
import { textBlocks } from "../wiki/markdown/anchors.js";
import { readMarkdownFile } from "../wiki/markdown/file.js";
import { textOf } from "../wiki/markdown/nodes.js";
import { writeMarkdown } from "../wiki/markdown/write.js";
import { folder, Wiki } from "./memory-wiki.js";

const outline = (blocks: JSONContent[]): string =>
  [...textBlocks(blocks)]
    .map((block) => [...namesIn(block.attrs?.anchors).map((name) => `#${name}`), textOf(block)].join(" "))
    .join("|");

it.each([
  ['<a name="x" />\n\n## Head', "#x Head"],
  ['<a name="x"></a>\n## Head', "#x Head"],
  ['<a name="x"/>\n## Head\n*text*', "#x Head|text"],
  ["<A NAME=x>\r\n<a id='Y z'>\r\n## Head\r\n\r\n</a>", "#x #Y z Head"],
  ['<div id="x"></div>\n## Head', "#x Head"],
  ['<div id="x">\n\n## Head\n\n</div>', "#x Head"],
  ['## <a id="x"></a> Head', "#x Head"],
  ['## Head <a name="x"/>', "#x Head"],
  ['## <a name="x">Head</a>', "#x Head"],
  ['<a name="x"></a>Head\n---', "#x Head"],
  ['## <span id="x">Head</span>', "#x Head"],
  ['<a class="anchor" name="x" id="x" />\n## Head', "#x Head"],
  ['<a name="x"><h2>Head</h2></a>', "#x Head"],
  ["## {#if}\n## Use {#each list}", "{#if}|Use {#each list}"],
  ["## Head {#x}", "#x Head"],
  ['<h2 id="x">Head</h2>', "#x Head"],
  ['<h2><a name="x"></a>Head</h2>', "#x Head"],
  ['Text.\n<a name="x"></a>\n## Head', "Text.|#x Head"],
  ['- one <a name="x"></a>\n- <a id="y"/>two', "#x one|#y two"],
  ['- <a name="x"></a>\n- two', "#x |two"],
  ['> <a name="x"></a>\n> quote', "#x quote"],
  ['| A |\n|---|\n| <a name="x"></a>b |', "A|#x b"],
  ['<table><tr><td>a</td></tr><tr id="x"><td>b</td><td id="y">c</td></tr></table>', "a|#x b|#y c"],
  ['<ul><li>a</li><li id="x">b</li></ul>', "a|#x b"],
  ['Claim<sup id="x">[1](#y)</sup>\n\n<b id="y">1</b> Note', "#x Claim1|#y 1 Note"],
  ['<a name="x" href="https://example.org">Link</a>', "#x Link"],
  ['<a name="x"></a>\n```\n code\n```', "#x  code"],
  ['Last.\n\n<a name="x"></a>', "#x Last."],
  ['# <a name="x"></a>Title\n\nText.', "#x Text."],
  ['`<a name="x">`\n\n```\n<a name="y"/>\n```', '<a name="x">|<a name="y"/>'],
])("%j has the places %j, also after an export", (markdown, expected) => {
  const { blocks } = readMarkdownFile(markdown);
  expect(outline(blocks)).toBe(expected);
  SCHEMA.nodeFromJSON({ type: "doc", content: blocks }).check();
  const again = outline(readMarkdownFile(writeMarkdown("Title", { content: blocks })).blocks);
  expect(again.replace(/\|\|/g, "|")).toBe(expected);
});

it("a link to a named place is not reported as dead", async () => {
  const wiki = await new Wiki().import(
    folder({
      "a.wiki/Home.md": "[a](Other#Set-Up) [b](Other#user-content-set-up)",
      "a.wiki/Other.md": '<a name="Set-Up"/>\n\nHere',
    }),
  );
  expect(String(wiki.report)).toBe("");
});

it("an import takes pages whose names start with a dot, and a GitHub wiki's other formats", async () => {
  const names = [".NET-Core.md", ".NET/Setup.md", "Home.md", "Old.mediawiki", "Notes.mkdn"];
  const hidden = [".git/x.md", ".trash/x.md", "._Home.md", ".env.txt"];
  const files = Object.fromEntries([...names, ...hidden].map((name) => [`a.wiki/${name}`, `in ${name}`]));
  const { pages } = await new Wiki().import(folder(files));
  expect(pages.flatMap(({ text }) => text || []).sort()).toEqual(names.map((name) => `in ${name}`).sort());
});

it("a reworded heading keeps its old anchor, but none of those that typing passes through", () => {
  const content = "<h2>Notes</h2><p>a</p><h2>Notes</h2>";
  const editor = new Editor({ element: document.createElement("div"), extensions: CONTENT, content });
  editor.commands.setTextSelection({ from: 1, to: 6 });
  for (const letter of "Ideas") editor.commands.insertContent(letter);
  expect(outline(editor.getJSON().content)).toBe("#notes Ideas|a|#notes-1 Notes");
  const found = ["#notes", "#ideas", "#notes-1"].map((anchor) => findPlace(editor.view.dom, anchor)?.textContent);
  expect(found).toEqual(["Ideas", "Ideas", "Notes"]);
  editor.destroy();
});
