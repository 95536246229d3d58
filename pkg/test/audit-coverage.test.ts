/** Holes between recordings. */
import { expect, test } from "vitest";
import { missingRanges } from "../src/verify/coverage.js";

type Range = [epoch: number | null, first: number, last: number];
type Transition = [epoch: number, checkpoint: string, sequence: number];

const file = (ranges: Range[], transitions: Transition[] = [], more = {}) => ({
  stream: "s",
  hasLaneReplay: false,
  covered: ranges.map(([epoch, first, last]) => ({
    epoch: epoch?.toString() ?? null,
    first: `${first}`,
    last: `${last}`,
  })),
  transitions: transitions.map(([epoch, checkpoint, last]) => ({ epoch: `${epoch}`, checkpoint, sequence: `${last}` })),
  ...more,
});
const first = file([[0, 5, 9]]);

test.each([
  ["adjacent files", [file([[0, 10, 12]]), first], []],
  ["a skipped checkpoint", [first, file([[0, 11, 12]])], ["0:9 to 0:11"]],
  ["a hole that a third file fills", [first, file([[0, 12, 13]]), file([[0, 8, 12]])], []],
  ["a restart with its transition", [first, file([[1, 0, 3]], [[1, "a", 9]])], []],
  ["a restart without it", [first, file([[1, 0, 3]])], ["0:9 to 1:0"]],
  ["the unrecorded end of an epoch", [first, file([[1, 0, 3]], [[1, "a", 10]])], ["0:9 to 1:0"]],
  ["the unrecorded start of an epoch", [first, file([[1, 1, 3]], [[1, "a", 9]])], ["0:9 to 1:1"]],
  ["an empty epoch", [first, file([], [[1, "a", 9]]), file([[2, 0, 3]], [[2, "a", 9]])], []],
  [
    "a skipped epoch of equal length",
    [first, file([], [[1, "a", 9]]), file([[2, 0, 3]], [[2, "b", 9]])],
    ["0:9 to 2:0"],
  ],
  ["a standard stream", [file([[null, 0, 1]]), file([[null, 3, 4]])], ["null:1 to null:3"]],
  ["replays of some lanes", [0, 5].map((at) => file([[null, at, at]], [], { hasLaneReplay: true })), []],
  ["two streams", [first, file([[0, 20, 21]], [], { stream: "t" })], []],
])("%s", (_, files, holes) => {
  expect(
    missingRanges(files).map(
      ({ after, before }) => `${after.epoch}:${after.sequence} to ${before.epoch}:${before.sequence}`,
    ),
  ).toEqual(holes);
});
