/** The verdict of "Audit this wiki" claims only what the recording covers. */
import { expect, it } from "vitest";
import { type Coverage, wikiResult, wikiVerdict } from "../audit/wiki-verdict.js";

const GOOD = { tone: "good", title: "Verified", lead: "" } as const;
const COVERAGE: Coverage = { pages: 5, emptyPages: 1, editedPages: 2, edits: 9, sinceMs: 0, hasExpired: false };

it.each([
  [{}, "good", "2 of 5 pages is verified", "9 records of edits"],
  [{ hasExpired: true }, "good", "retained history", "Older records have expired"],
  [
    {},
    "good",
    "2 of 5 pages",
    "1 other page has no text, so there is nothing to audit. 2 other pages are not audited.",
  ],
  [{ edits: 0, editedPages: 0 }, "wait", "No page was audited", "no edit to a page"],
  [{ shortfall: "It was stopped." }, "wait", "incomplete", "only a part"],
])("with %j it is %s", (change, tone, title, lead) => {
  expect(wikiVerdict(GOOD, { ...COVERAGE, ...change }, true)).toEqual({
    tone,
    title: expect.stringContaining(title),
    lead: expect.stringContaining(lead),
  });
});

it("keeps a violation, and names the wiki server only as the source of its own key", () => {
  const bad = { tone: "bad", title: "Two histories", lead: "Proof." } as const;
  expect(wikiVerdict(bad, COVERAGE, true)).toMatchObject({
    ...bad,
    lead: expect.stringMatching(/^Proof.*key came from the wiki server/),
  });
  expect(wikiVerdict(GOOD, COVERAGE, false).lead).not.toContain("wiki server");
});

it.each([
  [{}, "verified"],
  [{ shortfall: "It was stopped." }, "incomplete"],
  [{ edits: 0, editedPages: 0 }, "nothing-verified"],
])("with %j the saved report says %s", (change, result) => {
  expect(wikiResult({ ...COVERAGE, ...change })).toBe(result);
});
