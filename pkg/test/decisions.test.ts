/** The rules of a tenant's decisions, on seeded histories, and the cost of storing one. */
import { expect, test } from "vitest";
import {
  DECISION_OF,
  DECISIONS,
  type Decisions,
  decisionsOf,
  inSuccessor,
  joinDecisions,
  lacking,
  loadDecisions,
  obey,
  restrictionsOf,
  storeDecisions,
  undelete,
} from "../src/admin/state/decisions.js";
import { readErasures, storeErasures } from "../src/admin/state/erasure-archive.js";
import { addErasures, countErasures, type ErasedMessage } from "../src/admin/state/erasures.js";
import { ACTIVE, markClosed, markTenantDeleted } from "../src/admin/state/life-cycle.js";
import { markAdmitted, markRemoved, memberOf } from "../src/admin/state/members.js";
import { readRemovalPages } from "../src/admin/state/removal-archive.js";
import { StateFile, type StreamState } from "../src/admin/state/state.js";

const SEEDS = Array.from({ length: 300 }, (_, seed) => seed + 1);

type Draw = (limit: number) => number;

/** The "minimal standard" generator of Park and Miller. */
function drawing(seed: number): Draw {
  let value = seed * 7_919;
  return (limit) => {
    value = (value * 48_271) % 2_147_483_647;
    return value % limit;
  };
}

const blank = (): StreamState => ({ version: 2, life: ACTIVE, members: [], published: 0, generation: 1 });

function message(number: number, atMs = 1_800_000_000_000): ErasedMessage {
  const [position, messageId] = [52, 64].map((digits) => number.toString(16).padStart(digits, "0")) as [string, string];
  return { position, messageId, atMs, lane: { nonce: "1".repeat(64) } };
}

const STEPS: ((state: StreamState, draw: Draw) => unknown)[] = [
  (state, draw) => markAdmitted(memberOf(state, `user ${draw(3)}`)),
  (state, draw) => markRemoved(state, `user ${draw(3)}`),
  (state) => Object.assign(state, { isListOnly: true }),
  (state, draw) => addErasures(state, { erasedMessages: [message(draw(4), draw(3))] }),
  (state, draw) => addErasures(state, { erasedFiles: [{ hash: `${draw(4)}`, lane: `${draw(2)}`, atMs: draw(3) }] }),
  (state, draw) => addErasures(state, { deletedDocuments: [`document ${draw(4)}`] }),
  (state, draw) => addErasures(state, { deletedLanes: ["0", `${draw(4)}`], deletedAtMs: { 0: draw(3) } }),
  (state, draw) => (state.authors ??= { isStrict: true, removals: [], ...(draw(2) === 0 && { format2After: 0 }) }),
  (state, draw) => {
    // A stream has one configuration at each block.
    const height = (state.configBlock?.height ?? 0) + 1 + draw(3);
    Object.assign(state, { config: { maxLanes: 100 - height }, configBlock: { height, hash: "" } });
  },
  (state) => Object.assign(state, { life: markTenantDeleted(state.life) }),
  (state) => Object.assign(state, { life: markClosed(state.life) }),
  undelete,
];

function continued(start: StreamState, draw: Draw): StreamState {
  const state = structuredClone(start);
  for (let left = draw(16); left > 0; left--) STEPS[draw(STEPS.length)]?.(state, draw);
  return state;
}

/** Three states that have diverged from a common one. */
function histories(seed: number) {
  const draw = drawing(seed);
  const common = continued(blank(), draw);
  const states = [1, 2, 3].map(() => continued(common, draw)) as [StreamState, StreamState, StreamState];
  return { common, states, records: states.map(decisionsOf) as [Decisions, Decisions, Decisions] };
}

test("the histories reach every decision", () => {
  const reached = SEEDS.flatMap((seed) => lacking(decisionsOf(blank()), histories(seed).records[0]));
  expect(new Set([...reached, "isListOnly"])).toEqual(new Set(DECISIONS));
});

test("joining ignores order and repetition, and loses nothing", () => {
  for (const seed of SEEDS) {
    const [a, b, c] = histories(seed).records;
    const joined = joinDecisions(a, b);
    expect(joinDecisions(b, a), `seed ${seed}`).toEqual(joined);
    expect(joinDecisions(a, joinDecisions(b, c)), `seed ${seed}`).toEqual(joinDecisions(joined, c));
    expect(joinDecisions(joined, b), `seed ${seed}`).toEqual(joined);
    expect([...lacking(joined, a), ...lacking(joined, b)], `seed ${seed}`).toEqual([]);
    expect(joined.isListOnly, `seed ${seed}`).toBe(a.isListOnly || b.isListOnly);
  }
});

test("a state includes each earlier one, and obeying that one changes nothing", () => {
  for (const seed of SEEDS) {
    const { common, states, records } = histories(seed);
    expect(lacking(records[0], decisionsOf(common)), `seed ${seed}`).toEqual([]);
    obey(states[0], decisionsOf(common));
    expect(decisionsOf(states[0]), `seed ${seed}`).toEqual(records[0]);
  }
});

test("a state that obeys another has the decisions of both, and keeps the facts of its stream", () => {
  const factsOf = (state: StreamState) =>
    Object.entries(state).filter(([field]) => !DECISION_OF[field as keyof StreamState]);
  for (const seed of SEEDS) {
    const { states, records } = histories(seed);
    const [state] = states;
    const facts = factsOf(state);
    obey(state, records[1]);
    const [obeyed, joined] = [decisionsOf(state), joinDecisions(records[0], records[1])];
    expect([...lacking(obeyed, joined), ...lacking(joined, obeyed)], `seed ${seed}`).toEqual([]);
    expect(factsOf(state), `seed ${seed}`).toEqual(facts);
  }
});

test("a successor lacks only the end of its source, and a restriction admits nobody", () => {
  for (const seed of SEEDS) {
    const [record] = histories(seed).records;
    const successor = blank();
    obey(successor, inSuccessor(record, String));
    const lost = lacking(decisionsOf(successor), record);
    expect(lost.filter((field) => field !== "deletions" && field !== "isClosed")).toEqual([]);
    expect(successor.life).toEqual(ACTIVE);

    const restricted = blank();
    obey(restricted, restrictionsOf(record));
    expect(restricted.members.filter(({ isRemoved }) => !isRemoved)).toEqual([]);
  }
});

test("a readmission and an undeletion are later decisions", () => {
  const removed = { ...blank(), life: markTenantDeleted(ACTIVE) };
  markRemoved(removed, "bob");
  const back = structuredClone(removed);
  markAdmitted(memberOf(back, "bob"));
  undelete(back);
  expect(lacking(decisionsOf(removed), decisionsOf(back))).toEqual(["members", "deletions"]);
  for (const state of [removed, back]) {
    obey(state, joinDecisions(decisionsOf(removed), decisionsOf(back)));
    expect(state).toMatchObject({ life: ACTIVE, members: [{ user: "bob", isRemoved: false }] });
  }
});

/** A store that counts the bytes that it reads and writes. */
function metered() {
  const [rows, bytes] = [new Map<string, string>(), { read: 0, written: 0 }];
  const file = new StateFile(
    {
      get(key) {
        bytes.read += rows.get(key)?.length ?? 0;
        return rows.get(key);
      },
      compareAndSet(key, expected, value) {
        if ((rows.get(key) ?? null) !== expected) return false;
        bytes.written += value.length;
        return Boolean(rows.set(key, value));
      },
    },
    "stream",
  );
  return { rows, bytes, file };
}

test("an erasure costs as much after 100,000 others as after 1,000", async () => {
  const costs: number[] = [];
  for (const count of [1_000, 100_000]) {
    const { file, bytes } = metered();
    await storeErasures(file, { erasedMessages: Array.from({ length: count }, (_, number) => message(number)) });
    Object.assign(bytes, { read: 0, written: 0 });
    for (let number = count; number < count + 128; number++) {
      const state = await storeErasures(file, { erasedMessages: [message(number)] });
      const pending = await readErasures(file, state, ["messages"], { messages: number });
      expect(pending.erasedMessages).toEqual([message(number)]);
    }
    costs.push((bytes.read + bytes.written) / 128);
    expect((await loadDecisions(file)).erasedMessages.size).toBe(count + 128);
  }
  expect(costs[0]).toBeLessThan(20_000);
  expect(costs[1]).toBeLessThan(1.01 * (costs[0] as number));
});

test("a state with archived removals reads as it was written, in a few pages", async () => {
  const { file, rows } = metered();
  const expected = await file.change((state) => Object.assign(state, { authors: { isStrict: true, removals: [] } }));
  const change = async (mutate: (state: StreamState) => unknown) => {
    mutate(expected);
    await file.change(mutate);
    expect(await file.load()).toEqual(expected);
  };
  for (let number = 0; number < 120; number++) {
    await change((state) => [memberOf(state, `user ${number}`), number % 10 === 0 && memberOf(state, `${number}`)]);
    await change((state) => markRemoved(state, `user ${number}`));
    await change((state) => Object.assign(state.authors?.removals.at(-1) ?? {}, { until: `${number}` }));
    if (number % 7 === 0) await change((state) => markAdmitted(memberOf(state, `user ${number >> 1}`)));
  }
  const entry = JSON.parse(rows.get("stream") as string);
  expect(entry.version, "release 0.8.0 must refuse it").toBe(3);
  expect((await readRemovalPages(file, entry)).length).toBeLessThan(20);
  rows.set("stream", JSON.stringify({ ...entry, removalsPage: "0".repeat(64) }));
  await expect(file.load()).rejects.toMatchObject({ code: "admin/state" });
});

test("concurrent writers lose no entry, and an archived lane keeps its date", async () => {
  const { rows, file } = metered();
  const lanes = Array.from({ length: 200 }, (_, number) => `lane ${number}`);
  const store = (lane: string, atMs: number) =>
    storeErasures(file, { deletedLanes: [lane], deletedAtMs: { [lane]: atMs }, deletedDocuments: [lane] });
  await Promise.all(lanes.map(store));
  await store("lane 3", 999);
  const decisions = await loadDecisions(file);
  expect(decisions.deletedLanes).toEqual(new Map(lanes.map((lane, atMs) => [lane, atMs])));
  await storeDecisions(file, decisions);
  expect(countErasures(await file.load())).toMatchObject({ lanes: 200, documents: 200 });
  expect(JSON.parse(rows.get("stream") as string).version, "release 0.8.0 must refuse it").toBe(3);
});

test("a missing page is an error", async () => {
  const { file } = metered();
  await file.change((state) => Object.assign(state, { archived: { files: { page: "0".repeat(64), count: 64 } } }));
  await expect(loadDecisions(file)).rejects.toMatchObject({ code: "admin/state" });
});
