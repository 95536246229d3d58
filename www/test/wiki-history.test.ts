// @vitest-environment happy-dom
/** The cost of a page's history, and its differences. */
import type { JSONContent } from "@tiptap/core";
import { expect, it } from "vitest";
import * as Y from "yjs";
import { drawChanges } from "../wiki/history/changes.js";
import { History } from "../wiki/history/versions.js";
import { readMarkdown } from "../wiki/markdown/read.js";

const page = (markdown: string): JSONContent => ({ type: "doc", content: readMarkdown(markdown).blocks });
const contents = (history: History) => history.versions.map((version) => history.content(version));

function copyOf(...docs: Y.Doc[]): Y.Doc {
  const copy = new Y.Doc();
  for (const doc of docs) Y.applyUpdate(copy, Y.encodeStateAsUpdate(doc));
  return copy;
}

it.each<[string, (lines: string[]) => string]>([
  ["paragraphs", (lines) => lines.join("\n\n")],
  ["a table", (lines) => `|a|b|\n|-|-|\n${lines.map((line) => `|Room|${line}|`).join("\n")}`],
  [
    "a table of equal cells",
    (lines) => `|a|\n|-|\n${lines.map((line) => `|${line.replace(/\d+/, (n) => `${n.length % 2}`)}|`).join("\n")}`,
  ],
  ["a nested list", (lines) => `- top\n${lines.map((line) => `  - ${line}`).join("\n")}`],
  ["code", (lines) => `\`\`\`\n${lines.join("\n")}\n\`\`\``],
  ["one paragraph", (lines) => lines.join(" ")],
])("two distant edits in %s cost about their size", (_, write) => {
  const lines = Array.from({ length: 200 }, (_, row) => `Waiting for part ${row} 😀.`);
  const pages = [lines, lines.with(3, "Waiting for part 3 😁.").with(190, "Repaired.")].map((it) => page(write(it)));
  const doc = new Y.Doc();
  new History(doc).save(pages[0]);
  const before = Y.encodeStateVector(doc);
  new History(doc).save(pages[1]);
  expect(Y.encodeStateAsUpdate(doc, before).length).toBeLessThan(250);
  expect(contents(new History(copyOf(doc)))).toEqual(pages.reverse());
});

it("every version of random edits is read back", () => {
  const [doc, words, saved] = [new Y.Doc(), ["a. ", "b", "😀", "😁", "\n\n", "。", "\\", '"'], [] as JSONContent[]];
  const [history, text] = [new History(doc), ["start"]];
  let seed = 1;
  const random = (below: number): number => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % below;
  };
  for (let step = 0; step < 150; step++) {
    text.splice(
      random(text.length) + 1,
      random(3),
      ...Array.from({ length: random(5) }, () => words[random(words.length)]),
    );
    saved.unshift(page(`${step} ${text.join("")}`));
    history.save(saved[0]);
  }
  expect(contents(new History(copyOf(doc)))).toEqual(saved);
});

it("versions of an earlier release, and versions saved at the same time, stay readable", () => {
  const doc = new Y.Doc();
  doc.getMap("version-blocks").set("k", JSON.stringify(page("old").content?.[0]));
  doc.getArray("versions").push([{ authors: [], atMs: null, blocks: ["k"] }]);
  for (const text of ["old", "new"]) new History(doc).save(page(text));
  const [left, right] = [copyOf(doc), copyOf(doc)];
  new History(left).save(page("new left"));
  new History(right).save(page("new right"));
  const merged = new History(copyOf(left, right));
  merged.save(page("both"));
  expect(
    contents(merged)
      .map((it) => it.content?.[0]?.content?.[0]?.text)
      .sort(),
  ).toEqual(["both", "new", "new left", "new right", "old"]);
});

it("a damaged version is refused, and later versions do not depend on it", () => {
  const doc = new Y.Doc();
  doc.getArray("versions").push([{ authors: [], atMs: null, blocks: [], id: "x", base: null, delta: [[0, 9]] }]);
  const history = new History(doc);
  history.save(page("next"));
  expect(history.content(history.versions[0])).toEqual(page("next"));
  expect(() => history.content(history.versions[1])).toThrow("damaged");
});

it.each([
  ["a\n\nb\n\nWe pay 100.\n\nc", "a\n\nb\n\nWe pay 900.\n\nc", ["…", "b", "We pay <del>100</del><ins>900</ins>.", "c"]],
  ["|a|b|\n|-|-|\n|1|2|", "|a|b|\n|-|-|\n|1|3|", ["a | b", "1 | <del>2</del><ins>3</ins>"]],
  ["- [ ] go", "- [x] go", ["<del>☐</del><ins>☑</ins> go"]],
  ["a", "a\n\n\\<b>", ["a", "<ins>&lt;b&gt;</ins>"]],
  ["[a](x)", "[a](y)", [expect.stringContaining("a link")]],
  ["a", "a", []],
])("the differences from %j to %j are shown", (before, after, rows) => {
  expect(drawChanges(page(before), page(after)).map(({ innerHTML }) => innerHTML)).toEqual(rows);
});
