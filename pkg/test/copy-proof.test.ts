/** What the owner's copy accepts from a provider whose unsigned answers are false. */
import { expect, test } from "vitest";
import { LaneReader } from "../src/admin/archive.js";
import { readLane } from "../src/admin/copy-document.js";
import { RetainedBatches } from "../src/admin/copy-proof.js";
import { readToEnd } from "../src/admin/read-records.js";
import { placeKey } from "../src/common/place.js";

const at = (sequence: number) => placeKey(0, sequence);
const content = (covered = "", places = []) => ({ entries: [], covered, places: new Set(places) }) as never;

interface Script {
  /** The end of the previous batch or floor, and the batch's own end. */
  batches: [after: number | null, end: number][];
  /** The last sequence that signed floors have passed when the pages end. */
  floor?: number;
}

/** A client whose replays follow the scripts in turn. Each batch has a record of the lane "page". */
function replaying(...scripts: Script[]) {
  const remuda = Object.assign(new EventTarget(), {
    status: { connection: "open", subscriptions: [] },
    worker: {
      async call(method: string, [{ id: key }]) {
        if (method !== "subscribe") return;
        const { batches, floor } = scripts.shift();
        for (const [after, end] of batches) {
          const batch = { after: after === null ? null : at(after), end: { place: at(end) } };
          const detail = { ...batch, key, records: [{ lane: "page" }], laneEvents: [] };
          remuda.dispatchEvent(new CustomEvent("followed", { detail }));
        }
        const sequence = floor ?? batches.at(-1)?.[1];
        const boundary = sequence === undefined ? null : { brokerEpoch: 0n, sequence: BigInt(sequence) };
        remuda.status.subscriptions = [{ key, caughtUp: true, verifiedBatches: BigInt(batches.length), boundary }];
        remuda.dispatchEvent(new Event("status"));
      },
    },
  });
  return remuda as never;
}

const WHOLE: Script = {
  batches: [
    [null, 1],
    [1, 5],
    [5, 9],
  ],
};

test("a replay without a floor proves a lane from its start", async () => {
  const retained = await RetainedBatches.read(replaying(WHOLE), "all", at(9));
  expect([retained.hasFloor, retained.proves(content())]).toEqual([false, true]);
});

test.each<[string, Script, number]>([
  ["before the first batch", { batches: [[5, 9]] }, 5],
  ["between two batches", { batches: WHOLE.batches.toSpliced(1, 1) }, 5],
  ["after the last batch", { batches: [[null, 1]], floor: 9 }, 9],
])("a floor %s leaves a lane unproven unless its snapshot covers the floor", async (_, script, floor) => {
  const retained = await RetainedBatches.read(replaying(script), "all", at(9));
  const proofs = [at(floor - 1), at(floor)].map((covered) => retained.proves(content(covered)));
  expect([retained.hasFloor, proofs]).toEqual([true, [false, true]]);
});

test("a batch that expires after the replay may be missing, and its lane is then unproven", async () => {
  const retained = await RetainedBatches.read(replaying(WHOLE, { batches: [[5, 9]] }, WHOLE), "all", at(9));
  const lacking = content("", [at(1), at(9)]);
  await retained.requireWhole("page", lacking);
  expect(retained.proves(lacking)).toBe(false);
  await expect(retained.requireWhole("page", lacking)).rejects.toThrow("admin/copy-incomplete");
});

test("an empty replay does not show that nothing has expired", async () => {
  await expect(RetainedBatches.floor(replaying({ batches: [] }), at(9))).rejects.toThrow("client/history-withheld");
});

test.each([
  [2, 1, 3],
  [1, 1, 3],
])("a history page with the batches %i, %i and %i is refused", async (...sequences) => {
  const answers = {
    heads: { checkpoint: null, lanes: [{ last: at(3), expired: "", snapshot: "" }] },
    history: { expired: "", batches: sequences.map((sequence) => ({ end: { place: at(sequence) }, records: [] })) },
  };
  const reader = new LaneReader({ worker: { call: async (method) => answers[method] } } as never, "page");
  await expect(reader.records("")).rejects.toThrow("its history does not match its index");
});

test("a lane is read again if its first snapshot appears meanwhile, and refused if that is not served", async () => {
  const read = (...files: (Uint8Array | null)[]) =>
    readLane({
      current: async () => files.shift(),
      open: async () => ({ end: { place: at(3) }, content: new Uint8Array() }),
      records: async () => ({ batches: [], expired: "", end: null, snapshot: at(3) }),
    } as never);
  expect(await read(null, Uint8Array.of(1))).toMatchObject({ hasSnapshot: true });
  await expect(read(null, null)).rejects.toThrow(/admin\/copy-incomplete.*listed, but not served/);
});

test("a standard stream starts with its first record, or with a gap", async () => {
  const record = (item: bigint, sequence: bigint) => ({ kind: "standard-record", item, sequence, receipt: "end" });
  const count = async (...items: object[]): Promise<number> => {
    const remuda = { subscribe: () => ({ read: async () => items, remove: async () => {} }) };
    let length = 0;
    for await (const _ of readToEnd(remuda as never, { place: "", receipt: "end" })) length += 1;
    return length;
  };
  expect([await count(record(1n, 0n)), await count({ kind: "gap", item: 1n }, record(2n, 7n))]).toEqual([1, 2]);
  await expect(count(record(1n, 7n))).rejects.toThrow(/admin\/copy-incomplete.*record 7/);
});
