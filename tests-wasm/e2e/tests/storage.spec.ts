/** Lane sets, pruning, a full database, and history that the provider has pruned. */
import { expect, STANDARD, test } from "../support/app.js";
import { ON_DISK } from "../support/disk.js";

test.use(ON_DISK);

for (const [verification, flags] of [
  ["scoped-proofs", []],
  ["receipts", STANDARD],
]) {
  test(`${verification}: a new lane set continues each lane and stores each record once`, async ({ site }) => {
    await site.stream(...flags);
    const large = "x".repeat(50_000);
    const seen = await (await site.tab()).evaluate(
      async ([more, large]) => {
        const a = await app.open();
        let reader = await a.follow([0], more).live();
        await a.put(large);
        await reader.sees(large);
        for (const lane of [1, 2, 3]) {
          await reader.stop();
          await a.put(`before ${lane}`);
          reader = a.follow([0, lane], more);
          await reader.sees(`before ${lane}`);
        }
        const { bytes } = await a.client.usage();
        const inUse = await app.outcome(a.subscribe([0, 3], more).remove());
        await a.subscribe([0], more).remove();
        await a.subscribe([0, 1], more).prune({ maxBytes: 0 });
        return {
          bytes: [bytes, (await a.client.usage()).bytes],
          inUse,
          texts: [reader.texts(), await a.stored([0, 3], more), await a.stored([0], more)],
        };
      },
      [{ verification }, large],
    );
    const all = [large, "before 1", "before 2", "before 3"];
    expect(seen).toMatchObject({ inUse: "client/subscription-in-use", texts: [all, all, []] });
    expect(seen.bytes.map((bytes) => Math.round(bytes / large.length))).toEqual([1, 1]);
  });
}

async function returnWithoutCheckpoint(site, ...flags) {
  await site.stream(...flags);
  return (await site.tab()).evaluate(async () => {
    const a = await app.open();
    await (await a.follow().live()).stop();
    await (await app.open({ name: "b" })).put("missed");
    const reader = await a.follow().live();
    await a.write("next");
    await reader.sees("next");
    return reader.texts();
  });
}

test("a subscription that returns without ever having seen a checkpoint reports a gap", async ({ site }) => {
  expect(await returnWithoutCheckpoint(site, "--no-ranges")).toEqual(["gap", "next"]);
});

test("with range reads, such a subscription misses nothing", async ({ site }) => {
  expect(await returnWithoutCheckpoint(site)).toEqual(["missed", "next"]);
});

test("pruning by item, age and size leaves the position", async ({ site }) => {
  await site.stream("--feed-backlog", "5");
  const seen = await (await site.tab()).evaluate(async () => {
    const a = await app.open();
    const reader = await a.follow().live();
    await Promise.all([..."abcde"].map((letter) => a.put(letter.repeat(1_000))));
    await reader.sees("e".repeat(1_000));
    const feed = await app.watchtower.openFeed({
      endpoint: "/s0",
      allowLoopback: true,
      stream: (await app.demo(0, "watchtower")).streamId,
    });
    await feed.items({ after: 4 }).next();
    const counts = [];
    for (const limit of [{ through: 2 }, { olderThanMs: 3_600_000 }, { maxBytes: 3_000 }, { olderThanMs: 0 }]) {
      counts.push([await a.subscribe().prune(limit), await feed.prune(limit)]);
    }
    await a.put("next");
    await reader.sees("next");
    const behind = await app.outcome(Array.fromAsync(a.subscribe([0], { after: 1 })));
    return {
      counts,
      behind,
      stored: await a.stored(),
      last: [reader.items.at(-1).item, (await feed.standing()).lastItem],
    };
  });
  expect(seen).toEqual({
    counts: [
      [2, 2],
      [0, 0],
      [1, 0],
      [2, 3],
    ],
    behind: "client/items-pruned",
    stored: ["next"],
    last: [6n, 5n],
  });
});

test("a database that refuses every write still opens, reads and prunes", async ({ site, context }) => {
  await site.stream();
  const page = await site.tab();
  await page.evaluate(async () => {
    const a = await app.open();
    await a.follow().live();
    for (const words of ["old", "new"]) await a.put(words);
    await a.client.close();
  });
  const full = 'IDBObjectStore.prototype.put = () => { throw new DOMException("full", "QuotaExceededError"); };';
  await context.route(/worker.*\.js$/, async (route) =>
    route.fulfill({ contentType: "text/javascript", body: full + (await (await route.fetch()).text()) }),
  );
  const seen = await page.evaluate(async () => {
    const a = await app.open();
    await app.until(() => a.client.status.storage === "quota");
    return [
      await a.stored(),
      await app.outcome(a.append("more")),
      await a.subscribe().prune({ through: 1 }),
      await a.stored(),
    ];
  });
  // The worker also fetches its own script, and that request may still be in the handler.
  await context.unrouteAll({ behavior: "wait" });
  expect(seen).toEqual([["old", "new"], "store/quota", 1, ["new"]]);
});

test("a consumer continues from the signed anchor after the provider pruned its group's receipts", async ({ site }) => {
  await site.stream(...STANDARD);
  const seen = await (await site.tab()).evaluate(async () => {
    const grant = { verbs: ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "GROUP_ADMIN"] };
    const [away, busy, late] = await Promise.all(["away", "busy", "late"].map((name) => app.open({ name, grant })));
    const name = { lane: away.lane(0), group: "67".repeat(32) };
    await app.until(() => away.client.status.connection === "open");
    const terms = {
      recordDeadlineMs: 3_600_000,
      deadLetterTtlMs: 3_600_000,
      retentionPinUntilMs: 0,
      maxInFlight: 10,
      maxAttempts: 50,
    };
    await away.client.createGroup({
      ...name,
      ...terms,
      mode: "concurrent",
      visibilityTimeoutMs: 20_000,
      maxVisibilityMs: 600_000,
    });
    const work = async (worker, words) => {
      await worker.put(words);
      const deliveries = worker.client.group(name);
      const { value } = await deliveries.next();
      await value.ack();
      await deliveries.return();
      // Answered only after the subscription has closed, so the next record is not leased here.
      await Array.fromAsync(worker.client.lanes());
      return [new TextDecoder().decode(value.record.payload), ...worker.failures];
    };
    await work(away, "one");
    await work(busy, "two");
    await app.demo(0, "control/collect", { keepMs: 0 });
    return [await work(away, "three"), await work(late, "four")];
  });
  expect(seen).toEqual([
    ["three", "provider/cursor-too-old"],
    // A new worker has missed nothing.
    ["four"],
  ]);
});

test("members get the current key after the provider pruned old key batches", async ({ site }) => {
  await site.stream(...STANDARD, "--encrypted");
  const seen = await (await site.tab()).evaluate(async () => {
    const join = async (name) => {
      const member = { ...(await app.open({ name, isMember: true })), opened: [] };
      member.client.addEventListener("key", ({ detail }) => member.opened.push(`${detail.state} ${detail.generation}`));
      return member;
    };
    const [owner, away] = [await join("owner"), await join("away")];
    const recipients = await Promise.all(
      ["owner", "away", "late"].map(async (name) => (await app.remuda.memberKey(name)).publicKey),
    );
    const rotationKey = await crypto.subtle.importKey(
      "pkcs8",
      app.bytes(`302e020100300506032b657004220420${owner.info.rotationSeed}`),
      "Ed25519",
      false,
      ["sign"],
    );
    await owner.client.close();
    for (const generation of [0, 1, 2, 3]) {
      const publisher = await join("owner");
      const batch = { generation, recipients, rotationKey, dataKey: new Uint8Array(32).fill(generation) };
      await app.until(async () => (await app.outcome(publisher.client.publishKeyBatch(batch))) === "ok");
      await app.until(() => publisher.opened.includes(`opened ${generation}`) && away.opened.length > 0);
      await Promise.all([publisher.client.close(), away.client.close()]);
      if (generation > 0) await app.demo(0, "control/chain", { operation: "activate-generation" });
    }
    await app.demo(0, "control/collect", { keepMs: 0 });
    // A user's first `connect` stores a session, and events during that write reach no listener.
    await (await app.open({ name: "late" })).client.close();
    const members = [await join("away"), await join("late")];
    await app.until(() => members.every((it) => it.opened.includes("opened 3")));
    await members[0].put("current");
    await members[1].follow([0], { verification: "receipts" }).sees("current");
    return members.map((it) => it.opened);
  });
  expect(seen).toEqual(Array(2).fill(["opened 2", "opened 3"]));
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
