/** The texts that `remuda/inspect` makes for people. */
import { expect, test } from "vitest";
import { explain, fieldLines, fieldsOf } from "../src/inspect.js";

const DESCRIPTION = `Subscribe {
    verification_mode: ScopedProofs,
    sequences: [
        7,
        9,
    ],
}`;

test("a description becomes fields and indented lines", () => {
  expect(fieldsOf(DESCRIPTION)).toEqual([
    { path: ["verification_mode"], value: "scoped proofs" },
    { path: ["sequences", "1"], value: "7" },
    { path: ["sequences", "2"], value: "9" },
  ]);
  expect(fieldLines(DESCRIPTION)).toBe("verification mode: scoped proofs\nsequences\n  1: 7\n  2: 9");
});

test("a rare finding is explained by its own text, unless that names fields", () => {
  expect(explain("evidence/rare", "two heads differ")).toBe("Two heads differ.");
  expect(explain("evidence/rare", "lane_root differs")).toBe("Two signed objects contradict each other.");
});
