/** The shrunk histories that once failed or still do, and the shrinker. */
import { expect, test } from "vitest";
import { type History, shrink } from "../generator/history.js";
import { KNOWN_FAILURES, knownFailureOf } from "../generator/known-failures.js";
import { play } from "../generator/play.js";
import { REGRESSIONS } from "../generator/regressions/index.js";

for (const { title, ...history } of REGRESSIONS)
  test(`regression: ${title}`, async () => expect(await play(history)).toEqual([]));

for (const { title, ...history } of KNOWN_FAILURES)
  test(`known failure: ${title}`, async () => {
    const titles = (await play(history)).map((violation) => knownFailureOf(violation)?.title ?? violation.symptom);
    expect(new Set(titles), "Once it is fixed, move its history to regressions/.").toEqual(new Set([title]));
  });

test("shrinking keeps only the steps and features that a failure needs", async () => {
  const steps = ["open a1 +1", "send a1 +2", "cut a +4", "send b1 +8", "close a1 +16"];
  const has = ({ steps }: History, start: string) => steps.some((step) => step.startsWith(start));
  const fails = async (it: History) => it.setup.includes("slow") && has(it, "send a1") && has(it, "close");
  expect(await shrink({ seed: 1, setup: "fast kept slow tokens", steps }, fails)).toEqual({
    seed: 1,
    setup: "fast slow",
    steps: ["send a1 +2", "close a1 +16"],
  });
});
