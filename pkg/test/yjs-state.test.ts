import { expect, test } from "vitest";
import { RemudaError } from "../src/common/error.js";
import { next, type State, type Transition } from "../src/yjs/state.js";

const error = RemudaError.client("client/closed");
const after = (...events: Transition[]): State => events.reduce(next, { kind: "opening" });
const SYNCED: Transition[] = [["open"], ["attach"], ["catch-up", "1"], ["sync"]];
const MISS: Transition = ["miss", error, false, 0];

test("a document is synced only after each step", () => {
  expect(after(...SYNCED)).toEqual({ kind: "synced", target: "1" });
  for (const left of SYNCED) expect(after(...SYNCED.filter((it) => it !== left)).kind).not.toBe("synced");
});

test("an answer that arrives after a failure changes nothing", () => {
  expect(after(...SYNCED, ["detach", error], ["catch-up", "2"], ["sync"])).toEqual({ kind: "failed", failure: error });
});

test("a problem is reported at its fourth attempt, also across connections, and lasts until the next sync", () => {
  const failing: Transition[] = [...SYNCED, MISS, MISS, ["interrupt"], ["catch-up", "2"], MISS];
  expect(after(...failing, ["sync"])).toMatchObject({ kind: "catching-up", setback: { error: undefined } });
  expect(after(...failing, MISS, ["catch-up", "3"]).setback?.error).toBe(error);
  expect(after(...failing, MISS, ["catch-up", "3"], ["sync"])).toEqual({ kind: "synced", target: "3" });
});
