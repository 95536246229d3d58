/** With a feed or a broadcast, every call and every mistake ends in a result or a typed error. */
import { expect, test } from "../support/app.js";

test("a broadcast carries text and buffers whole, and a signer that always fails ends it", async ({ site }) => {
  await site.stream();
  const seen = await (await site.tab()).evaluate(async () => {
    const key = new Uint8Array(32).fill(7);
    const [{ broker }, owner] = [await app.demo(0, "bps"), await app.bps.ownerOf(key)];
    const cohort = { endpoint: "/s0", allowLoopback: true, broker, topic: "52".repeat(32) };
    const subscriber = await app.bps.openSubscriber({ ...cohort, owner });
    await app.until(() => subscriber.status.state === "open");
    const publisher = await app.bps.openPublisher({ ...cohort, key });
    for (const payload of ["text", Uint8Array.of(104, 105).buffer]) await publisher.publish(payload);
    await subscriber.updates({ after: 1 }).next();
    const signer = () => Promise.reject(new Error("locked"));
    const locked = await app.bps.openPublisher({ ...cohort, topic: "53".repeat(32), key: { owner, signer } });
    return [
      ...(await subscriber.read(0, 1 << 20)).map(({ payload }) => new TextDecoder().decode(payload)),
      await app.outcome(publisher.publish({ text: "an object" })),
      await app.outcome(locked.publish(key)),
    ];
  });
  expect(seen).toEqual(["text", "hi", "client/invalid-argument", "close/signer"]);
});

test("a mistake with a feed or a broadcast names its argument, and never shows a key", async ({ site }) => {
  await site.stream("--feed-backlog", "3");
  const seen = await (await site.tab()).evaluate(async () => {
    const options = { endpoint: "/s0", allowLoopback: true, stream: (await app.demo(0, "watchtower")).streamId };
    const filter = { field: "sequence", op: "gte", value: 3n };
    const feed = await app.watchtower.openFeed({ ...options, filter, cadence: { leastMs: 100n, mostMs: 999.5 } });
    const secret = "07".repeat(32);
    const mistakes = {
      options: app.watchtower.openFeed(),
      "cadence.mostMs": app.watchtower.openFeed({ ...options, cadence: { leastMs: 100 } }),
      key: feed.giveKey(0, secret),
      message: feed.push("text"),
      choice: feed.choose(1),
      file: app.watchtower.checkEvidence("text"),
      secretKey: app.bps.ownerOf(secret),
      owner: app.bps.socAddress(secret, 1),
      "{ owner, signer }": app.bps.openPublisher({ ...options, topic: secret, key: secret }),
    };
    const outcomes = await Promise.allSettled(Object.values(mistakes));
    const unnamed = Object.keys(mistakes).filter((name, index) => {
      const { code, message } = outcomes[index].reason ?? {};
      return code !== "client/invalid-argument" || !message.includes(`\`${name}\``) || message.includes(secret);
    });
    const loopback = await app.watchtower.openFeed({ endpoint: "/s0", stream: "s" }).catch((error) => error);
    const advice = loopback instanceof app.remuda.RemudaError && loopback.message;
    return [unnamed, advice, (await feed.items().next()).value.sequence];
  });
  expect(seen).toEqual([[], expect.stringContaining("allowLoopback: true"), 3n]);
});

test("a reader of a broadcast is told when its database was cleared", async ({ site }) => {
  await site.stream();
  const seen = await (await site.tab()).evaluate(async () => {
    const key = new Uint8Array(32).fill(7);
    const [{ broker }, owner] = [await app.demo(0, "bps"), await app.bps.ownerOf(key)];
    const cohort = { endpoint: "/s0", allowLoopback: true, broker, topic: "52".repeat(32) };
    const subscriber = await app.bps.openSubscriber({ ...cohort, owner });
    await app.until(() => subscriber.status.state === "open");
    const publisher = await app.bps.openPublisher({ ...cohort, key, database: "author" });
    await publisher.publish("first");
    const updates = subscriber.updates();
    await updates.next();
    const next = app.outcome(updates.next());
    indexedDB.deleteDatabase("remuda");
    await publisher.publish("second");
    return next;
  });
  expect(seen).toBe("client/items-gone");
});
