/** The migration of the owner's state from version 1, on entries as the releases wrote them. */
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { Directory } from "../src/admin/state/directory.js";
import { hasOldTenants, migrateEntries, migrateOpened, migrateState } from "../src/admin/state/migration.js";
import type { StateStore } from "../src/admin/state/state.js";
import { decodeState } from "../src/admin/state/stored-format.js";

const OWNER = "owner";
const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");
const setKey = (kind: string, id: string | number): string => sha256(`remuda/stream-set/v1\n${OWNER}\n${kind}\n${id}`);
const recordKey = (name: string): string => sha256(`remuda/name-record/v1\n${OWNER}\n${name}`);
const entry = (fields = {}): string =>
  JSON.stringify({ version: 1, members: [], published: 0, generation: 1, ...fields });
const member = (user: string, isRemoved = false) => ({ user, memberKeys: [], isRemoved });

/** `acme` and the recovered `globex` are of release 0.4.0, and the listed names of release 0.7.0. */
function oldState(listed = ["young"]): Map<string, string> {
  const rows = new Map([
    [setKey("names", 3), entry({ names: ["acme"] })],
    [setKey("names", 60), entry({ names: ["globex"] })],
    [setKey("tenants", "open"), entry({ items: listed })],
    [setKey("user", "bob"), entry({ removal: { isRemoved: true, removedFrom: ["acme"], unfinished: [] } })],
    [sha256("acme"), entry({ members: [member("alice"), member("bob", true)] })],
    [sha256("globex"), entry({ members: [member("alice")], successor: sha256("successor") })],
    [sha256("successor"), entry({ members: [member("alice"), member("carol")] })],
  ]);
  for (const name of listed) rows.set(sha256(name), entry({ name, members: [member("dave")] }));
  for (const name of ["acme", "globex", ...listed])
    rows.set(recordKey(name), entry({ streams: [{ streamId: sha256(name) }] }));
  return rows;
}

/** Its process dies after `maxWrites` writes. */
function storeOf(rows: Map<string, string>, maxWrites = Infinity) {
  const counts = { reads: 0, writes: 0 };
  const store: StateStore = {
    async get(key) {
      counts.reads++;
      return rows.get(key);
    },
    async compareAndSet(key, expected, value) {
      if (counts.writes >= maxWrites) throw new Error("killed");
      if ((rows.get(key) ?? null) !== expected) return false;
      counts.writes++;
      rows.set(key, value);
      return true;
    },
  };
  return { directory: new Directory(store, OWNER), counts };
}

const versionsIn = (rows: Map<string, string>): number[] => [
  ...new Set([...rows.values()].map((text) => JSON.parse(text).version)),
];

async function expectMigrated(rows: Map<string, string>): Promise<void> {
  const directory = new Directory(rows, OWNER);
  expect(versionsIn(rows)).toEqual([2]);
  expect(await directory.names.all()).toEqual(["young", "acme", "globex"]);
  expect(await directory.namesOf("alice").all()).toEqual(["acme", "globex"]);
  expect(await directory.namesOf("carol").all()).toEqual(["globex"]);
  expect(await directory.stream(sha256("globex")).load()).toMatchObject({
    name: "globex",
    life: { phase: "recovered", successor: sha256("successor") },
  });
  expect((await directory.stream(sha256("acme")).load()).members).toEqual([member("alice"), member("bob", true)]);
}

test("a migration that is interrupted at any write ends at the next start", async () => {
  const whole = storeOf(oldState());
  await migrateState(whole.directory);
  for (let writes = 0; writes < whole.counts.writes; writes++) {
    const rows = oldState();
    await expect(migrateState(storeOf(rows, writes).directory)).rejects.toThrow("killed");
    const { directory } = storeOf(rows);
    expect(await hasOldTenants(directory)).toBe(true);
    await migrateState(directory);
    await expectMigrated(rows);
  }
});

test("servers that start at once, without a lock, keep a removal that is stored meanwhile", async () => {
  const rows = oldState();
  const migrations = [1, 2, 3].map(() => migrateState(storeOf(rows).directory));
  const young = storeOf(rows).directory.stream(sha256("young"));
  const removal = young.change((state) => Object.assign(state, { members: [member("dave", true)] }));
  await Promise.all([...migrations, removal]);
  await expectMigrated(rows);
  expect((await young.load()).members).toEqual([member("dave", true)]);
});

test("a later start costs one read, however many tenants there are", async () => {
  const rows = oldState(Array.from({ length: 60 }, (_, index) => `idle ${index}`));
  await migrateState(storeOf(rows).directory);
  expect(versionsIn(rows)).toEqual([2]);
  const { directory, counts } = storeOf(rows);
  await migrateState(directory);
  expect(counts).toEqual({ reads: 1, writes: 0 });
});

test("a damaged tenant stays as it is, and does not hold up the others", async () => {
  const rows = oldState(["young", "damaged"]);
  rows.set(sha256("damaged"), "{");
  const { directory } = storeOf(rows);
  await migrateState(directory);
  expect([await hasOldTenants(directory), rows.get(sha256("damaged"))]).toEqual([false, "{"]);
  await expect(directory.stream(sha256("damaged")).load()).rejects.toThrow("damaged");
  rows.delete(sha256("damaged"));
  expect(versionsIn(rows)).toEqual([2]);
});

test("a store without `compareAndSet` has only the opened stream rewritten", async () => {
  const rows = oldState();
  const directory = new Directory(rows, OWNER);
  await migrateState(directory);
  await migrateOpened(directory.stream(sha256("young")), {} as never);
  expect([...rows.keys()].filter((key) => rows.get(key) !== oldState().get(key))).toEqual([sha256("young")]);
});

test("a backup is migrated in memory, and an application's own entries stay", async () => {
  const rows = oldState().set("settings", entry());
  await migrateEntries(rows, OWNER);
  expect(rows.get("settings")).toBe(entry());
  rows.delete("settings");
  await expectMigrated(rows);
});

test.each([
  [1n, { generation: 4 }],
  [2n, { generation: 4, isStale: true }],
])("an entry of release 0.2.0 takes the provider's generation at key %s", async (encryptionGeneration, fields) => {
  const rows = new Map([["stream", entry({ generation: undefined, published: 1 })]]);
  const file = new Directory(rows, OWNER).stream("stream");
  await migrateOpened(file, { authorizationGeneration: 4n, encryptionGeneration, encrypted: true } as never);
  const { generation, isStale } = await file.load();
  expect({ generation, isStale }).toEqual(fields);
});

test("each device gets its first key", () => {
  const members = [
    { ...member("alice"), memberKeys: ["phone", "laptop"] },
    { ...member("bob"), memberKeys: ["phone", "tablet", "new"], devices: { tablet: { firstKey: 3 } } },
  ];
  const state = decodeState(entry({ members, firstKeys: { phone: 2, tablet: 1 } }));
  const presumed = { isEnrolled: true, isPresumed: true };
  expect(state.members.map(({ devices }) => devices)).toEqual([
    { phone: { ...presumed, firstKey: 2 }, laptop: presumed },
    { phone: { firstKey: 2 }, tablet: { firstKey: 3 } },
  ]);
  expect(state).not.toHaveProperty("firstKeys");
});

test("a state of a later release is refused", async () => {
  const rows = oldState().set(setKey("summary", ""), '{"version":4}');
  await expect(migrateState(storeOf(rows).directory)).rejects.toThrow("version 4 needs a newer release");
});
