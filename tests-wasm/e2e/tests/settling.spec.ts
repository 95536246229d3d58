/** Every append and every mistake ends in a result or a typed error. */
import { expect, STANDARD, test } from "../support/app.js";

test("a client that only writes gets durable tickets and stores no records", async ({ site }) => {
  await site.stream();
  const seen = await (await site.tab()).evaluate(async () => {
    const results = [];
    for (const name of ["ws", "http"]) {
      const a = await app.open({ name, schemes: [name] });
      for (let lane = 0; lane < 6; lane++) await a.put("alone", lane);
      await Promise.all([6, 7].map((lane) => a.put("together", lane)));
      results.push([a.client.status.subscriptions, (await a.client.usage()).subscriptions, a.failures].flat());
    }
    const ticket = await (await app.open({ grant: { verbs: ["APPEND"] } })).append("blind");
    return [...results, await app.outcome(ticket.provisional), await app.outcome(ticket.durable)];
  });
  expect(seen).toEqual([[], [], "ok", "outbox/unverified"]);
});

test("a writer that reloads before its checkpoint finds the record, and does not repeat it", async ({ site }) => {
  site.proxy.readsFrames = true;
  await site.stream();
  const page = await site.tab();
  await page.evaluate(async () => {
    window.a = await app.open();
    await a.put("first");
  });
  const release = site.proxy.holdAfter("second");
  await page.evaluate(async () => {
    await a.append("second");
    await app.until(async () => (await a.outbox())[1].state !== "queued");
    await app.sleep(1_000);
  });
  await page.reload();
  release();
  const seen = await page.evaluate(async () => {
    const a = await app.open();
    const { sequence } = await a.put("third");
    return [sequence, ...(await a.outbox()).map(({ state }) => state)];
  });
  expect(seen).toEqual([2n, "durable", "durable", "durable"]);
});

test("every failed append retains its bytes and the provider's message until it is dismissed", async ({ site }) => {
  await site.stream(...STANDARD);
  const entries = await (await site.tab()).evaluate(async () => {
    const a = await app.open({ grant: { verbs: ["REPLAY"] } });
    await Promise.allSettled(Array.from({ length: 70 }, (_, index) => a.put(`draft ${index}`, index % 8)));
    await a.client.dismiss(1);
    await app.until(async () => (await a.outbox())[0].entry !== 1n);
    await a.client.close();
    return (await (await app.open()).outbox()).map(({ text, failure }) => [text, failure.meaning]);
  });
  expect(entries).toEqual(
    Array.from({ length: 69 }, (_, index) => [`draft ${index + 1}`, expect.stringContaining("the grant lacks APPEND")]),
  );
});

test("an offline append goes out under the active key, not the next one", async ({ site }) => {
  await site.stream("--encrypted");
  site.proxy.page = { status: 503 };
  const page = await site.tab();
  await page.evaluate(async () => {
    window.a = await app.open({
      dataKeys: [0, 1].map((generation) => ({ generation, key: new Uint8Array(32).fill(generation) })),
    });
    window.reader = a.follow();
    await a.append("offline");
  });
  site.proxy.page = null;
  expect(await page.evaluate(() => reader.sees("offline").then(() => reader.items.at(-1).encryptionGeneration))).toBe(
    0n,
  );
});

test("records without a checkpoint are reported as a stall, which the checkpoint ends", async ({ site }) => {
  site.proxy.readsFrames = true;
  await site.stream();
  const page = await site.tab();
  await page.evaluate(async () => {
    window.a = await app.open();
    window.reader = await a.follow().live();
  });
  const release = site.proxy.holdAfter("unproven");
  await page.evaluate(() => a.write("unproven"));
  const state = () => page.evaluate(() => [a.client.status.subscriptions[0].state, a.failures, reader.texts()]);
  await expect.poll(state).toEqual(["stalled", ["client/stalled"], []]);
  release();
  await expect.poll(state).toEqual(["live", ["client/stalled"], ["unproven"]]);
});

test("ordinary spellings work, and a mistake names its argument", async ({ site }) => {
  await site.stream(...STANDARD);
  const seen = await (await site.tab()).evaluate(async () => {
    const loud = (id) => `0x${id.toUpperCase()}`;
    const { streamId, context } = await app.demo(0, "info");
    const a = await app.open({ streamId: loud(streamId), context: loud(context), endpoint: "/s0/cbqs" });
    await a.client.append(new Proxy({ lane: loud(a.lane(0)), payload: Uint8Array.of(104, 105), expiresAtMs: 0 }, {}));
    await a.follow([], { lanes: new Proxy([loud(a.lane(0))], {}), verification: "receipts" }).sees("hi");
    const mistakes = [
      app.open({ signer: undefined }),
      app.open({ node: undefined }),
      app.open({ allowLoopback: false, endpoint: undefined }),
      a.subscribe().read(-1, 1),
      a.subscribe().prune({}),
      a.client.lanes({ pageSize: 0 }).next(),
      app.remuda.holderKey({}),
      app.watchtower.openFeed({ endpoint: "/s0", stream: "s" }),
    ];
    return (await Promise.allSettled(mistakes)).map(
      ({ reason }) => reason instanceof app.remuda.RemudaError && reason.message,
    );
  });
  expect(seen).toEqual(
    [
      "`signer`",
      "`node`",
      "allowLoopback: true",
      "`after`",
      "`through`",
      "`pageSize`",
      "`name`",
      "allowLoopback: true",
    ].map((part) => expect.stringContaining(part)),
  );
});

test("an ArrayBuffer counts as bytes, and a Set as a list", async ({ site }) => {
  await site.stream(...STANDARD);
  const seen = await (await site.tab()).evaluate(async () => {
    const { privateKey } = await app.remuda.holderKey();
    const a = await app.open({ signer: (digest) => crypto.subtle.sign("Ed25519", privateKey, digest) });
    const { buffer } = new TextEncoder().encode("buffer");
    for (const payload of [buffer, new DataView(buffer, 3)]) await a.client.append({ lane: a.lane(0), payload });
    const reader = a.follow([], { lanes: new Set([a.lane(0)]), verification: "receipts" });
    await reader.sees("fer");
    return reader.texts();
  });
  expect(seen).toEqual(["buffer", "fer"]);
});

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
    return [unnamed, (await feed.items().next()).value.sequence];
  });
  expect(seen).toEqual([[], 3n]);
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
