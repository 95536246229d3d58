/** Streams, users and tabs in the default database. */
import { expect, test } from "../support/app.js";
import { ON_DISK } from "../support/disk.js";

test.use(ON_DISK);

test("two streams and two memory clients all receive their records", async ({ site }) => {
  await site.stream();
  await site.stream();
  const seen = await (await site.tab()).evaluate(async () => {
    const clients = [
      await app.open(),
      await app.open({ stream: 1 }),
      await app.open({ storage: "memory" }),
      await app.open({ storage: "memory" }),
    ];
    const readers = await Promise.all(clients.map((it) => it.follow().live()));
    await Promise.all([clients[0].put("first"), clients[1].put("second")]);
    await app.until(() => readers.every((it) => it.items.length > 0));
    return readers.map((it) => it.texts());
  });
  expect(seen).toEqual([["first"], ["second"], ["first"], ["first"]]);
});

test("a user's records and unsent appends are their own, whatever key they hold next", async ({ site }) => {
  await site.stream();
  const page = await site.tab();
  await page.evaluate(async () => {
    window.a = await app.open({ name: "a" });
    await a.follow().live();
    await a.put("private");
  });
  site.proxy.page = { status: 503 };
  site.proxy.cut();
  await page.evaluate(async () => {
    await app.until(() => a.client.status.connection !== "open");
    await a.append("draft");
    await a.client.close();
  });
  site.proxy.page = null;
  const seen = await page.evaluate(async () => {
    const b = await app.open({ name: "b" });
    await b.follow().live();
    await b.put("of b");
    const ofB = [await b.stored(), (await b.outbox()).length];
    const again = await app.open({ user: "a", holder: await app.remuda.generateHolderKey() });
    await again.follow().sees("draft");
    return { ofB, ofA: await again.stored() };
  });
  expect(seen).toEqual({ ofB: [["of b"], 1], ofA: ["private", "of b", "draft"] });
});

test("signing out ends one user's clients in every tab and removes their data and keys", async ({ site }) => {
  await site.stream("--feed-backlog", "3");
  const [page, other] = [await site.tab(), await site.tab()];
  const keys = () =>
    page.evaluate(async () => [
      String((await app.remuda.holderKey("a")).publicKey),
      String((await app.remuda.memberKey("a")).publicKey),
    ]);
  const before = await keys();
  await page.evaluate(async () => {
    [window.a, window.b] = [await app.open({ name: "a" }), await app.open({ name: "b" })];
    window.readers = [await a.follow().live(), await b.follow().live()];
    await a.put("shared");
    window.feedOptions = {
      endpoint: "/s0",
      allowLoopback: true,
      user: "a",
      stream: (await app.demo(0, "watchtower")).streamId,
    };
    const feed = await app.watchtower.openFeed(feedOptions);
    await feed.items().next();
    window.feedEnded = app.outcome(Array.fromAsync(feed.items()));
  });
  await other.evaluate(() => app.remuda.signOut("a"));
  const after = await page.evaluate(async () => {
    const ended = [await readers[0].ended, await app.outcome(a.append("late")), await feedEnded];
    await b.put("later");
    const feed = await app.watchtower.openFeed({ ...feedOptions, endpoint: "/s0/nowhere" });
    return {
      ended,
      bytes: [(await (await app.open({ name: "a" })).client.usage()).bytes, (await feed.usage()).bytes],
      ofB: await b.stored(),
    };
  });
  expect(after).toEqual({ ended: Array(3).fill("client/signed-out"), bytes: [0, 0], ofB: ["shared", "later"] });
  expect((await keys()).filter((key) => before.includes(key))).toEqual([]);
});

test("a leader that halts ends its own iterators and tickets, and another tab takes over", async ({ site }) => {
  await site.stream();
  const seen = await (await site.tab()).evaluate(async () => {
    const signature = Promise.withResolvers();
    const [bad, good] = [await app.open({ signer: () => signature.promise }), await app.open()];
    const waits = [
      bad.follow().ended,
      app.outcome((await bad.append("queued")).durable),
      app.outcome(bad.client.tail({ lanes: "all" }).next()),
    ];
    const reader = good.follow();
    signature.resolve(new Uint8Array(64));
    const ended = await Promise.all(waits);
    ended.push(
      await app.outcome(bad.client.createLane()),
      await app.outcome(bad.client.tail({ lanes: "all" }).next()),
      bad.client.status.halted.code,
    );
    await reader.sees("queued");
    return { ended, role: good.client.role, readable: await bad.stored() };
  });
  expect(seen).toEqual({ ended: Array(6).fill("client/holder-mismatch"), role: "owner", readable: ["queued"] });
});

test("a data key reaches another tab without crossing the channel in the clear", async ({ site }) => {
  await site.stream("--encrypted");
  const heard = await (await site.tab()).evaluate(async () => {
    const [leader, follower] = [await app.open({ dataKeys: [] }), await app.open({ dataKeys: [] })];
    const heard = [];
    window.channels = (await navigator.locks.query()).held.map(({ name }) => new BroadcastChannel(name));
    const show = (_, value) => (typeof value === "bigint" || value instanceof Uint8Array ? String(value) : value);
    for (const channel of channels) channel.onmessage = ({ data }) => heard.push(JSON.stringify(data, show));
    await follower.client.addDataKey({ generation: 0, key: new Uint8Array(32).fill(171) });
    await app.until(async () => (await app.outcome(leader.put("sealed"))) === "ok");
    return heard.join();
  });
  expect(heard).toContain("data-key");
  expect(heard).not.toContain("171,171,171,171");
});
