/** A feed behind a proxy, and the browser's limit on connections. */
import { expect, test } from "../support/app.js";

for (const status of [200, 403, 404]) {
  test(`a feed retries after a proxy's page with status ${status}`, async ({ site }) => {
    await site.stream("--feed-backlog", "1");
    const page = await site.tab();
    site.proxy.page = { status };
    await page.evaluate(async () => {
      const { streamId } = await app.demo(0, "watchtower");
      window.feed = await app.watchtower.openFeed({ endpoint: "/s0", allowLoopback: true, stream: streamId });
      await app.until(() => feed.status.unreachable);
    });
    site.proxy.page = null;
    expect(await page.evaluate(async () => (await feed.items().next()).value.sequence)).toBe(1n);
  });
}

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
