import type { Page } from "@playwright/test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FULL } from "../../support/machine.mjs";
import type { TopicsWindow } from "../support/backend.js";
import { group, openTopics, publish } from "../support/backend.js";
import { MortalBrowser } from "../support/browser.js";
import { BACKENDS, expect, test } from "../support/topic-test.js";

declare const window: Window & TopicsWindow;

const texts = (name: string, count: number) => Array.from({ length: count }, (_, index) => `${name} ${index}`);

/** Takes messages one after the other, acknowledging each by asking for the next; the last one is never acknowledged. */
const take = (page: Page, count: number, groups?: number[]) =>
  page.evaluate(
    async ({ count, groups }) => {
      const taken: string[] = [];
      if (count === 0) return taken;
      for await (const { content } of window.topics.messages(groups ? { groups } : {})) {
        taken.push(new TextDecoder().decode(content));
        if (taken.length === count) break;
      }
      return taken;
    },
    { count, groups: groups?.map(group) },
  );

const status = (page: Page) => page.evaluate(() => window.topics.status);

test("topics are caught up, and a killed browser goes on without a loss or a repetition", async ({ site, provide, watch }) => {
  test.skip(!FULL, "runs with --full");
  const provider = await provide({ writer: 0, more: ["--backend-gap", "5"] });
  const profile = mkdtempSync(join(tmpdir(), "remuda-profile-"));
  let browser: MortalBrowser | null = null;
  const delivered: string[] = [];
  const published: string[] = [];
  const write = async (name: string, count: number) => {
    for (const number of [1, 2, 3]) {
      const rows = texts(`${number}: ${name}`, count);
      published.push(...rows);
      await publish(provider.url, number, rows);
    }
  };
  try {
    await write("before", 60);
    for (let round = 0; round < 4; round++) {
      browser = await MortalBrowser.start(profile);
      watch(browser.context);
      const page = await browser.context.newPage();
      let heard = 0;
      await page.exposeFunction("hear", (text: string) => {
        delivered.push(text);
        heard += 1;
      });
      await openTopics(page, site, provider.url, [1, 2, 3]);
      void page
        .evaluate(async () => {
          const { hear } = window as unknown as { hear(text: string): Promise<void> };
          for await (const { content } of window.topics.messages()) await hear(new TextDecoder().decode(content));
        })
        .catch(() => undefined);
      await write(`round ${round}`, 20);
      const wanted = 30 + 11 * round;
      await expect.poll(() => heard, { timeout: 60_000 }).toBeGreaterThan(wanted);
      if (round < 3) await browser.kill();
      else await expect.poll(() => new Set(delivered).size, { timeout: 60_000 }).toBe(published.length);
    }
    const repeated = delivered.filter((text, index) => delivered.indexOf(text) !== index);
    expect(repeated.length, "what was handed over and not acknowledged may come again: one each time").toBeLessThanOrEqual(3);
    for (const number of [1, 2, 3]) {
      const of = (all: string[]) => all.filter((text, index) => text.startsWith(`${number}:`) && all.indexOf(text) === index);
      expect(of(delivered), "in the order of the group").toEqual(of(published));
    }
  } finally {
    await browser?.kill();
    rmSync(profile, { recursive: true, force: true });
  }
});

for (const kind of BACKENDS) test.describe(kind, () => {
  test("what is out of scope is kept, what was done is not repeated, and there is one default consumer", async ({ page, site, context, startBackend }) => {
    const provider = await startBackend(kind);
    await publish(provider.url, 1, ["A1"]);
    await openTopics(page, site, provider.endpoint, [1, 2]);
    expect(await take(page, 1)).toEqual(["A1"]);
    await publish(provider.url, 2, ["B1"]);
    expect(await take(page, 2), "what was not acknowledged comes again").toEqual(["A1", "B1"]);
    await publish(provider.url, 1, ["A2"]);
    // B1 was handed over and not acknowledged.
    expect(await take(page, 2)).toEqual(["B1", "A2"]);
    await publish(provider.url, 2, ["B2"]);
    await publish(provider.url, 1, ["A3"]);
    expect(await take(page, 2, [1]), "A alone").toEqual(["A2", "A3"]);
    expect(await take(page, 2), "and everything again").toEqual(["B2", "A3"]);

    const other = await context.newPage();
    await openTopics(other, site, provider.endpoint, [1, 2]);
    const refused = await page.evaluate(async () => {
      const first = window.topics.messages();
      await first.next();
      const code = await window.topics.messages().next().then(() => null, (error: { code: string }) => error.code);
      Object.assign(window, { first });
      return code;
    });
    expect(refused).toBe("delivery/already-active");
    const elsewhere = () => other.evaluate(() => window.topics.messages().next().then(() => null, (error: { code: string }) => error.code));
    expect(await elsewhere()).toBe("delivery/already-active");
    await page.evaluate(() => (window as unknown as { first: AsyncGenerator }).first.return(undefined));
    // `return` waits only a second for the worker, which frees its lock after its lease.
    const locks = () => page.evaluate(async () => (await navigator.locks.query()).held!.map(({ name }) => name).join());
    await expect.poll(locks).not.toContain('"consumer"');
    expect(await elsewhere()).toBeNull();
  });

  test("a reader of history and replay has a cursor of its own", { tag: "@quick" }, async ({ page, site, startBackend }) => {
    const provider = await startBackend(kind);
    await publish(provider.url, 1, ["one", "reject this", "two", "three"]);
    await openTopics(page, site, provider.endpoint, [1]);
    await page.evaluate(() => window.topics.sync());
    const read = await page.evaluate(async () => {
      const text = ({ content }: { content: Uint8Array }) => new TextDecoder().decode(content);
      const { topics } = window;
      const { messages, cursor } = await topics.history();
      const history: string[] = [];
      let second;
      for await (const message of messages) {
        history.push(text(message));
        if (history.length === 2) second = message;
      }
      await topics.deleteMessage(second!.id);
      const replayed: string[] = [];
      for await (const message of topics.replay({ filter: (message) => text(message) !== "one" })) {
        replayed.push(text(message));
        break;
      }
      const wrong = { databaseId: "00".repeat(32), deliverySequence: 1n };
      const codes = [];
      for (const from of [wrong, { ...cursor, deliverySequence: 99n }]) {
        codes.push(await topics.replay({ from }).next().then(() => null, (error: { code: string }) => error.code));
      }
      const [rejection] = await topics.rejections(`00${"01".repeat(16)}`);
      return { history, replayed, codes, reason: rejection!.reason, number: rejection!.number, behind: cursor.deliverySequence };
    });
    expect(read).toEqual({
      history: ["one", "two", "three"],
      replayed: ["three"],
      codes: ["delivery/cursor-database", "delivery/cursor-range"],
      reason: "validation",
      number: 7,
      behind: 3n,
    });
    expect(await take(page, 2), "a replay acknowledges nothing").toEqual(["one", "three"]);
  });

  test("of two tabs one has the streams; the other syncs, sends, and takes over", async ({ page, site, context, startBackend }) => {
    const provider = await startBackend(kind);
    await publish(provider.url, 1, texts("a", 5));
    await openTopics(page, site, provider.endpoint, [1]);
    await expect.poll(async () => (await status(page)).isCaughtUp).toBe(true);
    const other = await context.newPage();
    await openTopics(other, site, provider.endpoint, [1]);
    expect(await other.evaluate(() => window.topics.role)).toBe("follower");
    await publish(provider.url, 1, ["later"]);
    await other.evaluate(() => window.topics.sync());
    expect(await take(other, 7 - 1)).toEqual([...texts("a", 5), "later"]);

    const sent = await other.evaluate(async () => {
      const { topics } = window;
      const group = `00${"01".repeat(16)}`;
      const { number } = await topics.send(group, new TextEncoder().encode("from the other tab"));
      await topics.confirmed(group, number);
      return String(number);
    });
    expect(sent).toBe("1");
    expect((await take(other, 2))[1]).toBe("from the other tab");
    await page.close();
    await expect.poll(() => other.evaluate(() => window.topics.role)).toBe("owner");
    await publish(provider.url, 1, ["to the new owner"]);
    expect((await take(other, 2))[1]).toBe("to the new owner");
  });

  test("the largest envelopes are sent and received", async ({ page, site, startBackend }) => {
    test.skip(!FULL, "runs with --full");
    const { url, endpoint } = await startBackend(kind);
    // The group's id and the protobuf framing take 24 bytes. Five envelopes exceed tonic's default limit of 4 MiB.
    const length = 2 ** 20 - 24;
    await publish(url, 1, [..."abcde"].map((letter) => letter.repeat(length)));
    await openTopics(page, site, endpoint, [1]);
    const seen = await page.evaluate(async ({ topic, length }) => {
      await window.topics.confirmed(topic, (await window.topics.send(topic, new Uint8Array(length))).number);
      return [(await window.topics.usage()).items, window.failures];
    }, { topic: group(1), length });
    expect(seen).toEqual([6, []]);
  });

  test("a sync that cannot end says what is left, and why", async ({ page, site, startBackend }) => {
    const provider = await startBackend(kind);
    await publish(provider.url, 1, ["one", "throw at it", "two"]);
    await publish(provider.url, 2, ["one"]);
    await openTopics(page, site, provider.endpoint, [1, 2]);
    const left = () => page.evaluate(() =>
      window.topics.sync({ timeoutMs: 1_500 }).then(
        () => null,
        ({ code, unfinished }: { code: string; unfinished: { topic: string; cause: string; received: bigint; processed: bigint }[] }) => ({
          code,
          causes: unfinished.map(({ topic, cause, received, processed }) => [topic, cause, received > processed]),
        }),
      ),
    );
    await expect.poll(left).toEqual({ code: "sync/incomplete", causes: [[group(1), "deadline", true]] });
    expect(await page.evaluate(() => window.failures)).toContain("processor/failed");
    expect(await take(page, 2), "what is before it and beside it is there").toHaveLength(2);
  });
});

test("a send that does not come back says whether it was published, and stays the one that is sent", async ({ page, site, provide }) => {
  // Nobody sees for an hour what is published now.
  const provider = await provide({ writer: 0, more: ["--backend-lag-ms", "3600000"] });
  await openTopics(page, site, provider.url, [1, 2]);
  const send = (number: number) =>
    page.evaluate(async (group) => String((await window.topics.send(group, new TextEncoder().encode("hello"))).number), group(number));
  const code = (number: number, sent: string) =>
    page.evaluate(
      ([group, sent]) => window.topics.confirmed(group!, BigInt(sent!), { timeoutMs: 100 }).then(() => null, ({ code }: { code: string }) => code),
      [group(number), sent],
    );
  const published = await send(1);
  await expect.poll(() => code(1, published)).toBe("send/published-unconfirmed");
  await provider.end("SIGKILL");
  expect(await code(2, await send(2))).toBe("send/unconfirmed");
  expect(await code(1, published)).toBe("send/published-unconfirmed");
});

/** Faults of the backend, and the code that each is told under. */
const FAULTS: Record<string, string> = {
  cut: "streaming/no-status",
  reorder: "streaming/order",
  duplicate: "streaming/order",
  "wrong-targets": "streaming/targets",
  "unset-oneof": "streaming/oneof",
  "oversized-length": "streaming/message-too-large",
  "headers-only-error": "backend/status",
  "end-without-trailers": "streaming/no-status",
  silence: "backend/silent",
};

test("every fault of a stream is told, survived, and loses nothing", async ({ page, site, provide }) => {
  test.skip(!FULL, "runs with --full");
  for (const [fault, code] of Object.entries(FAULTS)) {
    const provider = await provide({ writer: 0, more: ["--backend-fault", fault, "--backend-faulty-streams", "1", "--backend-keepalive-ms", "300"] });
    await publish(provider.url, 1, texts(fault, 6));
    await page.goto(site);
    await page.evaluate(() => new Promise((resolve) => (indexedDB.deleteDatabase("remuda").onsuccess = resolve)));
    await openTopics(page, site, provider.url, [1]);
    expect(await take(page, 6), fault).toEqual(texts(fault, 6));
    await expect.poll(() => page.evaluate(() => window.failures), { message: fault }).toContain(code);
    await page.evaluate(() => window.topics.close());
    await provider.dispose();
  }
});

test("what is stored is delivered without a backend", async ({ page, site, provide }) => {
  const provider = await provide({ writer: 0 });
  await publish(provider.url, 1, texts("kept", 3));
  await openTopics(page, site, provider.url, [1]);
  await page.evaluate(() => window.topics.sync());
  await provider.end("SIGKILL");
  await openTopics(page, site, provider.url, [1]);
  expect(await take(page, 3)).toEqual(texts("kept", 3));
  expect((await status(page)).isCaughtUp).toBe(false);
});

test("topics retry a proxy's page, continue with a new worker, and prune", async ({ page, site, context, provide }) => {
  const provider = await provide({ writer: 0 });
  await publish(provider.url, 1, ["one", "two"]);
  await context.route(`${provider.url}/**`, (route) => route.fulfill({ contentType: "text/html", body: "<h1>Sign in</h1>" }));
  await openTopics(page, site, provider.url, [1]);
  await expect.poll(async () => (await status(page)).state).toBe("reconnecting");
  await context.unrouteAll();
  const seen = await page.evaluate(async () => {
    const messages = window.topics.messages();
    const next = async () => new TextDecoder().decode((await messages.next()).value!.content);
    const first = await next();
    for (const event of ["freeze", "resume"]) document.dispatchEvent(new Event(event));
    const taken = [first, await next(), await next()];
    return [taken, await window.topics.prune({ through: 1 }), (await window.topics.usage()).items];
  });
  expect(seen, "the unacknowledged message comes again").toEqual([["one", "one", "two"], 1, 1]);
});
