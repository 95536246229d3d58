/** The life cycle, from each combination of the fields that version 1 of the state had for it. */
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
import { isBlank, StateFile, type StreamState } from "../src/admin/state/state.js";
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
  let entries: object[] = [{ ...BLANK, unknown: 1 }];
  for (const [field, values] of Object.entries(VALUES))
    entries = entries.flatMap((entry) => [entry, ...values.map((value) => ({ [field]: value, ...entry }))]);
  return entries;
}

/** Stores the entry, reads it as another process does, and applies the transition. */
async function stateAfter(entry: object, transition: (life: Life) => Life): Promise<StreamState> {
  const file = new StateFile(new Map([["stream", JSON.stringify(entry)]]), "stream");
  await file.migrate();
  await file.change((state) => {
    state.life = transition(state.life);
  });
  return file.load();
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

test("an entry keeps its unknown fields, and no field of version 1", async () => {
  for (const entry of storedEntries()) {
    const { life, ...rest } = await stateAfter(entry, (life) => life);
    expect(rest).toEqual({ ...BLANK, version: 2, unknown: 1 });
  }
});

test.each<[string, (life: Life) => Life, object]>([
  ["awaitTenant", (life) => awaitTenant(life, "other"), { awaits: "other" }],
  ["stopAwaiting", stopAwaiting, { awaits: undefined }],
  ["recordCopy", (life) => recordCopy(life, MOVED), { migration: MOVED }],
  ["cancelCopy", cancelCopy, { migration: undefined }],
  ["replaceBy", (life) => replaceBy(life, "other"), { successor: "other" }],
  ["markClosed", markClosed, { isClosed: true }],
  ["markTenantDeleted", markTenantDeleted, { isDeleted: true }],
])("%s changes one fact in every phase", async (_, transition, change) => {
  for (const entry of storedEntries())
    expect(await stateAfter(entry, transition)).toEqual(decodeState(JSON.stringify({ ...entry, ...change })));
});
