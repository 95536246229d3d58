import "fake-indexeddb/auto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { Database } from "../src/common/database.js";
import type { Profile } from "../src/common/profile.js";
import { SessionEnded } from "../src/common/tombstone.js";
import { openKeyStore } from "../src/keys/key-store.js";
import { SqliteFactory } from "../src/node/storage/factory.js";
import { findDriver } from "../src/node/storage/sqlite.js";

const open = (): Database => new Database(crypto.randomUUID(), "rows");
const put = (database: Database, key: string): Promise<unknown> =>
  database.transact("readwrite", (store) => store.put(1, key));
const keys = async (database: Database): Promise<IDBValidKey[]> =>
  (await database.transact("readonly", (store) => store.getAllKeys())).result;
const failOnce = (name: string): unknown =>
  vi.spyOn(IDBDatabase.prototype, "transaction").mockImplementationOnce(() => {
    throw new DOMException("injected", name);
  });

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

test("a write is repeated on a new connection after the old one died without an event", async () => {
  const database = open();
  await put(database, "a");
  const opens = vi.spyOn(indexedDB, "open");
  failOnce("UnknownError");
  await put(database, "b");
  expect([await keys(database), opens.mock.calls.length, database.generation]).toEqual([["a", "b"], 1, 0]);
});

test("a full disk is reported without a second attempt", async () => {
  failOnce("QuotaExceededError");
  await expect(put(open(), "a")).rejects.toMatchObject({ name: "QuotaExceededError" });
});

test("a deleted database is made again, under a new generation", async () => {
  const database = new Database("deleted", "rows");
  await put(database, "a");
  await new Promise((resolve) => indexedDB.deleteDatabase("deleted").addEventListener("success", resolve));
  expect([await keys(database), database.generation]).toEqual([[], 1]);
});

test("an open that never answers ends in an error, and the next call works", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const silent = vi.spyOn(indexedDB, "open").mockImplementation(() => new EventTarget() as IDBOpenDBRequest);
  const store = await openKeyStore("silent");
  const refusal = expect(store.get("key")).rejects.toMatchObject({
    code: "client/key-store",
    details: expect.stringContaining("did not answer"),
  });
  await vi.advanceTimersByTimeAsync(15_000);
  await refusal;
  silent.mockRestore();
  await store.add("key", "first");
  await store.add("key", "second");
  expect(await store.get("key")).toBe("first");
});

function inFolder(): Database {
  const folder = mkdtempSync(join(tmpdir(), "remuda-tombstones-"));
  const indexedDB = new SqliteFactory({ folder, driver: findDriver() });
  onTestFinished(() => {
    indexedDB.closeFiles();
    rmSync(folder, { recursive: true });
  });
  return new Database("rows", "rows", { indexedDB } as unknown as Profile);
}

test.each([
  ["IndexedDB", open],
  ["a folder", inFolder],
])("in %s, a tombstone refuses its session's writes and a second deletion", async (_, create) => {
  const database = create();
  const write = (session: string, key: string) =>
    database.transact("readwrite", (store) => store.put(1, key), { sessions: [session] });
  const end = () => database.transact("readwrite", (store) => store.delete("row"), { ends: ["first"] });
  await write("first", "row");
  expect(await keys(database)).toEqual(["row"]);
  await end();
  await expect(write("first", "late")).rejects.toThrow(SessionEnded);
  await write("second", "row");
  await expect(end()).rejects.toThrow(SessionEnded);
  expect(await keys(database)).toEqual(["ended/first", "row"]);
});

test("an engine that commits past a failed request gets no early commit", async () => {
  const profile = { indexedDB: new IDBFactory(), IDBKeyRange } as Profile;
  const { commit } = IDBTransaction.prototype;
  vi.spyOn(IDBTransaction.prototype, "commit").mockImplementation(function (this: IDBTransaction) {
    // As in Firefox, a failure no longer aborts the transaction.
    this.addEventListener("error", (event) => event.preventDefault(), { capture: true });
    this.abort = () => undefined;
    commit.call(this);
  });
  const database = new Database("firefox", "rows", profile);
  const end = () => database.transact("readwrite", (store) => store.delete("row"), { ends: ["first"] });
  await end();
  await put(database, "row");
  await expect(end()).rejects.toThrow(SessionEnded);
  const late = database.transact("readwrite", (store) => store.put(1, "late"), { sessions: ["first"] });
  await expect(late).rejects.toThrow(SessionEnded);
  expect(await keys(database)).toEqual(["ended/first", "row"]);
});
