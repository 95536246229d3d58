/** The life cycle in memory, against the fields that release 0.6.0 reads and writes in a shared state. */
import { expect, test } from "vitest";
import {
  awaitTenant,
  cancelCopy,
  type Life,
  markClosed,
  markTenantDeleted,
  nextStream,
  recordCopy,
  replaceBy,
  stopAwaiting,
} from "../src/admin/state/life-cycle.js";
import { isBlank, StateFile } from "../src/admin/state/state.js";
import { decodeState } from "../src/admin/state/stored-format.js";

const BLANK = { version: 1, members: [], published: 0, generation: 1 };
const COPY = { target: "target", step: "copy" } as const;
const COPIED = { ...COPY, step: "redirect" } as const;
const MOVED = { ...COPIED, node: "https://new.example" };
const VALUES = {
  awaits: ["source"],
  migration: [COPY, COPIED, MOVED, { ...COPY, step: "close" }, { ...MOVED, step: "done" }],
  successor: ["successor"],
  isClosed: [true],
  isDeleted: [true],
};

/** Every combination of the stored fields. */
function storedEntries(): object[] {
  let entries: object[] = [{ ...BLANK, ofLaterRelease: 1 }];
  for (const [field, values] of Object.entries(VALUES))
    entries = entries.flatMap((entry) => [entry, ...values.map((value) => ({ [field]: value, ...entry }))]);
  return entries;
}

async function textAfter(entry: object, transition: (life: Life) => Life): Promise<string> {
  const store = new Map([["stream", JSON.stringify(entry)]]);
  const life = await new StateFile(store, "stream").change((state) => {
    state.life = transition(state.life);
    return state.life;
  });
  const text = store.get("stream") as string;
  expect(decodeState(text).life, "another process reads the same phase").toEqual(life);
  return text;
}

test.each<[object, Life["phase"], string | undefined, boolean]>([
  [{}, "active", undefined, true],
  [{ awaits: "source" }, "awaiting", "source", false],
  [{ migration: COPY }, "copying", undefined, false],
  [{ migration: COPIED }, "copying", undefined, false],
  [{ migration: MOVED }, "moved", "target", false],
  [{ migration: COPIED, successor: "successor" }, "recovered", "successor", false],
  [{ successor: "successor" }, "recovered", "successor", true],
  [{ isClosed: true }, "closed", undefined, false],
  [{ isClosed: true, migration: MOVED }, "closed", "target", false],
  [{ isDeleted: true, migration: COPY }, "deleted", undefined, false],
])("the fields %j mean %s", (fields, phase, next, blank) => {
  const state = decodeState(JSON.stringify({ ...BLANK, ...fields }));
  expect([state.life.phase, nextStream(state.life), isBlank(state)]).toEqual([phase, next, blank]);
});

test("an unchanged entry keeps its text", async () => {
  for (const entry of storedEntries()) expect(await textAfter(entry, (life) => life)).toBe(JSON.stringify(entry));
});

test.each<[string, (life: Life) => Life, object]>([
  ["awaitTenant", (life) => awaitTenant(life, "other"), { awaits: "other" }],
  ["stopAwaiting", stopAwaiting, { awaits: undefined }],
  ["recordCopy", (life) => recordCopy(life, MOVED), { migration: MOVED }],
  ["cancelCopy", cancelCopy, { migration: undefined }],
  ["replaceBy", (life) => replaceBy(life, "other"), { successor: "other" }],
  ["markClosed", markClosed, { isClosed: true }],
  ["markTenantDeleted", markTenantDeleted, { isDeleted: true }],
])("%s changes one stored field in every phase", async (_, transition, change) => {
  for (const entry of storedEntries())
    expect(JSON.parse(await textAfter(entry, transition))).toEqual({ ...entry, ...change });
});
