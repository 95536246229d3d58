/** Data keys from the key stream, and how a device stores them. */
import { demo, outcome, STANDARD, startDemo, textOf } from "../support/demo-user.js";
import { deleteDatabase } from "../support/storage-faults.js";
import { resultOf, storedText } from "../support/stored-text.js";
import { expect, test } from "../support/test.js";

const MEMBER = { isMember: true };

/** The generation and text of each record that the database holds. */
async function storedRecords(client) {
  const items = await client.subscribe({ lanes: "all", verification: "receipts" }).read(0, 1 << 20);
  return items
    .filter(({ record }) => record === "application")
    .map(({ encryptionGeneration, payload, sealed }) => [encryptionGeneration, textOf(payload) ?? sealed]);
}

test("keys come by the key stream while records flow, are kept wrapped, and end with the membership", async (world) => {
  const [{ provider, open }, tab] = [startDemo(world, ...STANDARD, "--encrypted"), world.device().open()];
  const user = await open(tab, MEMBER);
  const reader = user.follow([], { lanes: "all" });
  const reports = (...events) => world.eventually(() => expect(user.keyEvents).toEqual(events));
  const { privateKey } = user.options.keyStream.memberKey;
  expect(["wrappingKey" in privateKey, privateKey.extractable]).toEqual([false, false]);
  expect((await user.publishKey(0)).length).toBeGreaterThan(300);
  await reports("opened 0");
  await user.put("under the first key");

  await user.publishKey(1);
  await reports("opened 0", "opened 1");
  await user.put("still under the first key");
  await demo(provider, "control/chain", { operation: "activate-generation" });
  // An append that was encrypted before the client learned of the rotation must be repeated.
  const first = await outcome(user.put("under the second key"));
  if (first !== "ok") {
    expect(first).toBe("provider/encryption-generation-stale");
    await user.put("under the second key");
  }
  await reader.sees("under the second key");
  const records = [
    [0n, "under the first key"],
    [0n, "still under the first key"],
    [1n, "under the second key"],
  ];
  expect(await storedRecords(user.client)).toEqual(records);

  await user.publishKey(2, [(await tab.imports.remuda.generateMemberKey()).publicKey]);
  await reports("opened 0", "opened 1", "removed 2, reads 1");

  // Without a provider, the stored keys open the stored records.
  await provider.stop();
  const reloaded = await tab.reload();
  expect(await storedRecords(await reloaded.imports.remuda.connect(user.options))).toEqual(records);
  for (const byte of ["\x01", "\x02"]) expect((await storedText(reloaded)).includes(byte.repeat(32))).toBe(false);
  const database = await resultOf(reloaded.realm.scope.indexedDB.open("remuda-data-keys"));
  expect(database.objectStoreNames.length).toBeGreaterThan(0);
  for (const store of database.objectStoreNames)
    expect(await resultOf(database.transaction(store).objectStore(store).count())).toBeGreaterThanOrEqual(2);
});

test("a key batch can follow the last one at once", async (world) => {
  const [{ open }, tab] = [startDemo(world, ...STANDARD, "--encrypted"), world.device().open()];
  const user = await open(tab, MEMBER);
  await user.publishKey(0);
  await user.publishKey(0, [(await tab.imports.remuda.generateMemberKey()).publicKey]);
  await user.publishKey(1);
  await world.eventually(() => expect(user.keyEvents).toEqual(["opened 0", "opened 1"]));
});

test("an append right after a start waits for a key that the last page did not store", async (world) => {
  const [{ open }, tab] = [startDemo(world, ...STANDARD, "--encrypted"), world.device().open()];
  const before = await open(tab, MEMBER);
  await before.publishKey(0);
  await before.put("right after the key batch");
  const reloaded = await tab.reload();
  await deleteDatabase(reloaded, "remuda-data-keys");
  tab.device.link.latencyMs = [150, 150];
  const after = await open(reloaded, MEMBER);
  await after.put("right after the start");
  expect(after.keyEvents).toEqual(["opened 0"]);
});

test("a stored message waits for its key from the key stream", async (world) => {
  const [{ open }, tab] = [startDemo(world, ...STANDARD, "--encrypted"), world.device().open()];
  const before = await open(tab, MEMBER);
  await before.publishKey(0);
  await before.put("7");
  const firstOf = async ({ client, lane }) => {
    for await (const { data } of await client.messages(lane(0), { verification: "receipts" })) return data;
  };
  expect(await firstOf(before)).toBe(7);
  const reloaded = await tab.reload();
  await deleteDatabase(reloaded, "remuda-data-keys");
  tab.device.link.latencyMs = [150, 150];
  expect(await firstOf(await open(reloaded, MEMBER))).toBe(7);
});

test("a browser without X25519 keeps a wrapped key, and opens envelopes all the same", async (world) => {
  const device = world.device();
  const oldBrowserTab = () => {
    const tab = device.open();
    const { subtle } = tab.realm.scope.crypto;
    const { generateKey } = subtle;
    subtle.generateKey = (algorithm, ...rest) =>
      algorithm === "X25519"
        ? Promise.reject(new DOMException("Unrecognized name.", "NotSupportedError"))
        : generateKey(algorithm, ...rest);
    return tab;
  };
  const tab = oldBrowserTab();
  const user = await startDemo(world, ...STANDARD, "--encrypted").open(tab, MEMBER);
  const { privateKey, publicKey } = user.options.keyStream.memberKey;
  expect(privateKey.wrappingKey.extractable).toBe(false);
  await user.publishKey(0);
  await world.eventually(() => expect(user.keyEvents).toEqual(["opened 0"]));
  await tab.close();
  expect((await oldBrowserTab().imports.remuda.memberKey()).publicKey).toEqual(publicKey);
});

test("a member in memory stores no key from the key stream", async (world) => {
  const tab = world.device().open();
  const user = await startDemo(world, ...STANDARD, "--encrypted").open(tab, { ...MEMBER, storage: "memory" });
  user.follow([], { lanes: "all" });
  await user.publishKey(0);
  await world.eventually(() => expect(user.keyEvents).toEqual(["opened 0"]));
  await user.put("sealed");
  const names = (await tab.realm.scope.indexedDB.databases()).map(({ name }) => name);
  expect(names.filter((name) => /^remuda(-data-keys)?$/.test(name))).toEqual([]);
});
