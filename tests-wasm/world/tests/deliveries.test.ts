/** The life of a delivery, and the ways in which an iterator over a group ends. */
import { CONSUMER, demo, outcome, STANDARD, startDemo, write } from "../support/demo-user.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

async function start(world: World, jobs: number) {
  const [{ provider, open }, device] = [startDemo(world, ...STANDARD), world.device()];
  const openTab = (on = device) => open(on.open(), { grant: CONSUMER });
  const { client, lane } = await openTab();
  const name = { lane: lane(0), group: "88".repeat(32) };
  await client.createGroup({ ...name, visibilityTimeoutMs: 10_000n });
  await write(provider, "job", jobs);
  const states: string[] = [];
  client.addEventListener("delivery-state", ({ detail }) => states.push(`${detail.sequence} ${detail.action}`));
  const depth = async (): Promise<number[]> => {
    await world.sleep(1_000);
    const { waiting, leased } = await client.readGroup(name);
    return [waiting, leased];
  };
  return { provider, client, name, states, depth, openTab, group: (more = {}) => client.group({ ...name, ...more }) };
}

test("a lease that has run out aborts its delivery, and a prefetched one is skipped", async (world) => {
  const { group, states } = await start(world, 2);
  expect(() => group({ prefetch: -1 })).toThrow("`prefetch` must be a whole number");
  const jobs = group({ prefetch: 1 });
  const { value: first } = await jobs.next();
  await world.eventually(() => expect(states).toEqual(["0 lease-expire", "1 lease-expire"]));
  expect([first.signal.reason.code, await outcome(first.ack())]).toEqual(Array(2).fill("group/lease-over"));
  expect((await jobs.next()).value.record.attempt).toBe(2);
});

test("`autoAck` acknowledges only unsettled deliveries, passes a lost lease, and throws a refusal", async (world) => {
  const { group, states, provider } = await start(world, 4);
  const jobs = group({ autoAck: true });
  await jobs.next();
  await (await jobs.next()).value.nack(100_000n);
  await jobs.next();
  await world.eventually(() => expect(states).toEqual(["0 ack", "1 nack", "2 lease-expire"]));
  await jobs.next();
  await demo(provider, "control/refuse", { code: "provider/verb-denied" });
  expect(await outcome(jobs.next())).toBe("provider/verb-denied");
});

test("leaving gives back the prefetched deliveries", async (world) => {
  const { group, depth, client } = await start(world, 3);
  const [unused, jobs] = [group(), group({ prefetch: 2 })];
  const { value: first } = await jobs.next();
  expect(await depth()).toEqual([0, 3]);
  await Promise.all([unused.return(), jobs.return()]);
  expect([await depth(), first.signal.aborted, client.status.subscriptions]).toEqual([[2, 1], true, []]);
  expect([(await jobs.next()).done, (await unused.next()).done]).toEqual([true, true]);
});

test("after its signal, an iterator lets its delivery be settled and gives back the rest", async (world) => {
  const { group, depth, client } = await start(world, 2);
  const end = new AbortController();
  const jobs = group({ prefetch: 1, signal: end.signal });
  const { value: first } = await jobs.next();
  expect(await depth()).toEqual([0, 2]);
  end.abort(new Error("enough"));
  await world.sleep(500);
  await first.ack();
  expect([await depth(), client.status.subscriptions]).toEqual([[1, 0], []]);
  expect([await outcome(jobs.next()), (await jobs.next()).done]).toEqual(["Error: enough", true]);
});

test("the iterators of all tabs share the deliveries", async (world) => {
  const { group, name, openTab, depth } = await start(world, 4);
  const iterators = [group(), group(), (await openTab()).client.group(name)];
  const states = await Promise.all(iterators.map(async (jobs) => (await jobs.next()).value.ack()));
  expect(states.map(({ sequence }) => sequence).sort()).toEqual([0n, 1n, 2n]);
  expect(await depth()).toEqual([1, 0]);
});

test("closing the client ends its iterators and deliveries", async (world) => {
  const { group, client } = await start(world, 1);
  const jobs = group();
  const [{ value: held }, next] = [await jobs.next(), jobs.next()];
  await client.close();
  expect([(await next).done, held.signal.aborted, await outcome(held.ack())]).toEqual([true, true, "client/closed"]);
});

test("deleting a group ends its leases, and an unknown group ends its iterator", async (world) => {
  const { group, client, name } = await start(world, 1);
  const jobs = group();
  const { value: held } = await jobs.next();
  expect((await client.deleteGroup(name)).config).toBeNull();
  await world.eventually(() => expect(held.signal.aborted).toBe(true), 1_000);
  expect(await outcome(group({ group: "99".repeat(32) }).next())).toBe("provider/group-not-found");
});

for (const earlier of ["no", "an ended", "an open"])
  for (const deleter of ["this tab", "another tab", "another device"])
    test(`a new iterator over a group that ${deleter} has deleted throws, after ${earlier} iterator`, async (world) => {
      const { group, client, name, openTab } = await start(world, 1);
      const jobs = group();
      if (earlier !== "no") await (await jobs.next()).value.ack();
      if (earlier === "an ended") await jobs.return();
      const other = await openTab(deleter === "another device" ? world.device() : undefined);
      await (deleter === "this tab" ? client : other.client).deleteGroup(name);
      if (deleter === "another device") await world.sleep(1_000);
      for (const items of [group(), group(), other.client.group(name), client.deadLetters(name)])
        expect(await Promise.race([outcome(items.next()), world.timer(10_000)])).toBe("provider/group-not-found");
    });
