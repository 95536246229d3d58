/** Pruning and removing a feed, and pruning in the native provider's threads. */
import { expect, STANDARD, test } from "../support/app.js";
import { ON_DISK } from "../support/disk.js";

test.use(ON_DISK);

test("pruning a feed by item, age and size leaves the position", async ({ site }) => {
  await site.stream("--feed-backlog", "5");
  const seen = await (await site.tab()).evaluate(async () => {
    const { streamId } = await app.demo(0, "watchtower");
    const feed = await app.watchtower.openFeed({ endpoint: "/s0", allowLoopback: true, stream: streamId });
    await feed.items({ after: 4 }).next();
    const counts = [];
    for (const limit of [{ through: 2 }, { olderThanMs: 3_600_000 }, { maxBytes: 3_000 }, { olderThanMs: 0 }])
      counts.push(await feed.prune(limit));
    return [counts, (await feed.standing()).lastItem];
  });
  expect(seen).toEqual([[2, 0, 0, 3], 5n]);
});

test("a feed is removed with its position once no other tab has it open", async ({ site }) => {
  await site.stream("--feed-backlog", "3");
  const seen = await (await site.tab()).evaluate(async () => {
    const options = { endpoint: "/s0", allowLoopback: true, stream: (await app.demo(0, "watchtower")).streamId };
    const [feed, other] = [await app.watchtower.openFeed(options), await app.watchtower.openFeed(options)];
    await feed.items({ after: 2 }).next();
    const refused = [await app.outcome(other.remove()), await app.outcome(feed.remove())];
    await other.close();
    await app.until(async () => (await app.outcome(feed.remove())) === "ok");
    const again = await app.watchtower.openFeed({ ...options, endpoint: "/s0/nowhere" });
    return [...refused, feed.status.state, await again.standing(), await again.usage()];
  });
  expect(seen).toEqual([
    ...Array(2).fill("client/subscription-in-use"),
    "closed",
    { lastItem: 0n, lastSequence: null },
    { items: 0, bytes: 0 },
  ]);
});

test("the provider prunes while it finalizes blocks, without a deadlock", async ({ site }) => {
  const provider = await site.stream(...STANDARD, "--block-ms", "1");
  const outcomes = await Promise.allSettled(Array.from({ length: 200 }, () => provider.control("collect", {})));
  expect(outcomes.filter(({ status }) => status === "rejected")).toEqual([]);
});
