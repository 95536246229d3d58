/** Proxies, dead connections and connection limits. */
import { expect, test } from "../support/app.js";

for (const status of [200, 403, 404]) {
  test(`a proxy's page with status ${status} is retried and accuses nobody`, async ({ site }) => {
    await site.stream("--feed-backlog", "1");
    const page = await site.tab();
    await page.evaluate(async () => {
      window.running = await app.open({ schemes: ["http"] });
      await running.follow().live();
      await running.put("before");
    });
    site.proxy.page = { status };
    site.proxy.cut();
    await page.evaluate(async () => {
      window.starting = await app.open({ name: "b" });
      window.feed = await app.watchtower.openFeed({
        endpoint: "/s0",
        allowLoopback: true,
        stream: (await app.demo(0, "watchtower")).streamId,
      });
      await app.until(
        () =>
          feed.status.unreachable && [running, starting].every((it) => it.failures.includes("transport/http-status")),
      );
    });
    site.proxy.page = null;
    const failures = await page.evaluate(async () => {
      await Promise.all([running.put("after"), starting.put("first"), feed.items().next()]);
      return [...running.failures, ...starting.failures];
    });
    expect(failures.filter((code) => !code.startsWith("transport/"))).toEqual([]);
  });
}

test("no request is sent before Retry-After has passed", async ({ site }) => {
  await site.stream();
  site.proxy.page = { status: 429, headers: { "retry-after": "3" } };
  await (await site.tab()).evaluate(async () => void (await app.open()));
  const times = site.proxy.pagesAtMs;
  await expect.poll(() => times.length).toBeGreaterThan(1);
  expect(times[1] - times[0]).toBeGreaterThanOrEqual(3_000);
});

test("half-open connections are replaced after a network change", async ({ site }) => {
  await site.stream();
  const page = await site.tab();
  await page.evaluate(async () => {
    window.clients = await Promise.all(["ws", "http"].map((name) => app.open({ name, schemes: [name] })));
    window.readers = await Promise.all(clients.map((it) => it.follow().live()));
    await clients[0].write("before");
    await Promise.all(readers.map((it) => it.sees("before")));
  });
  site.proxy.silence();
  await page.evaluate(() => clients[0].write("after").then(() => dispatchEvent(new Event("online"))));
  // Without the event, the ordinary timeouts would outlast this wait.
  await expect
    .poll(() => page.evaluate(() => readers.map((it) => it.texts().join())))
    .toEqual(["before,after", "before,after"]);
});

test("a dead endpoint is passed over for the next", async ({ site }) => {
  await site.stream();
  const transports = await (await site.tab()).evaluate(() => {
    const use = async (name) => {
      const a = await app.open({
        name,
        endpoint: ["gone", "cbqs"].map((path) => `${name}://${location.host}/s0/${path}`),
      });
      await a.put("hello");
      return a.client.status.transport;
    };
    return Promise.all(["ws", "http"].map(use));
  });
  expect(transports).toEqual(["web-socket", "long-poll"]);
});

test("seven long-polling clients of one host leave room for appends", async ({ site }) => {
  // No poll ends by itself during the test.
  await site.stream("--class", "standard", "--poll-ms", "55000");
  const page = await site.tab();
  await page.evaluate(async () => {
    window.clients = await Promise.all([..."abcdefg"].map((name) => app.open({ name, schemes: ["http"] })));
    window.readers = clients.map((it) => it.follow([0], { verification: "receipts" }));
    void Promise.all(readers.map((it) => it.live())).then(() => clients[0].put("hello"));
  });
  await expect
    .poll(() => page.evaluate(() => readers.flatMap((it) => it.texts())), { timeout: 50_000 })
    .toEqual(Array(7).fill("hello"));
});
