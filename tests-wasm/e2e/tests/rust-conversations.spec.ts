/** A Rust page and a client of the package see each other's edits, reactions and marks. */
import { gzipSync } from "node:zlib";
import type { Page } from "@playwright/test";
import type { Remuda } from "remuda";
import { recoverStream } from "remuda/admin";
import { inbox } from "remuda/inbox";
import { startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";
import { load, PRIVATE, type Team, visit } from "../support/rust-app.js";

const numbers = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, at) => `${first + at}`);
const lists = (page: Page, lines: string[]) => expect.poll(() => page.evaluate(() => chat.lines())).toEqual(lines);
const rows = (page: Page, lines: string[]) => expect.poll(() => page.evaluate(() => rooms.lines())).toEqual(lines);

/** Loads the page again, and resolves to the lines that its list has at once. */
async function open(page: Page, team: Team, lane = "chat"): Promise<string[]> {
  return (await load(page, team.url)).evaluate(async (lane) => {
    window.app = await rust.App.connect(false);
    window.chat = await app.chat(lane, 50);
    return chat.lines();
  }, lane);
}

async function openInbox(page: Page, team: Team): Promise<string[]> {
  return (await load(page, team.url)).evaluate(async () => {
    window.app = await rust.App.connect(false);
    window.rooms = await app.inbox(["a", "b", "c"]);
    return rooms.lines();
  });
}

/** Resolves to their positions. */
async function say(remuda: Remuda, lane: string, ...texts: string[]): Promise<string[]> {
  const chat = await remuda.messages(lane);
  const tickets = await Promise.all(texts.map((text) => chat.append(text)));
  return Promise.all(tickets.map(async ({ durable }) => (await durable).position));
}

async function recover(team: Team): Promise<void> {
  team.admin = (await recoverStream({ ...team.owner, confirm: () => true })).stream;
}

/** The texts that a new device can read in the lane "chat" and in its companion. */
async function readable(team: Team): Promise<string[]> {
  const [carol, texts] = [await team.join("carol"), []];
  const companion = `${(await carol.lane("chat")).slice(0, 48)}72656d7564612f63`;
  for (const lane of ["chat", companion])
    for await (const { data } of await carol.messages(lane, { from: "start", through: "now", onSkip() {} }))
      texts.push(data.edit ?? data.reaction ?? data);
  await carol.close();
  return texts;
}

const goOffline = (page: Page) => page.route("**/access", (route) => route.abort());

async function goOnline(page: Page): Promise<void> {
  await page.unroute("**/access");
  await page.evaluate(() => dispatchEvent(new Event("online")));
}

for (const kind of ["standard", "fast"]) {
  test(`${kind}: both sides see the other's edits and reactions`, async ({ context, programs }) => {
    const team = await startHosted(programs, { ...PRIVATE, class: kind });
    team.rights.alice = { lanes: ["chat"] };
    const bob = await team.join("bob");
    const [his] = await say(bob, "chat", "helo");
    await say(await programs.own(team.admin.connect()), "chat", "notice");
    const [bobs, page] = [await bob.messages("chat"), await visit(context, team)];
    expect(await open(page, team)).toEqual(["bob: helo", "owner: notice"]);
    await bobs.edit(await bobs.get(his), "hello");
    await lists(page, ["bob: hello (edited)", "owner: notice"]);

    const hers = await page.evaluate(() => chat.put("mien"));
    await expect.poll(() => page.evaluate(() => chat.positions())).toEqual([his, expect.any(String), hers]);
    await page.evaluate(() =>
      Promise.all([chat.edit(2, "mine"), chat.react(0, "👍", true), chat.react(1, "👀", true)]),
    );
    await expect.poll(async () => (await bobs.get(hers)).data).toBe("mine");
    await expect.poll(async () => (await bobs.get(his)).reactions).toEqual([{ reaction: "👍", users: ["alice"] }]);
    await bobs.react(await bobs.get(his), "👍");
    await page.evaluate(() => chat.react(1, "👀", false));
    const lines = ["bob: hello (edited) 👍alice,bob", "owner: notice", "alice: mine (edited)"];
    await lists(page, lines);
    const refusals = () => Promise.all([chat.edit(0, "x"), chat.react(0, "", true)].map((it) => it.catch(String)));
    expect(await page.evaluate(refusals)).toEqual(["client/not-author", "misuse/argument"]);

    await goOffline(page);
    expect(await open(page, team)).toEqual(lines);
    team.rights.eve = { role: "viewer" };
    const eve = await visit(await programs.own(context.browser().newContext()), team, "eve");
    expect(await open(eve, team)).toEqual(lines);
    expect(await eve.evaluate(() => chat.react(0, "👍", true).catch(String))).toBe("provider/verb-denied");
  });

  test(`${kind}: unsent changes outlive a recovery, or go with their message`, async ({ context, programs }) => {
    const team = await startHosted(programs, { ...PRIVATE, class: kind });
    const page = await visit(context, team);
    await open(page, team);
    await team.host.end();
    await expect.poll(() => page.evaluate(() => app.status())).not.toMatch(/^Open/);
    const draft = async (text: string) => {
      await chat.say("draft");
      await chat.edit(0, text);
      await chat.react(0, "🎉", true);
      return chat.lines();
    };
    expect(await page.evaluate(draft, "secret")).toEqual(["alice: secret (edited) 🎉alice (unsent)"]);
    await page.evaluate(() => chat.dismiss());
    expect(await page.evaluate(() => chat.lines())).toEqual([]);
    await page.evaluate(draft, "final");
    await page.goto("about:blank");
    await team.host.start();
    await recover(team);
    await open(page, team);
    await lists(page, ["alice: final (edited) 🎉alice"]);

    expect(await readable(team)).toEqual(["draft", "final", "🎉"]);
  });

  test(`${kind}: an inbox follows its lanes, and shares marks with the package`, async ({ context, programs }) => {
    const team = await startHosted(programs, { ...PRIVATE, class: kind });
    const bob = await team.join("bob");
    const positions = await say(bob, "a", "a1", "a2", "a3", "a4");
    await say(bob, "b", "b1");
    const page = await visit(context, team);
    await openInbox(page, team);
    await rows(page, ["b 1 bob: b1", "a 4 bob: a4", "c 0 -"]);
    expect(await page.evaluate(() => rooms.isCaughtUp())).toBe(true);
    const markOtherLane = (position) => rooms.markRead("b", position).catch(String);
    expect(await page.evaluate(markOtherLane, positions[3])).toBe("client/no-message");
    const [first] = await say(bob, "c", "c1");
    const bobs = await bob.messages("c");
    await bobs.edit(await bobs.get(first), "c2");
    await team.admin.erase(positions[3]);
    const laptop = await inbox(await team.join("alice"), ["a", "b", "c"]);
    await laptop.markRead("a", positions[0]);
    const lines = ["c 1 bob: c2 (edited)", "b 1 bob: b1", "a 2 bob: a3"];
    await rows(page, lines);

    await goOffline(page);
    expect(await openInbox(page, team)).toEqual(lines);
    await page.evaluate((position) => Promise.all([rooms.markRead("b"), rooms.markRead("a", position)]), positions[1]);
    expect((await openInbox(page, team))[1]).toBe("b 0 bob: b1");
    const refusals = () =>
      Promise.all([["z"], ["a", "latest"], ["a", "1".repeat(52)]].map((it) => rooms.markRead(...it).catch(String)));
    expect(await page.evaluate(refusals)).toEqual(["misuse/argument", "misuse/argument", "client/no-message"]);
    await goOnline(page);
    await expect.poll(() => laptop.rows.map(({ lane, unread }) => lane + unread)).toEqual(["c1", "b0", "a1"]);
    laptop.close();

    await goOffline(page);
    await openInbox(page, team);
    await page.evaluate(() => rooms.markRead("c"));
    await page.goto("about:blank");
    await recover(team);
    await page.unroute("**/access");
    await openInbox(page, team);
    const later = await inbox(await team.join("alice"), ["a", "b", "c"]);
    await expect.poll(() => later.rows.map(({ lane, unread }) => lane + unread)).toEqual(["c0", "b0", "a1"]);
    later.close();

    const second = await context.newPage();
    await openInbox(second, team);
    await second.evaluate(() => rooms.swap("d", "b"));
    await say(await team.join("bob"), "d", "d1");
    await rows(second, ["d 1 bob: d1", "c 0 bob: c2 (edited)", "a 1 bob: a3"]);
  });

  test(`${kind}: a client with memory storage sends its mark`, async ({ context, programs }) => {
    const team = await startHosted(programs, { ...PRIVATE, class: kind });
    await say(await team.join("bob"), "a", "a1");
    const page = await load(await visit(context, team), team.url);
    await page.evaluate(() => rust.App.markOnce("a"));
    const laptop = await inbox(await team.join("alice"), ["a"]);
    await expect.poll(() => laptop.rows.map(({ unread }) => unread)).toEqual([0]);
    laptop.close();
  });

  test(`${kind}: positions name messages after a recovery`, async ({ context, programs }) => {
    const team = await startHosted(programs, { ...PRIVATE, class: kind });
    const bob = await team.join("bob");
    const positions = await say(bob, "chat", ...numbers(0, 159));
    const [elsewhere] = await say(bob, "other", "elsewhere");
    const bobs = await bob.messages("chat");
    await (await bobs.edit(await bobs.get(positions[40]), "forty")).durable;
    positions.push(...(await say(bob, "chat", "160")));
    const latest = await bobs.get(positions[160]);
    for (const count of numbers(1, 70)) await bobs.react(latest, count, { isOn: false });
    await (await bobs.react(latest, "👀", { isOn: false })).durable;
    await recover(team);
    const lines = (first: number, last: number) =>
      numbers(first, last).map((text) => `bob: ${text === "40" ? "forty (edited)" : text}`);
    const kept = (first: number, last: number) => lines(first, last).filter((line) => line !== "bob: 41");

    const page = await visit(context, team);
    const around = async (position: string) => {
      window.app = await rust.App.connect(false);
      window.chat = await app.around("chat", position);
      return chat.lines();
    };
    expect(await page.evaluate(around, positions[40])).toEqual(lines(15, 65));
    const paged = async () => [await chat.earlier(50), await chat.later(10), chat.hasEarlier(), chat.hasLater()];
    expect(await page.evaluate(paged)).toEqual([15, 10, false, true]);
    await team.admin.erase(positions[41]);
    await lists(page, kept(0, 75));
    const get = (position: string) => page.evaluate((it) => chat.get(it).catch(String), position);
    const future = positions[0].slice(0, 36) + "f".repeat(16);
    const answers = [];
    for (const it of [positions[41], positions[90], positions[160], elsewhere, future, "1".repeat(52), "latest"])
      answers.push(await get(it));
    const unknown = Array(3).fill("client/no-message");
    expect(answers).toEqual([undefined, "bob: 90", "bob: 160", ...unknown, "misuse/argument"]);
    await page.evaluate(() => chat.later(1_000));
    positions.push(await page.evaluate(() => chat.put("new")));
    await lists(page, [...kept(0, 160), "alice: new"]);
    expect(await page.evaluate(() => chat.positions())).toEqual(positions.toSpliced(41, 1));
    expect((await (await (await team.join("bob")).messages("chat")).get(positions[161])).data).toBe("new");

    const after = async ([after, through]: string[]) => {
      window.chat = await app.after("chat", after, through);
    };
    await page.evaluate(after, [positions[38], positions[43]]);
    await lists(page, kept(39, 43));
    await page.evaluate(after, [positions[158]]);
    await lists(page, [...lines(159, 160), "alice: new"]);
    expect(await page.evaluate(() => chat.skipped())).toEqual([]);
  });
}

test("an offline edit in a lane that was opened by its id outlives a recovery", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const owner = await programs.own(team.admin.connect());
  const laneNonce = "07".repeat(32);
  const { lane } = await owner.createLane({ laneNonce });
  const page = await visit(context, team);
  await open(page, team, lane);
  await page.evaluate(() => chat.put("draft"));
  await lists(page, ["alice: draft"]);
  await goOffline(page);
  await open(page, team, lane);
  await page.evaluate(() => chat.edit(0, "final"));
  await page.goto("about:blank");
  await recover(team);
  await page.unroute("**/access");
  await open(page, team, await (await team.join("bob")).laneId(laneNonce));

  await lists(page, ["alice: final (edited)"]);
  await expect.poll(() => page.evaluate(() => app.unsent())).toBe(0);
});

test("positions follow place maps that the endpoint packs and leaves out", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const positions = await say(await team.join("bob"), "chat", "one", "two");
  await recover(team);
  const asked: boolean[] = [];
  const page = await visit(context, team);
  await page.route("**/access", async (route) => {
    const json = await (await route.fetch()).json();
    const { wantsPlaces = false } = route.request().postDataJSON();
    asked.push(wantsPlaces);
    const { places } = json.redirection ?? {};
    if (places) {
      const packedPlaces = wantsPlaces ? gzipSync(JSON.stringify(places)).toString("base64") : "";
      Object.assign(json.redirection, { packedPlaces, places: { maps: [], signatures: [] } });
    }
    await route.fulfill({ json });
  });
  for (const _visit of ["first", "second"]) {
    await open(page, team);
    expect(await page.evaluate(() => chat.positions())).toEqual(positions);
  }
  expect(asked.filter(Boolean)).toHaveLength(1);
});

test("an author erases a message with its changes, also offline and across a recovery", async ({
  context,
  programs,
}) => {
  const team = await startHosted(programs, PRIVATE);
  await say(await team.join("bob"), "chat", "his");
  const page = await visit(context, team);
  const erase = (at: number) => page.evaluate((at) => chat.erase(at).catch(String), at);
  await open(page, team);
  await page.evaluate(() => Promise.all([chat.put("one"), chat.put("two")]));
  await page.evaluate(() => Promise.all([chat.edit(1, "first"), chat.edit(2, "second")]));
  await lists(page, ["bob: his", "alice: first (edited)", "alice: second (edited)"]);
  expect(await erase(1)).toBe("client/erase-denied");

  team.rights.alice = { mayErase: true };
  await open(page, team);
  expect([await erase(0), await erase(1)]).toEqual(["client/erase-denied", undefined]);
  expect(await readable(team)).toEqual(["his", "two", "second"]);
  await lists(page, ["bob: his", "alice: second (edited)"]);

  await goOffline(page);
  expect(await open(page, team)).toEqual(["bob: his", "alice: second (edited)"]);
  await page.evaluate(async () => {
    await chat.say("unsent");
    await Promise.all([chat.edit(2, "unsent edit"), chat.edit(1, "late edit")]);
    await chat.erase(2);
    void chat.erase(1);
  });
  await lists(page, ["bob: his"]);
  await expect.poll(() => page.evaluate(() => app.unsent())).toBe(1);
  await page.goto("about:blank");
  await recover(team);
  await page.unroute("**/access");
  await open(page, team);
  await lists(page, ["bob: his"]);
  await expect.poll(() => page.evaluate(() => app.unsent())).toBe(0);
  expect(await readable(team)).toEqual(["his"]);
});

for (const hasList of [true, false])
  test(`an offline edit of an erased message is erased too, ${hasList ? "with" : "without"} a list`, async ({
    context,
    programs,
  }) => {
    const team = await startHosted(programs, PRIVATE);
    const page = await visit(context, team);
    await open(page, team);
    const position = await page.evaluate(() => chat.put("secret"));
    await expect.poll(() => page.evaluate(async () => (await app.chat("chat", 50)).positions())).toEqual([position]);
    await goOffline(page);
    await open(page, team);
    await page.evaluate(() => chat.edit(0, "late secret"));
    await page.goto("about:blank");
    await team.admin.erase(position);
    await page.unroute("**/access");
    if (hasList) await open(page, team);
    else await openInbox(page, team);
    await expect.poll(() => page.evaluate(() => app.unsent())).toBe(0);
    await expect.poll(() => readable(team)).toEqual([]);
  });
