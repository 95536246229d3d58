/** `Remuda::messages` in Chromium, beside the package's messages. */
import type { Page } from "@playwright/test";
import { put, startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";
import { interceptSockets, load, PRIVATE, type Team, visit } from "../support/rust-app.js";

const numbers = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, at) => first + at);
const byBob = (first: number, last: number) => numbers(first, last).map((number) => `bob: ${number}`);

/** Resolves to the lines that the list has at once. */
function open(page: Page, last?: number): Promise<string[]> {
  return page.evaluate(async (last) => {
    window.app = await rust.App.connect(false);
    window.chat = await app.chat("chat", last);
    return chat.lines();
  }, last);
}

const lists = (page: Page, lines: string[]) => expect.poll(() => page.evaluate(() => chat.lines())).toEqual(lines);
const earlier = (page: Page, count: number) => page.evaluate((count) => chat.earlier(count), count);

async function fill(team: Team, count: number) {
  const chat = await (await team.join("bob")).messages("chat");
  const tickets = await Promise.all(numbers(1, count).map((number) => chat.append(`${number}`)));
  await Promise.all(tickets.map(({ durable }) => durable));
  return chat;
}

for (const kind of ["standard", "fast"])
  test(`a chat of a ${kind} stream opens at its latest messages, pages back and appends`, async ({
    programs,
    context,
  }) => {
    const team = await startHosted(programs, { ...PRIVATE, class: kind });
    const bobs = await fill(team, 200);
    const page = await visit(context, team);
    expect(await open(page, 50)).toEqual(byBob(151, 200));
    expect(await page.evaluate(() => chat.hasEarlier())).toBe(true);
    expect([await earlier(page, 100), await earlier(page, 100), await earlier(page, 1)]).toEqual([100, 50, 0]);
    expect(await page.evaluate(() => chat.hasEarlier())).toBe(false);
    await page.evaluate(() => chat.say("mine"));
    await lists(page, [...byBob(1, 200), "alice: mine"]);
    await bobs.append("201");
    await lists(page, [...byBob(1, 200), "alice: mine", "bob: 201"]);

    const second = await load(await context.newPage(), team.url);
    expect(await open(second, 3)).toEqual(["bob: 200", "alice: mine", "bob: 201"]);
    await second.evaluate(() => chat.say("again"));
    await lists(page, [...byBob(1, 200), "alice: mine", "bob: 201", "alice: again"]);
  });

/** Counts the bytes of a page's range reads. */
function meterRanges(page: Page): () => Promise<number> {
  const sizes: Promise<number>[] = [];
  page.on("requestfinished", (request) => {
    if (/\/ranges?(\?|$)/.test(request.url())) sizes.push(request.sizes().then((it) => it.responseBodySize));
  });
  return async () => (await Promise.all(sizes.splice(0))).reduce((sum, size) => sum + size, 0);
}

for (const kind of ["standard", "fast"])
  test(`neither a returning chat nor an old range of a ${kind} stream downloads the other messages`, async ({
    programs,
    context,
  }) => {
    const team = await startHosted(programs, { ...PRIVATE, class: kind, config: { fastBatchMaxRecords: 5 } });
    const bobs = await fill(team, 5);
    const page = await visit(context, team);
    await open(page, 10);
    await page.goto("about:blank");
    const tickets = await Promise.all(numbers(6, 1_000).map((number) => bobs.append(`${number}`)));
    const positions = await Promise.all(tickets.map(async ({ durable }) => (await durable).position));
    const downloaded = meterRanges(page);
    await open(await load(page, team.url), 10);
    await expect.poll(() => page.evaluate(() => chat.lines().slice(-10))).toEqual(byBob(991, 1_000));
    const latest = await downloaded();

    const second = await load(await context.newPage(), team.url);
    await open(second, 10);
    await earlier(second, 2_000);
    await lists(second, byBob(1, 1_000));
    await earlier(page, 2_000);
    await lists(page, byBob(1, 1_000));
    expect(await page.evaluate(() => chat.skipped())).toEqual([]);
    const whole = await downloaded();
    expect(latest).toBeLessThan(whole / 4);

    const newcomer = await visit(await programs.own(context.browser().newContext()), team, "eve");
    const fetched = meterRanges(newcomer);
    const openRange = async ([after, through]: string[]) => {
      window.app = await rust.App.connect(false);
      window.chat = await app.after("chat", after, through);
    };
    await newcomer.evaluate(openRange, [positions[4], positions[7]]);
    await lists(newcomer, byBob(11, 13));
    expect(await fetched()).toBeLessThan(whole / 4);
  });

test("a chat leaves out retries, other types and erased messages", async ({ programs, context }) => {
  const team = await startHosted(programs, PRIVATE);
  const page = await visit(context, team);
  expect([await open(page), await earlier(page, 10)]).toEqual([[], 0]);
  const { messageId, durable } = await (await (await team.join("bot")).messages("chat")).append("paged");
  await durable;
  // The provider stores a generated id again if it comes with `send`.
  const bot = await team.join("bot");
  await put(bot, "1", "side");
  await bot.send({ lane: "chat", payload: '"paged"', messageId });
  const bob = await team.join("bob");
  for (const payload of ["{}", '"secret"', '"end"']) await put(bob, payload);
  await lists(page, ["bot: paged", "bob: secret", "bob: end"]);
  for await (const { data, position } of await bob.messages("chat", { through: "now", onSkip() {} }))
    if (data === "secret") await team.admin.erase(position);
  await lists(page, ["bot: paged", "bob: end"]);
  expect(await page.evaluate(() => chat.skipped())).toEqual([expect.stringMatching(/^Invalid/), "Erased"]);
  expect(await open(await load(page, team.url), 2)).toEqual(["bot: paged", "bob: end"]);
});

test("a refused message stays until it is dismissed, and a sign-out empties the list", async ({
  programs,
  context,
}) => {
  const team = await startHosted(programs, PRIVATE);
  await fill(team, 1);
  team.rights.alice = { role: "viewer" };
  const page = await visit(context, team);
  await open(page, 50);
  await page.evaluate(() => chat.say("no"));
  await lists(page, ["bob: 1", "alice: no (provider/verb-denied)"]);
  await page.evaluate(() => chat.dismiss());
  expect(await page.evaluate(() => chat.lines())).toEqual(["bob: 1"]);
  const ended = await page
    .evaluate(async () => {
      await app.signOut();
      for (;;) await chat.changed();
    })
    .catch(String);
  expect([ended, await page.evaluate(() => chat.lines())]).toEqual([expect.stringContaining("client/signed-out"), []]);
});

test("`dismiss` takes back an unsent message, and refuses one that has left", async ({ programs, context }) => {
  const team = await startHosted(programs, PRIVATE);
  const page = await context.newPage();
  const network = await interceptSockets(page);
  await (await visit(context, team)).close();
  await load(page, team.url);
  await open(page, 50);
  await page.evaluate(() => chat.say("first"));
  await lists(page, ["alice: first"]);
  network.up = false;
  await page.evaluate(() => chat.say("left"));
  await expect.poll(() => network.dropped).toBeGreaterThan(0);
  expect(await page.evaluate(() => chat.dismiss().catch(String))).toBe("client/already-sent");
  network.up = true;
  await team.host.end();
  await team.host.start();
  await lists(page, ["alice: first", "alice: left"]);

  await team.host.end();
  await expect.poll(() => page.evaluate(() => app.status())).not.toMatch(/^Open/);
  await page.evaluate(() => chat.say("taken back"));
  await lists(page, ["alice: first", "alice: left", "alice: taken back (unsent)"]);
  await page.evaluate(() => chat.dismiss());
  await team.host.start();
  await page.evaluate(() => chat.say("last"));
  await lists(page, ["alice: first", "alice: left", "alice: last"]);
});

test("a chat starts offline with its authors and its unsent messages", async ({ programs, context }) => {
  const team = await startHosted(programs, PRIVATE);
  await fill(team, 3);
  const page = await visit(context, team);
  await open(page, 2);
  await page.route("**/access", (route) => route.abort());
  await open(await load(page, team.url), 2);
  await page.evaluate(() => chat.say("later"));
  expect(await open(await load(page, team.url), 2)).toEqual([...byBob(2, 3), "alice: later (unsent)"]);
  await page.unroute("**/access");
  await page.evaluate(() => dispatchEvent(new Event("online")));
  await lists(page, [...byBob(2, 3), "alice: later"]);
});

test("without the endpoint, a new lane opens empty, and an unchecked author is named later", async ({
  programs,
  context,
}) => {
  const team = await startHosted(programs, PRIVATE);
  const dan = await team.join("dan");
  const page = await visit(context, team);
  await open(page, 50);
  await page.route("**/access", (route) => route.abort());
  const lookUp = page.waitForRequest("**/access");
  await put(dan, '"hi"');
  await lookUp;
  expect(await open(await load(page, team.url), 50)).toEqual(["nobody: hi"]);
  expect(await page.evaluate(async () => (await app.chat("unseen", 50)).lines())).toEqual([]);
  await page.unroute("**/access");
  await page.evaluate(() => dispatchEvent(new Event("online")));
  await lists(page, ["dan: hi"]);
});

test("250 lists open at once, although their transactions wait for each other", async ({ programs, context }) => {
  const page = await visit(context, await startHosted(programs, PRIVATE));
  await open(page, 50);
  const lanes = numbers(1, 250).map((number) => `chat ${number}`);
  const opened = await page.evaluate(async (lanes) => {
    const lists = await Promise.all(lanes.map((lane) => app.chat(lane, 50)));
    return lists.length;
  }, lanes);
  expect(opened).toBe(250);
});
