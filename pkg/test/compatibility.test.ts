/** The rule by which the `compatibility` suite judges its results. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { findFaults, readBreaks } from "../../tests-wasm/compatibility/verdict.mjs";

const CHANGELOG = "# Changelog\n\n## 0.2.0\n\n### Breaks\n\n- Pass `user`.\n\n## 0.1.0\n\n- Pass `url`.\n";
const RESULTS = [
  { program: "chat", passed: true },
  { program: "board", passed: false },
];
const LISTED = "# program\tentry\nboard\tPass `user`.\n";

const judge = (table, isPartial = false) =>
  findFaults({ results: RESULTS, breaks: readBreaks(table), changelog: CHANGELOG, isPartial });

test("a program may fail if its row quotes an entry of the newest section", () => {
  expect(judge(LISTED)).toEqual([]);
});

test.each([
  ["a failing program that is not listed", "", /"board" fails/],
  ["a listed program that passes", `${LISTED}chat\tPass \`user\`.`, /"chat" passes/],
  ["a listed program that does not exist", `${LISTED}wiki\tPass \`user\`.`, /"wiki" is no program/],
  ["an entry of an older section", "board\tPass `url`.", /"board" must quote/],
  ["a part of an entry", "board\tPass", /"board" must quote/],
  ["a row without an entry", "board", /"board" must quote/],
])("%s is a fault", (_, table, fault) => {
  expect(judge(table)).toEqual([expect.stringMatching(fault)]);
});

test("a run of some programs accepts the rows of the others", () => {
  expect(judge(`${LISTED}wiki\tPass \`user\`.`, true)).toEqual([]);
});

test("each row of the real table quotes the real changelog", () => {
  const read = (path) => readFileSync(new URL(path, import.meta.url), "utf8");
  const breaks = readBreaks(read("../../tests-wasm/compatibility/breaks.tsv"));
  expect(findFaults({ results: [], breaks, changelog: read("../CHANGELOG.md"), isPartial: true })).toEqual([]);
});
