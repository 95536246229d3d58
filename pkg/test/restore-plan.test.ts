/** The planner of `remuda stream restore`, on states in memory. */
import { expect, test } from "vitest";
import { laneId } from "../src/access/succession/lineage.js";
import { planRestore, type RestoreFacts } from "../src/admin/restore/plan.js";
import type { Entries } from "../src/admin/restore/tenant-record.js";
import { loadDecisions, undelete } from "../src/admin/state/decisions.js";
import { Directory } from "../src/admin/state/directory.js";
import { storeErasures } from "../src/admin/state/erasure-archive.js";
import { ACTIVE, markTenantDeleted, replaceBy } from "../src/admin/state/life-cycle.js";
import { markAdmitted, markRemoved, memberOf } from "../src/admin/state/members.js";
import { SetState } from "../src/admin/state/set-state.js";
import type { StreamState } from "../src/admin/state/state.js";

const OWNER = "0".repeat(40);
const FIRST = "1".repeat(64);
const NEXT = "2".repeat(64);
const LANE = "3".repeat(64);
const NODE = "https://restored.example";

type Edit = (state: StreamState) => unknown;
const join =
  (user: string): Edit =>
  (state) =>
    markAdmitted(memberOf(state, user));
const leave =
  (user: string): Edit =>
  (state) => {
    markRemoved(state, user);
    state.generation = (state.generation ?? 0) + 1;
  };
const set =
  (fields: Partial<StreamState>): Edit =>
  (state) =>
    Object.assign(state, fields);
const lanes = (maxLanes: number, height: number): Edit =>
  set({ config: { maxLanes }, configBlock: { height, hash: "" } });

const EARLY = [join("alice"), join("bob")];
const SAVED = [...EARLY, leave("bob"), join("carol")];

async function stateOf(
  edits: Edit[],
  {
    entries = new Map() as Entries,
    name = "acme",
    streamId = FIRST,
    context = "here",
    node = "https://old.example",
  } = {},
): Promise<Entries> {
  const directory = new Directory(entries, OWNER);
  await directory.names.add(name);
  await (await directory.record(name)).file.change((entry) => {
    entry.streams = [
      ...(entry.streams ?? []),
      { context, streamId, class: "fast", encrypted: true, config: {}, nodes: [node] },
    ];
  });
  await directory.stream(streamId).change((state) => {
    Object.assign(state, { name, facts: { context, keyGeneration: 0 } });
    for (const edit of edits) edit(state);
  });
  await directory.enlist(directory.stream(streamId), name);
  return entries;
}

/** A state whose tenant was recovered between the two lists of edits. */
async function recovered(before: Edit[], after: Edit[], place = {}): Promise<Entries> {
  const entries = await stateOf([...before, set({ life: replaceBy(ACTIVE, NEXT), generation: 9 })]);
  const redirection = { predecessors: [{ streamId: FIRST, isCopiedById: true }], issuedAtMs: 0, signatures: [] };
  return stateOf([...before, set({ redirection }), ...after], { entries, streamId: NEXT, ...place });
}

async function plan(surviving: Entries, more: Partial<RestoreFacts> = {}) {
  const open = [{ streamId: FIRST, owner: OWNER, authorizationGeneration: 2n, encryptionGeneration: 0n }];
  const provider = { context: "here", node: NODE, open, closed: [] };
  const facts = { owner: OWNER, backup: await stateOf(SAVED), surviving, provider, serving: new Map(), ...more };
  const before = structuredClone(facts);
  const { refusals, steps, changes } = await planRestore(facts);
  expect(facts).toEqual(before);
  const words = steps.flatMap((step) => {
    if (step.step === "choose-state") return `${step.surviving}: ${step.from}`;
    if (step.step === "recover") return [step.action, ...step.members].join(" ");
    return step.step === "keep-aside" ? "aside" : [];
  });
  const entries = new Map([...surviving, ...changes]);
  const summary = [...refusals.map(({ reason }) => reason), ...words].join(", ");
  return { summary, entries, directory: new Directory(entries, OWNER) };
}

const ELSEWHERE = { streamId: NEXT, context: "there" };
const servedBy = (context: string) => ({ serving: new Map([[context, "https://live.example"]]) });
const STATELESS = { backup: new Map() };
const DELETE = set({ life: markTenantDeleted(ACTIVE) });
const CONFIRMED = [join("alice"), set({ isListOnly: true, generation: 3 })];

test.each<[string, Entries | Promise<Entries>, Partial<RestoreFacts>, string]>([
  ["missing", new Map(), {}, "missing: backup, copy alice carol"],
  ["older", stateOf(EARLY), {}, "older: backup, aside, copy alice carol"],
  ["older by one admission", stateOf(SAVED.slice(0, -1)), {}, "older: backup, aside, copy alice carol"],
  ["equal", stateOf(SAVED), {}, "equal: surviving, copy alice carol"],
  ["newer", stateOf([...SAVED, leave("carol")]), {}, "newer: surviving, copy alice"],
  ["newer by a readmission", stateOf([...SAVED, join("bob")]), {}, "newer: surviving, copy alice bob carol"],
  ["newer by a recovery", recovered(SAVED, [leave("alice")]), {}, "newer: surviving, copy carol"],
  [
    "older, and then used",
    stateOf([...EARLY, leave("alice"), leave("dave"), join("carol")]),
    {},
    "diverged: backup, aside, copy carol",
  ],
  [
    "older, and then deleted",
    stateOf([...EARLY, set({ life: markTenantDeleted(ACTIVE) })]),
    {},
    "diverged: backup, aside, delete alice carol",
  ],
  [
    "deleted, and wanted",
    stateOf([...SAVED, DELETE]),
    { undelete: ["acme"] },
    "newer: surviving, aside, copy alice carol",
  ],
  [
    "deleted, and another is wanted",
    stateOf([...SAVED, DELETE]),
    { undelete: ["other"] },
    "newer: surviving, delete alice carol",
  ],
  [
    "older, deleted and wanted",
    stateOf([...EARLY, DELETE]),
    { undelete: ["acme"] },
    "diverged: backup, aside, copy alice carol",
  ],
  [
    "deleted and wanted, without its data",
    stateOf([...SAVED, DELETE]),
    { undelete: ["acme"], provider: { context: "here", node: NODE, open: [], closed: [] } },
    "newer: surviving, delete alice carol",
  ],
  [
    "deleted, and undeleted before the backup",
    stateOf([...SAVED, DELETE]),
    { backup: await stateOf([...SAVED, DELETE, undelete]) },
    "older: backup, aside, copy alice carol",
  ],
  ["from the restore of an older backup", recovered(EARLY, []), {}, "diverged: backup, aside, copy alice carol"],
  ["that, with a lane deleted by id", recovered(EARLY, [set({ deletedLanes: [LANE] })]), {}, "unknown-lanes"],
  ["a confirmed list", stateOf(CONFIRMED), {}, "unlisted-members"],
  ["a confirmed list, with --remove", stateOf(CONFIRMED), { remove: ["carol"] }, "diverged: backup, aside, copy alice"],
  ["unrelated", stateOf(EARLY, ELSEWHERE), {}, "foreign-state, unrelated"],
  ["unrelated, with other names", stateOf(EARLY, { ...ELSEWHERE, name: "staging" }), {}, "foreign-state"],
  [
    "unrelated, with --prefer-backup",
    stateOf(EARLY, ELSEWHERE),
    { prefersBackup: true },
    "unrelated: backup, aside, copy alice carol",
  ],
  ["in use", stateOf(SAVED), { ...servedBy("here"), prefersBackup: true }, "in-use"],
  ["unrelated and in use", stateOf(EARLY, ELSEWHERE), { ...servedBy("there"), prefersBackup: true }, "in-use"],
  [
    "given up for an empty provider",
    recovered(SAVED, [], { context: "there", node: NODE }),
    {},
    "foreign-state, moved",
  ],
  [
    "that, with --prefer-backup",
    recovered(SAVED, [leave("alice")], { context: "there" }),
    { prefersBackup: true },
    "newer: backup, aside, copy carol",
  ],
  ["missing, as in the backup", new Map(), STATELESS, "no-state"],
  ["the only one", stateOf(SAVED), STATELESS, "copy alice carol"],
  ["the only one, and outdated", stateOf(EARLY), STATELESS, "outdated"],
  [
    "that, with --remove and --force",
    stateOf(EARLY),
    { ...STATELESS, remove: ["bob"], acceptsOutdated: true },
    "copy alice",
  ],
])("the surviving state is %s", async (_, surviving, more, expected) => {
  const { summary, entries } = await plan(await surviving, more);
  expect(summary).toBe(expected);
  expect((await plan(entries, more)).entries, "a repetition changes nothing").toEqual(entries);
});

test("a tenant at another live provider is left alone, and a younger one is lost", async () => {
  const entries = await stateOf(EARLY, { ...ELSEWHERE, name: "far", entries: await stateOf(SAVED) });
  await stateOf([], { entries, name: "young", streamId: LANE });
  expect((await plan(entries, servedBy("there"))).summary).toBe(
    "equal: surviving, copy alice carol, skip alice bob, lost",
  );
});

test("an older state undoes neither a readmission nor a setting", async () => {
  const surviving = await stateOf([...SAVED, lanes(10, 1)]);
  const readmitted = await plan(surviving, { backup: await stateOf([...SAVED, lanes(10, 1), join("bob")]) });
  expect(readmitted.summary).toBe("older: backup, aside, copy alice bob carol");
  const { directory } = await plan(surviving, { backup: await stateOf([...SAVED, lanes(20, 2)]) });
  expect((await directory.stream(FIRST).load()).config).toEqual({ maxLanes: 20 });
});

test("the deleted documents of both states apply, also in a later stream", async () => {
  const surviving = await stateOf([...EARLY, set({ deletedLanes: [LANE], deletedDocuments: ["plan"] })]);
  const { directory } = await plan(surviving, {
    backup: await recovered(SAVED, [set({ deletedDocuments: ["notes"] })]),
  });
  expect(await directory.stream(NEXT).load()).toMatchObject({
    deletedDocuments: ["notes", "plan"],
    deletedLanes: expect.arrayContaining([laneId(NEXT, LANE)]),
  });
});

test("the archived erasures of both states apply", async () => {
  const [surviving, backup] = [await stateOf(SAVED), await stateOf(SAVED)];
  for (const [side, entries] of [surviving, backup].entries()) {
    const erasedFiles = Array.from({ length: 100 }, (_, index) => ({ hash: `${side} ${index}`, lane: LANE, atMs: 0 }));
    await storeErasures(new Directory(entries, OWNER).stream(FIRST), { erasedFiles });
  }
  const { summary, directory } = await plan(surviving, { backup });
  expect(summary).toBe("diverged: backup, aside, copy alice carol");
  expect((await loadDecisions(directory.stream(FIRST))).erasedFiles.size).toBe(200);
});

test("a stream set keeps the names and removals of both states", async () => {
  const surviving = await stateOf(EARLY, { name: "young", streamId: NEXT });
  const backup = await stateOf(SAVED);
  const setOf = (entries: Entries) => new SetState(new Directory(entries, OWNER));
  for (const user of ["dave", "erin"]) await setOf(surviving).setRemoved(user, true);
  for (const user of ["erin", "fred"]) await setOf(backup).setRemoved(user, true);
  await setOf(backup).setRemoved("erin", false);
  const joined = setOf((await plan(surviving, { backup })).entries);
  expect(await joined.directory.namesOf("alice").all()).toEqual(["young", "acme"]);
  const removals = await Promise.all(["dave", "erin", "fred"].map((user) => joined.removalOf(user)));
  expect(removals.map(({ isRemoved }) => isRemoved)).toEqual([true, false, true]);
});
