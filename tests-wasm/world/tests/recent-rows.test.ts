/** A reader that keeps up gets its items from the leader's memory. */
import { outcome, STANDARD, startDemo, write } from "../support/demo-user.js";
import type { Tab } from "../support/device.js";
import { killConnections } from "../support/storage-faults.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

/** Counts the rows of items that the device reads from now on. */
function countRows({ realm }: Tab): { rows: number } {
  const [{ prototype }, read] = [realm.scope.IDBObjectStore, { rows: 0 }];
  const { getAll } = prototype;
  prototype.getAll = function (...args: unknown[]): IDBRequest {
    const request = getAll.apply(this, args);
    if (this.name === "rows") request.addEventListener("success", () => (read.rows += request.result.length));
    return request;
  };
  return read;
}

async function start(world: World, ...flags: string[]) {
  const [{ provider, open }, tab] = [startDemo(world, ...flags), world.device().open()];
  const leader = await open(tab);
  const reader = await leader.follow().live();
  await leader.put("first").then(() => reader.sees("first"));
  return { provider, tab, leader, reader, follower: await open(tab.device.open()) };
}

for (const [kind, flags] of Object.entries({ fast: [], standard: STANDARD }))
  test(`a reader that keeps up reads no row back, and gets the stored items (${kind})`, async (world) => {
    const { provider, tab, reader, follower } = await start(world, ...flags);
    const read = countRows(tab);
    for (const count of [1, 300, 2]) await write(provider, "x".repeat(500), count).then(() => world.sleep(500));
    await write(provider, "last").then(() => reader.sees("last"));
    expect([reader.texts().length, read.rows]).toEqual([305, 0]);
    expect(await follower.subscribe().read(0, 1 << 24)).toEqual(reader.items);
    expect(read.rows).toBeGreaterThan(0);
  });

test("a reader that is more than 4 MiB behind reads the database", async (world) => {
  const { provider, tab, leader, reader } = await start(world);
  await write(provider, "x".repeat(50_000), 90);
  await write(provider, "last").then(() => reader.sees("last"));
  const [read, late] = [countRows(tab), leader.follow()];
  await late.sees("last");
  expect(late.items.map(({ item }) => item)).toEqual(reader.items.map(({ item }) => item));
  expect([read.rows > 0, read.rows < 45]).toEqual([true, true]);
});

for (const role of ["leader", "follower"] as const)
  test(`items that the ${role} prunes or removes leave the memory`, async (world) => {
    const { reader, ...tabs } = await start(world);
    const { put, stored } = tabs.leader;
    await put("second").then(() => reader.sees("second"));
    await tabs[role].subscribe().prune({ through: reader.items.at(-2).item });
    expect(await stored()).toEqual(["second"]);
    await put("third").then(() => reader.sees("third"));
    await reader.stop();
    await world.sleep(100);
    await tabs[role].subscribe().remove();
    expect(await outcome(tabs.leader.subscribe().read(reader.items.at(-2).item, 1))).toBe("client/items-gone");
  });

test("a batch is not delivered before its commit has completed", async (world) => {
  const { provider, tab, leader, reader } = await start(world);
  killConnections(tab, "hides-commits");
  await write(provider, "second");
  await world.sleep(2_000);
  expect([reader.texts(), await leader.stored()]).toEqual([["first"], ["first"]]);
  await reader.sees("second");
});

test("a halted leader reads what the next one stores", async (world) => {
  const { leader, follower } = await start(world);
  const reader = await follower.follow().live();
  await leader.client.halt(new Error("halted"));
  await follower.put("second").then(() => reader.sees("second"));
  expect(await leader.stored()).toEqual(["first", "second"]);
});
