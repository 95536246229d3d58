/** The shrunk histories that once failed or still do. */
import { expect, test } from "vitest";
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
