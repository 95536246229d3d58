/** Every field of the provider's answers takes every false value, in the middle of an ordinary story. */
import { readFileSync } from "node:fs";
import { FULL } from "../../support/machine.mjs";
import { KINDS, TYPES } from "../../world/lies/answers.js";
import { declaredFields } from "../../world/lies/layout.js";
import { presenceStory } from "../lies/presence-story.js";
import { startProvider } from "../lies/provider.js";
import { filesStory, queueStory } from "../lies/recovery-story.js";
import { migrationStory } from "../lies/story.js";
import { startTeam } from "../lies/team.js";
import { expect, test } from "../support/programs.js";

const FIELDS = readFileSync(new URL("../../world/lies/fields.tsv", import.meta.url), "utf8")
  .split("\n")
  .filter((line) => line && !line.startsWith("#"))
  .map((line) => line.split("\t"));
const SAMPLE = ["StreamRecord.encrypted", "heads.lanes[].last"];
const isClassified = (field: string) => FIELDS.some(([known]) => known === field);

const STORIES = {
  fast: ["fast", (team, lie) => migrationStory(team, true, lie)],
  standard: ["standard", (team, lie) => migrationStory(team, false, lie)],
  files: ["fast", filesStory],
  queue: ["standard", queueStory],
  presence: ["standard", presenceStory],
} as const;

async function runStory(programs, provider, name: string, lie) {
  const [streamClass, story] = STORIES[name];
  const team = await startTeam(programs, provider, streamClass, lie);
  await story(team, lie);
  return team.liar;
}

test("every declared field of an answer is classified", () => {
  const declared = [...declaredFields(Object.values(TYPES))];
  expect(declared).toContain("RangePage.has_earlier");
  expect(declared.filter((field) => !isClassified(field))).toEqual([]);
});

for (const story of Object.keys(STORIES)) {
  test(`${story}: an honest provider is never refused or accused, and its answers are classified`, async ({
    programs,
  }) => {
    const { shapes } = await runStory(programs, await startProvider(programs), story, null);
    // Timing decides which frames and binary fields occur, and their declarations are checked above.
    const isJsonField = (field: string) => /^[a-z].*[.:]/.test(field);
    expect([...shapes.keys()].filter((field) => isJsonField(field) && !isClassified(field))).toEqual([]);
  });
}

for (const [field, source, shape, stories] of FIELDS.filter(([field]) => FULL || SAMPLE.includes(field))) {
  for (const story of stories?.split(",").slice(0, FULL ? undefined : 1) ?? []) {
    const kinds = (KINDS[shape] ?? ["refuse", "withhold"]).slice(0, FULL ? undefined : 1);
    test(`${story}, ${source}: ${field} is ${kinds.join(", ")}`, async ({ programs }) => {
      const [provider, mayOmit] = [await startProvider(programs), source === "list"];
      const results = await Promise.allSettled(
        kinds.map((kind) => runStory(programs, provider, story, { field, kind, mayOmit })),
      );
      const failed = results.flatMap((it, index) => (it.status === "rejected" ? `${kinds[index]}: ${it.reason}` : []));
      expect(failed).toEqual([]);
    });
  }
}
