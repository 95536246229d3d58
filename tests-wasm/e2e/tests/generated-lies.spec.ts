/** Every field of the provider's answers takes every false value, in the middle of an ordinary story. */
import { readFileSync } from "node:fs";
import { FULL } from "../../support/machine.mjs";
import { KINDS, TYPES } from "../lies/answers.js";
import { declaredFields } from "../lies/layout.js";
import { runStory } from "../lies/story.js";
import { expect, test } from "../support/programs.js";

const FIELDS = readFileSync(new URL("../lies/fields.tsv", import.meta.url), "utf8")
  .split("\n")
  .filter((line) => line && !line.startsWith("#"))
  .map((line) => line.split("\t"));
const SAMPLE = ["StreamRecord.encrypted", "heads.lanes[].last"];
const isClassified = (field: string) => FIELDS.some(([known]) => known === field);

test("every declared field of an answer is classified", () => {
  const declared = [...declaredFields(Object.values(TYPES))];
  expect(declared).toContain("RangePage.has_earlier");
  expect(declared.filter((field) => !isClassified(field))).toEqual([]);
});

for (const kind of ["fast", "standard"] as const) {
  test(`an honest ${kind} provider is never refused or accused, and its JSON is classified`, async ({ programs }) => {
    const { shapes } = await runStory(programs, (await programs.host()).url, kind, null);
    const isJsonField = (field: string) => /^[a-z].*[.:]/.test(field);
    expect([...shapes.keys()].filter((field) => isJsonField(field) && !isClassified(field))).toEqual([]);
  });
}

for (const [field, source, shape, stories] of FIELDS.filter(([field]) => FULL || SAMPLE.includes(field))) {
  for (const story of stories?.split(",").slice(0, FULL ? undefined : 1) ?? []) {
    const kinds = (KINDS[shape] ?? ["refuse", "withhold"]).slice(0, FULL ? undefined : 1);
    test(`${story}, ${source}: ${field} is ${kinds.join(", ")}`, async ({ programs }) => {
      const { url } = await programs.host();
      const results = await Promise.allSettled(kinds.map((kind) => runStory(programs, url, story, { field, kind })));
      const failed = results.flatMap((it, index) => (it.status === "rejected" ? `${kinds[index]}: ${it.reason}` : []));
      expect(failed).toEqual([]);
    });
  }
}
