/** Proxies, dead connections and a device without a network. */
import { startDemo, write } from "../support/demo-user.js";
import { captivePortal } from "../support/middleboxes.js";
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
