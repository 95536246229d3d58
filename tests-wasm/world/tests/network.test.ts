/** Proxies, dead connections and a device without a network. */
import { outcome, startDemo, write } from "../support/demo-user.js";
import { captivePortal } from "../support/middleboxes.js";
import { put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

for (const status of [200, 403, 404]) {
  test(`a proxy's page with status ${status} is retried and accuses nobody`, async (world) => {
    const [{ provider, open }, tab] = [startDemo(world), world.device().open()];
    const running = await open(tab, { schemes: ["http"] });
    await running.follow().live();
    await running.put("before");
    const portal = captivePortal(world, provider.url, status);
    const starting = await open(tab, { name: "b" });
    for (const { failures } of [running, starting])
      await world.eventually(() => expect(failures).toContain("transport/http-status"));
    portal.remove();
    await Promise.all([running.put("after"), starting.put("first")]);
    expect([...running.failures, ...starting.failures].filter((code) => !code.startsWith("transport/"))).toEqual([]);
  });
}

test("no request is sent before Retry-After has passed", async (world) => {
  const { provider, open } = startDemo(world);
  const { requestsAtMs } = captivePortal(world, provider.url, 429, { "retry-after": "3" });
  await open(world.device().open());
  await world.eventually(() => expect(requestsAtMs.length).toBeGreaterThan(1));
  expect(requestsAtMs[1] - requestsAtMs[0]).toBeGreaterThanOrEqual(3_000);
});

test("half-open connections are replaced after a network change", async (world) => {
  const [{ provider, open }, device] = [startDemo(world), world.device()];
  const tab = device.open();
  const users = await Promise.all(["ws", "http"].map((name) => open(tab, { name, schemes: [name] })));
  const readers = await Promise.all(users.map((it) => it.follow().live()));
  const texts = () => readers.map((it) => it.texts().join());
  await write(provider, "before");
  await world.sleep(1_000);
  device.link.stall(3_600_000, ["down"]);
  await write(provider, "after");
  await world.sleep(1_000);
  expect(texts()).toEqual(["before", "before"]);
  device.setOnline(true);
  // Without the event, the ordinary timeouts would outlast this wait.
  await world.eventually(() => expect(texts()).toEqual(["before,after", "before,after"]), 15_000);
});

test("a dead endpoint is passed over for the next", async (world) => {
  const [{ provider, open }, tab] = [startDemo(world), world.device().open()];
  for (const [name, transport] of Object.entries({ ws: "web-socket", http: "long-poll" })) {
    const endpoint = ["gone", "cbqs"].map((path) => `${provider.url.replace("http", name)}/${path}`);
    const user = await open(tab, { name, endpoint });
    await user.put("hello");
    expect(user.client.status.transport).toBe(transport);
  }
});

test("without a network a client waits, and with one it tries at once", async (world) => {
  const device = world.device();
  const user = await startDemo(world).open(device.open());
  await user.put("before");
  device.setOnline(false);
  await world.eventually(() => expect(user.client.status.connection).toBe("waiting"));
  const ticket = await user.append("meanwhile");
  await world.sleep(60_000);
  expect(ticket.state).toBe("queued");
  device.setOnline(true);
  await world.sleep(1_000);
  expect(ticket.state).toBe("durable");
});

test("`online` in a follower ends the leader's back-off", async (world) => {
  const { provider, open } = startDemo(world);
  const device = world.device();
  const { requestsAtMs } = captivePortal(world, provider.url, 503);
  await open(device.open());
  const follower = await open(device.open());
  for (let round = 0; round < 3; round++) {
    await world.sleep(60_000);
    const before = requestsAtMs.length;
    follower.client.online(true);
    await world.sleep(700);
    expect(requestsAtMs.length).toBeGreaterThan(before);
  }
});

for (const isVisible of [true, false]) {
  test(`a proxy's ${isVisible ? "" : "hidden "}413 is reported, and the append waits for a higher limit`, async (world) => {
    const { provider, open } = startDemo(world);
    const user = await open(world.device().open(), { schemes: ["http"] });
    await user.follow().live();
    const meanings: string[] = [];
    user.client.addEventListener("failure", ({ detail }) => meanings.push(detail.failure.meaning));
    const raiseLimit = world.network.wrap(provider.url, (server) => ({
      async fetch(request, from) {
        if ((await request.clone().arrayBuffer()).byteLength < 8_000) return server.fetch(request, from);
        if (isVisible) return new Response("too large", { status: 413 });
        for (const connection of world.network.connections({ url: provider.url })) connection.reset();
        return new Response();
      },
    }));
    const ticket = await user.append("x".repeat(10_000));
    await world.eventually(() => expect(meanings.join()).toContain("413"));
    const sent = await outcome(user.client.send({ lane: user.lane(1), payload: "x".repeat(10_000) }));
    if (isVisible) expect(sent).toBe("transport/http-status");
    raiseLimit();
    expect(await outcome(ticket.durable)).toBe("ok");
  });
}

test("a long-poll that the browser repeats after a cut is no replay", async (world) => {
  const { provider, open } = startDemo(world);
  const user = await open(world.device().open(), { schemes: ["http"] });
  const reader = await user.follow().live();
  await world.sleep(1_000);
  const remove = world.network.wrap(provider.url, (server) => ({
    async fetch(request, from) {
      if (!request.url.endsWith("/cbqs")) return server.fetch(request, from);
      remove();
      await server.fetch(request.clone(), from);
      return server.fetch(request, from);
    },
  }));
  await world.sleep(90_000);
  await write(provider, "after");
  await reader.sees("after");
  expect(user.failures).toEqual(["transport/aborted"]);
});

test("a Node process that was frozen replaces its dead connection at once", async (world) => {
  const team = await startTeam(world);
  const client = await team.join("alice");
  await put(client, "before");
  team.node.realm.pause();
  team.node.link.stall(3_600_000);
  await world.sleep(65_000);
  team.node.realm.resume();
  const startMs = world.now;
  await put(client, "after");
  expect(world.now - startMs).toBeLessThan(15_000);
});

test("every request with a body has a type, as common firewall rules demand", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const types = new Map<string, string | null>();
  world.network.wrap(team.provider.url, (server) => ({
    fetch(request, ...rest) {
      const [, route] = /^\/snapshots\/\w+\/(\w+)/.exec(new URL(request.url).pathname) ?? [];
      if (route) types.set(route, request.headers.get("content-type"));
      return server.fetch(request, ...rest);
    },
  }));
  const writer = await team.join("ada");
  await put(writer, '"hello"');
  await team.open(writer).type("text").whenDurable();
  const reader = await team.join("bob");
  await team.open(reader).whenSynced;
  await (await reader.messages("chat", { from: { last: 1 } }))[Symbol.asyncIterator]().next();
  expect([...types.keys()]).toContain("range");
  expect(new Set(types.values())).toEqual(new Set(["text/plain"]));
});
