/** Streams, users and tabs in the default database. */
import { outcome, startDemo } from "../support/demo-user.js";
import { captivePortal } from "../support/middleboxes.js";
import { expect, test } from "../support/test.js";

test("two streams and two memory clients all receive their records", async (world) => {
  const [one, other, tab] = [startDemo(world), startDemo(world), world.device().open()];
  const users = [
    await one.open(tab),
    await other.open(tab),
    await one.open(tab, { storage: "memory" }),
    await one.open(tab, { storage: "memory" }),
  ];
  const readers = await Promise.all(users.map((it) => it.follow().live()));
  await Promise.all([users[0].put("first"), users[1].put("second")]);
  await world.sleep(1_000);
  expect(readers.map((it) => it.texts())).toEqual([["first"], ["second"], ["first"], ["first"]]);
});

test("a user's records and unsent appends are their own, whatever key they hold next", async (world) => {
  const [{ provider, open }, tab] = [startDemo(world), world.device().open()];
  const a = await open(tab, { name: "a" });
  await a.follow().live();
  await a.put("private");
  const portal = captivePortal(world, provider.url, 503);
  await world.eventually(() => expect(a.client.status.connection).not.toBe("open"));
  await a.append("draft");
  await a.client.close();
  portal.remove();

  const b = await open(tab, { name: "b" });
  await b.follow().live();
  await b.put("of b");
  expect([await b.stored(), (await b.outbox()).length]).toEqual([["of b"], 1]);
  const again = await open(tab, { user: "a", holder: await tab.imports.remuda.generateHolderKey() });
  await again.follow().sees("draft");
  expect(await again.stored()).toEqual(["private", "of b", "draft"]);
});

test("signing out ends one user's clients in every tab and removes their data and keys", async (world) => {
  const [{ open }, device] = [startDemo(world), world.device()];
  const tab = device.open();
  const { holderKey, memberKey } = tab.imports.remuda;
  const keys = async () => [await holderKey("a"), await memberKey("a")].map(({ publicKey }) => String(publicKey));
  const before = await keys();
  const [a, b] = [await open(tab, { name: "a" }), await open(tab, { name: "b" })];
  const [reader] = [await a.follow().live(), await b.follow().live()];
  await a.put("shared");
  await device.open().imports.remuda.signOut("a");
  expect([await reader.ended, await outcome(a.append("late"))]).toEqual(Array(2).fill("client/signed-out"));
  await b.put("later");
  expect((await (await open(tab, { name: "a" })).client.usage()).bytes).toBe(0);
  expect(await b.stored()).toEqual(["shared", "later"]);
  expect((await keys()).filter((key) => before.includes(key))).toEqual([]);
});

test("a leader that halts ends its own iterators and tickets, and another tab takes over", async (world) => {
  const [{ open }, device] = [startDemo(world), world.device()];
  let sign = null;
  const signature = new Promise((resolve) => {
    sign = resolve;
  });
  const [bad, good] = [await open(device.open(), { signer: () => signature }), await open(device.open())];
  const tail = () => outcome(bad.client.tail({ lanes: "all" }).next());
  const waits = [bad.follow().ended, outcome((await bad.append("queued")).durable), tail()];
  const reader = good.follow();
  sign(new Uint8Array(64));
  const ended = await Promise.all(waits);
  ended.push(await outcome(bad.client.createLane()), await tail(), bad.client.status.halted.code);
  expect(ended).toEqual(Array(6).fill("client/holder-mismatch"));
  await reader.sees("queued");
  expect([good.client.role, await bad.stored()]).toEqual(["owner", ["queued"]]);
});

test("a data key reaches another tab without crossing the channel in the clear", async (world) => {
  const [{ open }, device] = [startDemo(world, "--encrypted"), world.device()];
  const [leader, follower] = [await open(device.open(), { dataKeys: [] }), await open(device.open(), { dataKeys: [] })];
  const { navigator, BroadcastChannel } = device.open().realm.scope;
  const heard = [];
  const show = (_, value) => (typeof value === "bigint" || value instanceof Uint8Array ? String(value) : value);
  for (const { name } of (await navigator.locks.query()).held)
    new BroadcastChannel(name).onmessage = ({ data }) => heard.push(JSON.stringify(data, show));
  await follower.client.addDataKey({ generation: 0, key: new Uint8Array(32).fill(171) });
  await world.eventually(() => leader.put("sealed"));
  expect(heard.join()).toContain("data-key");
  expect(heard.join()).not.toContain("171,171,171,171");
});
