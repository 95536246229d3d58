/** The faults and chain operations of the test kit reach an application's own stream. */
import { readChat } from "../support/chat-members.js";
import { startControlledApp } from "../support/controlled-app.js";
import { failuresOf } from "../support/default-site.js";
import { put } from "../support/team.js";
import { expect, test } from "../support/test.js";

for (const transport of ["web-socket", "long-poll"] as const) {
  for (const [kind, route, start, end, code] of [
    ["offline", "link", { offline: true }, { offline: false }, /^transport\//],
    ["node", "node", { fault: "unreachable" }, { fault: null }, /^provider\/chain-unreachable/],
  ] as const)
    test(`a message waits through ${JSON.stringify(start)} over ${transport}`, async (world) => {
      const app = startControlledApp(world, transport);
      const alice = await app.join("alice");
      const [view, failures] = [await readChat(alice), failuresOf(alice)];
      await put(alice, "1");
      await app.control(route, start);
      await view.chat.append(2);
      await world.sleep(30_000);
      expect(view.shown).toEqual([1]);
      expect(failures).toContainEqual(expect.stringMatching(code));
      await app.control(route, end);
      await world.eventually(() => expect(view.shown).toEqual([1, 2]));
      expect((await app.record()).faultRecord).toEqual({ [kind]: true });
    });

  test(`a suspended stream refuses appends until it resumes, over ${transport}`, async (world) => {
    const app = startControlledApp(world, transport);
    const alice = await app.join("alice");
    const view = await readChat(alice);
    await put(alice, "1");
    await app.control("chain", { operation: "suspend" });
    const failures = failuresOf(alice);
    await view.chat.append(2);
    await world.eventually(() => expect(failures).toContain("provider/stream-suspended"));
    expect(view.shown).toEqual([1]);
    await app.control("chain", { operation: "resume" });
    await world.eventually(() => expect(view.shown).toEqual([1, 2]));
  });

  test(`a cut ends the connection over ${transport}`, async (world) => {
    const app = startControlledApp(world, transport);
    const alice = await app.join("alice");
    const view = await readChat(alice);
    await world.sleep(5_000);
    const failures = failuresOf(alice);
    await app.control("link", { cut: true });
    await world.eventually(() => expect(failures).not.toEqual([]));
    await view.chat.append(1);
    await world.eventually(() => expect(view.shown).toEqual([1]));
    expect((await app.record()).faultRecord).toEqual({ cut: true });
  });

  test(`an append is refused, and the next one delayed, over ${transport}`, async (world) => {
    const app = startControlledApp(world, transport);
    const alice = await app.join("alice");
    await put(alice, "1");
    await app.control("refuse", { code: "provider/lane-closed" });
    await expect(put(alice, "2")).rejects.toMatchObject({ code: "provider/lane-closed" });
    await app.control("link", { delayMs: 3_000 });
    const startMs = world.now;
    await put(alice, "3");
    expect(world.now - startMs).toBeGreaterThanOrEqual(3_000);
    expect((await app.record()).faultRecord).toEqual({ refuse: true, delayMs: true });
  });
}

test("a range read is delayed, and fails while the provider is offline", async (world) => {
  const app = startControlledApp(world, undefined);
  const { streamId } = await app.stream();
  const read = () =>
    app.provider.fetch(new Request(`${app.provider.url}/snapshots/${streamId}/range`, { method: "POST" }));
  await app.control("link", { delayMs: 3_000 });
  const startMs = world.now;
  expect((await read()).status).toBeLessThan(500);
  expect(world.now - startMs).toBeGreaterThanOrEqual(3_000);
  await app.control("link", { offline: true });
  expect((await read()).status).toBe(503);
});

test("a fault of the node reaches a stream that is created after it", async (world) => {
  const app = startControlledApp(world, undefined);
  await app.control("node", { fault: "unreachable" });
  await expect(app.stream()).rejects.toMatchObject({ code: "admin/unreachable" });
  expect((await app.record()).faultRecord).toEqual({ node: true });
});

test("a node that stays behind refuses appends in the end", async (world) => {
  const app = startControlledApp(world, undefined);
  const alice = await app.join("alice");
  const failures = failuresOf(alice);
  await app.control("node", { fault: "behind" });
  await put(alice, "1");
  await world.sleep(400_000);
  await alice.append({ lane: "chat", payload: "2" });
  await world.eventually(() => expect(failures).toContain("provider/chain-state-stale"));
});

test("a suspended stream resumes after a restart, and a closed one never does", async (world) => {
  const app = startControlledApp(world, undefined);
  const stream = await app.stream();
  const statusAfter = async (operation: string): Promise<string> => {
    await app.control("chain", { operation });
    app.provider.restart();
    return (await stream.read()).stream.status;
  };
  const statuses = [];
  for (const operation of ["suspend", "resume", "close", "resume"]) statuses.push(await statusAfter(operation));
  expect(statuses).toEqual(["suspended", "active", "closed", "closed"]);
});

test("a fault without a client is recorded as such", async (world) => {
  const app = startControlledApp(world, undefined);
  await app.control("link", { cut: true, delayMs: 1 });
  await app.control("refuse", { code: "provider/rate-limited" });
  expect((await app.record()).faultRecord).toEqual({ cut: false, delayMs: false, refuse: false });
});
