// @vitest-environment happy-dom
/** Unsent comments are stored at once, and never in clear. */
import { beforeEach, expect, test } from "vitest";
import { CommentDrafts } from "../wiki/comments/drafts.js";

const DRAFT = { text: "A diagnosis", quote: "the patient" };
const SECRET = new Uint8Array(32).fill(1);
const stored = () =>
  Object.values(localStorage)
    .map((value) => value + atob(JSON.parse(value).sealed))
    .join();

beforeEach(() => localStorage.clear());

test("another page reads the encrypted draft, and one with another key sees none", () => {
  new CommentDrafts("draft ", SECRET).set("lane", DRAFT);
  expect(stored()).not.toMatch(/diagnosis|patient/);
  expect(new CommentDrafts("draft ", SECRET).get("lane")).toEqual(DRAFT);
  const other = new CommentDrafts("draft ", new Uint8Array(32));
  expect([other.get("lane"), other.keys()]).toEqual([null, []]);
  other.clear();
  expect(localStorage).toHaveLength(0);
});

test("a clear draft of an earlier release is read and encrypted", () => {
  localStorage.setItem("draft lane", JSON.stringify(DRAFT));
  expect(new CommentDrafts("draft ", SECRET).get("lane")).toEqual(DRAFT);
  expect(stored()).not.toMatch(/diagnosis|patient/);
});

test("without a key a draft stays in memory, and the writer is told", () => {
  const drafts = new CommentDrafts("draft ", null);
  expect(() => drafts.set("lane", DRAFT)).toThrow("could not store");
  expect([drafts.get("lane"), drafts.stored, localStorage.length]).toEqual([DRAFT, false, 0]);
});
