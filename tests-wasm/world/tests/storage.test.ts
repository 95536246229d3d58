/** Lane sets, pruning, a full database, and history that the provider has pruned. */
import { CONSUMER, collect, demo, outcome, STANDARD, startDemo, textOf, write } from "../support/demo-user.js";
import { expect, test } from "../support/test.js";

for (const [verification, flags] of Object.entries({ "scoped-proofs": [], receipts: STANDARD })) {
  test(`${verification}: a new lane set continues each lane and stores each record once`, async (world) => {
    const user = await startDemo(world, ...flags).open(world.device().open());
    const large = "x".repeat(50_000);
    const copies = async () => Math.round((await user.client.usage()).bytes / large.length);
    let reader = await user.follow().live();
    await user.put(large);
    await reader.sees(large);
    for (const lane of [1, 2, 3]) {
      await reader.stop();
      await user.put(`before ${lane}`);
      reader = user.follow([0, lane]);
      await reader.sees(`before ${lane}`);
    }
    expect(await copies()).toBe(1);
    expect(await outcome(user.subscribe([0, 3]).remove())).toBe("client/subscription-in-use");
    await user.subscribe([0]).remove();
    await user.subscribe([0, 1]).prune({ maxBytes: 0 });
    expect(await copies()).toBe(1);
    const all = [large, "before 1", "before 2", "before 3"];
    expect([reader.texts(), await user.stored([0, 3]), await user.stored([0])]).toEqual([all, all, []]);
  });
}

async function returnWithoutCheckpoint(world, ...flags) {
  const [{ provider, open }, tab] = [startDemo(world, ...flags), world.device().open()];
  const user = await open(tab);
  await (await user.follow().live()).stop();
  await (await open(tab, { name: "b" })).put("missed");
  const reader = await user.follow().live();
  await write(provider, "next");
  await reader.sees("next");
  return reader.texts();
}

test("a subscription that returns without ever having seen a checkpoint reports a gap", async (world) => {
  expect(await returnWithoutCheckpoint(world, "--no-ranges")).toEqual(["gap", "next"]);
});

test("with range reads, such a subscription misses nothing", async (world) => {
  expect(await returnWithoutCheckpoint(world)).toEqual(["missed", "next"]);
});

test("pruning by item, age and size leaves the position", async (world) => {
  const user = await startDemo(world).open(world.device().open());
  const reader = await user.follow().live();
  await Promise.all([..."abcde"].map((letter) => user.put(letter.repeat(1_000))));
  await reader.sees("e".repeat(1_000));
  const counts = [];
  for (const limit of [{ through: 2 }, { olderThanMs: 3_600_000 }, { maxBytes: 3_000 }, { olderThanMs: 0 }])
    counts.push(await user.subscribe().prune(limit));
  expect(counts).toEqual([2, 0, 1, 2]);
  await user.put("next");
  await reader.sees("next");
  expect(await outcome(collect(user.subscribe([0], { after: 1 })))).toBe("client/items-pruned");
  expect([await user.stored(), reader.items.at(-1).item]).toEqual([["next"], 6n]);
});

test("a database that refuses every write still opens, reads and prunes", async (world) => {
  const [{ open }, tab] = [startDemo(world), world.device().open()];
  const before = await open(tab);
  await before.follow().live();
  for (const text of ["old", "new"]) await before.put(text);
  await before.client.close();
  tab.realm.scope.IDBObjectStore.prototype.put = () => {
    throw new DOMException("full", "QuotaExceededError");
  };
  const user = await open(tab);
  await world.eventually(() => expect(user.client.status.storage).toBe("quota"));
  expect(await user.stored()).toEqual(["old", "new"]);
  expect(await outcome(user.append("more"))).toBe("store/quota");
  expect(await user.subscribe().prune({ through: 1 })).toBe(1);
  expect(await user.stored()).toEqual(["new"]);
});

test("a consumer continues from the signed anchor after the provider pruned its group's receipts", async (world) => {
  const [{ provider, open }, tab] = [startDemo(world, ...STANDARD), world.device().open()];
  const [away, busy, late] = await Promise.all(
    ["away", "busy", "late"].map((name) => open(tab, { name, grant: CONSUMER })),
  );
  const name = { lane: away.lane(0), group: "67".repeat(32) };
  await away.connected();
  await away.client.createGroup(name);
  const work = async (worker, text) => {
    await worker.put(text);
    const deliveries = worker.client.group(name);
    const { value } = await deliveries.next();
    await value.ack();
    await deliveries.return();
    // The subscription closes meanwhile, so the next record is not leased here.
    await world.sleep(1_000);
    return [textOf(value.record.payload), ...worker.failures];
  };
  await work(away, "one");
  await work(busy, "two");
  await demo(provider, "control/collect", { keepMs: 0 });
  expect(await work(away, "three")).toEqual(["three", "provider/cursor-too-old"]);
  expect(await work(late, "four"), "a new worker has missed nothing").toEqual(["four"]);
});

test("members get the current key after the provider pruned old key batches", async (world) => {
  const [{ provider, open }, tab] = [startDemo(world, ...STANDARD, "--encrypted"), world.device().open()];
  const join = (name) => open(tab, { name, isMember: true });
  const opens = (member, generation) =>
    world.eventually(() => expect(member.keyEvents).toContain(`opened ${generation}`));
  const keys = await Promise.all(["owner", "away", "late"].map((name) => tab.imports.remuda.memberKey(name)));
  const recipients = keys.map(({ publicKey }) => publicKey);
  const away = await join("away");
  for (const generation of [0, 1, 2, 3]) {
    const owner = await join("owner");
    await owner.publishKey(generation, recipients);
    await Promise.all([opens(owner, generation), opens(away, 0)]);
    await Promise.all([owner.client.close(), away.client.close()]);
    if (generation > 0) await demo(provider, "control/chain", { operation: "activate-generation" });
  }
  await world.sleep(1);
  await demo(provider, "control/collect", { keepMs: 0 });
  const members = [await join("away"), await join("late")];
  for (const member of members) await opens(member, 3);
  await members[0].put("current");
  await members[1].follow().sees("current");
  expect(members.map((it) => it.keyEvents)).toEqual(Array(2).fill(["opened 2", "opened 3"]));
});
