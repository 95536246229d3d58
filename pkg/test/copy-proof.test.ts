/** What the owner's copy accepts from a provider whose unsigned answers are false. */
import { expect, test } from "vitest";
import { LaneStore } from "../src/admin/records/archive.js";
import { readToEnd } from "../src/admin/records/read-records.js";
import { placeKey } from "../src/common/place.js";

const at = (sequence: number) => placeKey(0, sequence);
/** A lane reader that has no evidence but the two digests. */
const port = {
  call: async (_: string, [[{ end, goal }]]) => ({
    verdicts: [{ kind: end.slice(32) === goal.slice(32) ? "proven" : "forked" }],
  }),
};

test("a history page that does not advance is refused", async () => {
  const history = async () => ({ expired: "", batches: [{ end: { place: at(1) }, records: [] }] });
  const store = new LaneStore({ history } as never, "page");
  const index = { last: at(3), expired: "" } as never;
  await expect(store.batches(index, "")).rejects.toThrow("its history does not match its index");
});

test("a lane is refused if its snapshot is listed, but not served", async () => {
  const store = new LaneStore({ getSnapshot: async () => null } as never, "page");
  expect(await store.snapshot({ snapshot: "" } as never)).toBeNull();
  await expect(store.snapshot({ snapshot: at(3) } as never)).rejects.toThrow(/copy-incomplete.*listed, but not served/);
});

test.each([
  [{ kind: "standard-record", sequence: 0n, receipt: "other" }, undefined],
  [
    { kind: "record", brokerEpoch: 1n, sequence: 0n, checkpoint: "other" },
    { place: at(0), checkpoint: "end" },
  ],
])("a $kind at or after the end must have the end's digest", async (item, goal) => {
  const remuda = { port, subscribe: () => ({ read: async () => [{ ...item, item: 1n, messageId: "id" }] }) };
  const items = readToEnd(remuda as never, { place: at(0), receipt: "end", goal });
  await expect(items.next()).rejects.toThrow(/copy-incomplete.*another history/);
});

test("a standard stream starts with its first record, or with a gap", async () => {
  const record = (item: bigint, sequence: bigint) => ({
    kind: "standard-record",
    item,
    sequence,
    messageId: "id",
    receipt: "end",
  });
  const count = async (...items: object[]): Promise<number> => {
    const remuda = { port, subscribe: () => ({ read: async () => items, remove: async () => {} }) };
    let length = 0;
    for await (const _ of readToEnd(remuda as never, { place: at(0), receipt: "end" })) length += 1;
    return length;
  };
  expect([await count(record(1n, 0n)), await count({ kind: "gap", item: 1n }, record(2n, 7n))]).toEqual([1, 2]);
  await expect(count(record(1n, 7n))).rejects.toThrow(/admin\/copy-incomplete.*record 7/);
});
