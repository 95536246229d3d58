import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { indexedDB } from "fake-indexeddb";
import { expect, onTestFinished, test } from "vitest";
import { SentMessages } from "../src/client/sent-messages.js";
import { DatabaseFile, fileName } from "../src/node/storage/file.js";
import { decodeKey, encodeKey } from "../src/node/storage/keys.js";
import { findDriver } from "../src/node/storage/sqlite.js";
import { Transaction } from "../src/node/storage/transaction.js";

const bytes = (...values: number[]): ArrayBuffer => Uint8Array.from(values).buffer;
const SCALARS = [
  ...[-Infinity, -1.5, -1, 0, 1e-9, 1, 256, Infinity],
  ...["", "\0", "\0\0", "\0a", "a", "a\0", "a\u00ff", "a\u0100", "\ud800", "\u{1f600}", "\uffff"],
  ...[bytes(0), bytes(0, 0), bytes(0, 255), bytes(1), bytes(255), bytes(255, 0)],
];
const KEYS = [...SCALARS, [], [[]], ...SCALARS.flatMap((key) => [[key], [key, []], [key, 0], [[key], "a"]])];

test("encoded keys decode to themselves, and sort as in an independent IndexedDB", () => {
  expect(KEYS.map((key) => decodeKey(encodeKey(key)))).toEqual(KEYS);
  const sorted = (compare: (a: unknown, b: unknown) => number): string[] =>
    [...KEYS].sort(compare).map((key) => encodeKey(key).toString("hex"));
  expect(sorted((a, b) => encodeKey(a).compare(encodeKey(b)))).toEqual(sorted((a, b) => indexedDB.cmp(a, b)));
});

test("no database name leaves the folder or collides with another", () => {
  const files = ["../x", "a/b", "A", "a", "%0041", "", "sent.messages"].map(fileName);
  expect(new Set(files.map((file) => file.toLowerCase())).size).toBe(files.length);
  for (const file of files) expect(file).toMatch(/^[a-z0-9%-]*\.remuda-db$/);
});

test("every commit is synced, and a full disk refuses the whole transaction", async () => {
  const folder = mkdtempSync(join(tmpdir(), "remuda-sqlite-"));
  const file = new DatabaseFile({ folder, driver: findDriver() }, "full", () => () => undefined);
  onTestFinished(() => {
    file.close();
    rmSync(folder, { recursive: true });
  });
  const FULL_SYNC = 2;
  expect(file.statement("PRAGMA synchronous").get()).toBe(FULL_SYNC);
  file.statement("PRAGMA max_page_count = 20").get();
  const write = async (...sizes: number[]): Promise<string | undefined> => {
    const transaction = new Transaction(file, ["rows"], "readwrite");
    for (const size of sizes) transaction.objectStore("rows").put(new Uint8Array(size), size);
    await transaction.run();
    return transaction.error?.name;
  };
  expect([await write(10, 1 << 20), await write(20)]).toEqual(["QuotaExceededError", undefined]);
  expect(file.statement("SELECT key FROM rows").all().map(decodeKey)).toEqual([20]);
});

test("the last 100,000 message ids of each outbox are remembered", () => {
  const folder = mkdtempSync(join(tmpdir(), "remuda-sqlite-"));
  const sent = new SentMessages({ folder, driver: findDriver() });
  onTestFinished(() => {
    sent.close();
    rmSync(folder, { recursive: true });
  });
  const [own, other] = ["own", "other"].map((user) => ({ user, stream: "stream" }));
  const row = (entry: bigint) => ({ entry, message: entry.toString(16).padStart(128, "0"), record: { durable: true } });
  sent.add(other, [row(1n)]);
  sent.add(own, [row(1n), row(2n), row(100_001n)]);
  expect([1n, 2n].map((entry) => sent.find(own, row(entry).message))).toEqual([undefined, row(2n)]);
  expect(sent.find(other, row(1n).message)).toEqual(row(1n));
});
