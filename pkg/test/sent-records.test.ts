import { expect, test } from "vitest";
import { type Origin, SentRecords } from "../src/admin/copies/sent-records.js";

type Copy = [lane: string, payload: Uint8Array | null];

const at = (sequence: number, more = {}): Origin => ({ brokerEpoch: 0n, sequence: BigInt(sequence), ...more });
const ORIGINS = [
  null,
  at(3, { isLeading: true }),
  at(3),
  at(4, { erasedAtMs: 0n }),
  ...Array.from({ length: 2_100 }, (_, index) => at(5 + index)),
  at(2_105, { brokerEpoch: 1n }),
];
const COPIES = ORIGINS.map((_, index): [string, Uint8Array] => ["a", Uint8Array.of(index, index >> 8)]);

async function readBack(copies: Copy[]): Promise<(Origin | null)[]> {
  const sent = new SentRecords();
  await Promise.all(COPIES.map((copy, index) => sent.add(ORIGINS[index] ?? null, ...copy)));
  const origins = [];
  for (const copy of copies) origins.push(await sent.take(...copy));
  await sent.requireAll();
  return origins;
}

test("each copy gets its origin", async () => {
  expect(await readBack(COPIES)).toEqual(ORIGINS);
});

test.each<[string, Copy[]]>([
  ["missing", COPIES.slice(0, -1)],
  ["added", [...COPIES, ...COPIES.slice(-1)]],
  ["out of order", [...COPIES.slice(1, 2), ...COPIES.slice(0, 1), ...COPIES.slice(2)]],
  ["in another lane", [["b", Uint8Array.of(0, 0)], ...COPIES.slice(1)]],
  ["changed", [...COPIES.slice(0, -1), ["a", Uint8Array.of(0, 0)]]],
  ["unreadable", [["a", null], ...COPIES.slice(1)]],
  ["cut at another byte", [["a", Uint8Array.of(0)], ["a", Uint8Array.of(0, 1, 0)], ...COPIES.slice(2)]],
])("a copy that is %s is refused", async (_, copies) => {
  await expect(readBack(copies)).rejects.toMatchObject({ code: "admin/migration-mismatch" });
});
