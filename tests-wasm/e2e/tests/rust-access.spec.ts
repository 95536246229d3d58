/** How `remuda::connect` treats its access endpoint: offline starts, refusals and names. The rules have vectors. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { BrowserContext, Page } from "@playwright/test";
import { recoverStream } from "remuda/admin";
import { put, startHosted } from "../support/hosted.js";
import { expect, type Programs, test } from "../support/programs.js";
import { APP, history, PRIVATE, shows, type Team } from "../support/rust-app.js";

async function startTeam(programs: Programs, context: BrowserContext): Promise<Team> {
  const team = await startHosted(programs, PRIVATE);
  team.page = readFileSync(join(APP, "index.html"), "utf8");
  await context.route("**/dist/*", (it) => it.fulfill({ path: join(APP, new URL(it.request().url()).pathname) }));
  await signIn(context, team, "alice");
  return team;
}

function signIn(context: BrowserContext, team: Team, user: string): Promise<void> {
  return context.addCookies([{ name: "user", value: user, url: team.url }]);
}

/** Loads the page, connects and shows a lane. Resolves to the user, or to the code of the failure. */
async function open(page: Page, team: Team, { token = undefined, lane = "chat" } = {}): Promise<string> {
  await page.goto(team.url);
  return page.evaluate(
    async ({ token, lane }) => {
      await rust.default();
      window.failures = [];
      window.onFailure = (code: string) => failures.push(code);
      try {
        window.app = await rust.AccessApp.connect(token);
      } catch (code) {
        return code;
      }
      window.ended = app.follow(lane, 0n).catch((code: string) => code);
      return app.user();
    },
    { token, lane },
  );
}

const send = (page: Page, text: string) => page.evaluate((text) => app.put("chat", text), text);
const queue = (page: Page, text: string) => page.evaluate((text) => app.queue("chat", text), text);
const ending = (page: Page) => page.evaluate(() => ended);
const reports = (page: Page, code: string) => expect.poll(() => page.evaluate(() => failures)).toContain(code);

/** Ends the page's back-offs, as a browser does when its network returns. */
const goOnline = (page: Page) => page.evaluate(() => dispatchEvent(new Event("online")));

/** Alice has sent "first". The endpoint then goes down. */
async function visitBeforeOutage(programs: Programs, page: Page, token?: string): Promise<Team> {
  const team = await startTeam(programs, page.context());
  await open(page, team, { token });
  await send(page, "first");
  await shows(page, "first");
  team.portal = 503;
  return team;
}

test("a page starts while the endpoint is down, and sends once that confirms its user", async ({ page, programs }) => {
  const team = await visitBeforeOutage(programs, page);
  expect(await open(page, team)).toBe("alice");
  await queue(page, "by a closed page");
  expect(await open(page, team)).toBe("alice");
  await shows(page, "first");
  await queue(page, "by an open page");
  await reports(page, "client/access-unreachable");
  expect(await page.evaluate(() => app.unsent())).toBe(2);
  team.portal = 0;
  await goOnline(page);
  await send(page, "last");
  await shows(page, "first", "by a closed page", "by an open page", "last");
  expect((await history(team)).every((line) => line.startsWith("alice: "))).toBe(true);
});

test("a page with its last token sends without the endpoint, and another token opens nothing", async ({
  page,
  programs,
}) => {
  const team = await visitBeforeOutage(programs, page, "alice");
  expect(await open(page, team, { token: "bob" })).toBe("client/access-unreachable");
  expect(await open(page, team, { token: "alice" })).toBe("alice");
  await send(page, "second");
});

for (const [choice, replies, sent] of [
  ["sends", [true], ["alice: by bob"]],
  ["deletes", [false, true], []],
] as const) {
  test(`appends under another's cookie wait until the stored user ${choice} them`, async ({ page, programs }) => {
    const team = await visitBeforeOutage(programs, page);
    await signIn(page.context(), team, "bob");
    expect(await open(page, team)).toBe("alice");
    await queue(page, "by bob");
    team.portal = 0;
    await goOnline(page);
    expect(await ending(page)).toBe("client/user-changed");
    team.portal = 503;
    expect(await open(page, team)).toBe("client/access-unreachable");
    team.portal = 0;
    expect(await open(page, team)).toBe("bob");
    expect(await page.evaluate(() => app.unsent())).toBe(0);

    // Playwright cancels the dialogs.
    await signIn(page.context(), team, "alice");
    await open(page, team);
    await reports(page, "client/changes-disputed");
    await send(page, "second");
    const left = [...replies];
    page.on("dialog", (dialog) => (left.shift() ? dialog.accept() : dialog.dismiss()));
    await open(page, team);
    await expect.poll(() => page.evaluate(() => app.unsent())).toBe(0);
    expect(await history(team)).toEqual(["alice: first", "alice: second", ...sent]);
  });
}

test("each failed renewal is reported, and only a refusal of the user ends the page", async ({ page, programs }) => {
  const team = await visitBeforeOutage(programs, page);
  team.portal = 403;
  await team.admin.revokeGrants();
  await queue(page, "late");
  await reports(page, "client/access-unreachable");
  team.portal = 404;
  await goOnline(page);
  await reports(page, "client/access-invalid");
  team.redirect = `${team.host.url}/login`;
  await goOnline(page);
  await reports(page, "client/access-denied");
  Object.assign(team, { portal: 0, redirect: "" });
  await goOnline(page);
  await shows(page, "first", "late");

  team.decisions.alice = "forbidden";
  await team.admin.revokeGrants();
  expect(await ending(page)).toBe("client/access-denied");
  team.portal = 503;
  expect(await open(page, team)).toBe("client/access-denied");
});

test("a 401 pauses the page, and only the appends after it need a question", async ({ page, programs }) => {
  await page.clock.install();
  const team = await visitBeforeOutage(programs, page);
  team.portal = 0;
  const bob = await team.join("bob");
  team.decisions.alice = null;
  await page.clock.fastForward(51_000);
  await reports(page, "client/access-denied");
  await put(bob, "door code");
  await queue(page, "still here");
  await page.waitForTimeout(1_000);
  await shows(page, "first");
  expect(await history(team)).toEqual(["alice: first", "bob: door code"]);

  const asked = page.waitForEvent("dialog").then((dialog) => dialog.accept());
  delete team.decisions.alice;
  await goOnline(page);
  await asked;
  await shows(page, "first", "door code", "still here");
});

test("a page with a refused token stays paused while the endpoint is down", async ({ page, programs }) => {
  const team = await visitBeforeOutage(programs, page, "alice");
  team.portal = 0;
  await put(await team.join("bob"), "door code");
  await shows(page, "first", "door code");
  team.decisions.alice = null;
  expect(await open(page, team, { token: "alice" })).toBe("client/access-denied");
  await put(await team.join("bob"), "new door code");
  team.portal = 503;
  expect(await open(page, team, { token: "alice" })).toBe("alice");
  await queue(page, "still here");
  await page.waitForTimeout(1_000);
  await shows(page, "first", "door code");

  team.portal = 0;
  delete team.decisions.alice;
  await goOnline(page);
  await shows(page, "first", "door code", "new door code", "still here");
});

test("the endpoint hears of a start and of a write that its outage has hidden", async ({ page, programs }) => {
  await page.clock.install();
  const team = await visitBeforeOutage(programs, page, "alice");
  const nextRequest = async (trigger: () => Promise<unknown>): Promise<unknown> => {
    const [response] = await Promise.all([page.waitForResponse("**/access"), trigger()]);
    await response.finished();
    return response.request().postDataJSON().hasWritten;
  };
  const check = () => nextRequest(() => page.clock.fastForward(51_000));
  expect(await check()).toBe(true);
  team.portal = 0;
  expect([await check(), await check()]).toEqual([true, false]);

  team.portal = 503;
  await open(page, team, { token: "alice" });
  await reports(page, "client/access-unreachable");
  expect(await nextRequest(() => goOnline(page))).toBe(true);
});

test("a page erases the messages of a lane that it does not read", async ({ page, context, programs }) => {
  const team = await startTeam(programs, context);
  const chat = await (await team.join("bob")).messages("chat", { through: "now" });
  for (const text of ["secret", "kept"]) await (await chat.append(text)).durable;
  await open(page, team);
  await shows(page, '"secret"', '"kept"');
  await page.goto(team.url);
  for await (const { data, position } of chat) if (data === "secret") await team.admin.erase(position);
  const listed = page.waitForResponse("**/erasures");
  await open(page, team, { lane: "other" });
  await listed;
  await send(page, "last");
  await context.route(`${team.host.url}/**`, (route) => route.abort());
  await context.routeWebSocket(/./, (socket) => socket.close());
  await open(page, team);
  await expect(page.locator("body")).toContainText("kept");
  await expect(page.locator("body")).not.toContainText("secret");
});

test("a page erases a message in the stream that a recovery has replaced", async ({ page, context, programs }) => {
  const team = await startTeam(programs, context);
  const chat = await (await team.join("bob")).messages("chat", { through: "now" });
  for (const text of ["secret", "kept"]) await (await chat.append(text)).durable;
  let old: unknown;
  await page.route("**/access", async (route) => {
    const json = await (await route.fetch()).json();
    old ??= json;
    await route.fulfill({ json });
  });
  await open(page, team);
  await shows(page, '"secret"', '"kept"');
  await page.goto(team.url);
  await page.unroute("**/access");
  team.admin = (await recoverStream({ ...team.owner, confirm: () => true })).stream;
  const owner = await programs.own(team.admin.connect());
  for await (const { data, position } of await owner.messages("chat", { from: "start", through: "now" }))
    if (data === "secret") await team.admin.erase(position);
  const listed = page.waitForResponse("**/erasures");
  await open(page, team, { lane: "other" });
  await listed;
  await send(page, "last");

  // Only the old answer makes a page show its records of the replaced stream.
  await context.route(`${team.host.url}/**`, (route) => route.abort());
  await context.routeWebSocket(/./, (socket) => socket.close());
  await page.route("**/access", (route) => route.fulfill({ json: old }));
  await open(page, team);
  await expect(page.locator("body")).toContainText("kept");
  await expect(page.locator("body")).not.toContainText("secret");
});

test("a database that vanished between two visits is reported", async ({ page, programs }) => {
  const team = await visitBeforeOutage(programs, page);
  team.portal = 0;
  await page.goto(team.url);
  await page.evaluate(() => new Promise((done) => (indexedDB.deleteDatabase("remuda-rust").onsuccess = done)));
  await open(page, team);
  await reports(page, "client/data-lost");
  await open(page, team);
  await shows(page, "first");
  expect(await page.evaluate(() => failures)).toEqual([]);
});

test("a start waits out a rate limit", async ({ page, context, programs }) => {
  const team = await startTeam(programs, context);
  const times: number[] = [];
  await page.route("**/access", (route) =>
    times.push(Date.now()) === 1 ? route.fulfill({ status: 429, headers: { "retry-after": "2" } }) : route.continue(),
  );
  expect(await open(page, team)).toBe("alice");
  expect(times[1] - times[0]).toBeGreaterThanOrEqual(1_990);
});

test("a reload with fewer rights has the old grant revoked", async ({ page, programs }) => {
  const team = await visitBeforeOutage(programs, page);
  team.portal = 0;
  team.rights.alice = { role: "viewer" };
  const revoking = page.waitForRequest((request) => request.postData()?.includes('"hasLostRights":true'));
  await open(page, team);
  await revoking;
  expect(await page.evaluate(() => app.put("chat", "denied").catch(String))).toMatch(/^provider\/verb-/);
});

test("a reload after a restore does not use a removed member's key", async ({ page, programs }) => {
  const team = await visitBeforeOutage(programs, page);
  team.portal = 0;
  await team.join("bob");
  let old: unknown;
  await page.route("**/access", async (route) => {
    old ??= await (await route.fetch()).json();
    await route.fulfill({ json: old });
  });
  await open(page, team);
  await page.unroute("**/access");
  await team.admin.removeMember("bob");
  await send(page, "second");

  await page.route("**/access", (route) => route.fulfill({ json: old }));
  expect(await open(page, team)).toBe("alice");
  await queue(page, "secret");
  await reports(page, "client/stream-rolled-back");
  expect(await history(team)).toEqual(["alice: first", "alice: second"]);
});

test("the data of a deleted stream leaves the device once its unsent appends were named", async ({
  page,
  programs,
}) => {
  const team = await visitBeforeOutage(programs, page);
  await open(page, team);
  await queue(page, "unsent");
  await page.goto(team.url);
  team.portal = 0;
  await team.admin.deleteStream();
  const countRows = () =>
    page.evaluate(async () => {
      const result = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
      const stores = (await result(indexedDB.open("remuda-rust"))).transaction(["rows", "outbox"]);
      return Promise.all(["rows", "outbox"].map((name) => result(stores.objectStore(name).count())));
    });
  expect(await open(page, team)).toBe("client/stream-deleted");
  expect(await countRows()).not.toContain(0);
  expect(await open(page, team)).toBe("client/stream-deleted");
  expect(await countRows()).toEqual([0, 0]);
  team.portal = 503;
  expect(await open(page, team)).toBe("client/stream-deleted");
});

test("the crate and the package give a name the same lane", async ({ page, context, programs }) => {
  const team = await startTeam(programs, context);
  const bob = await team.join("bob");
  await open(page, team, { lane: "cafe\u0301" });
  for (const name of ["chat", "cafe\u0301", "caf\u00e9", "\u212b", "\u1112\u1161", "ab".repeat(32)])
    expect(await page.evaluate((name) => app.lane(name), name)).toBe(await bob.lane(name));
  await put(bob, "by bob", "caf\u00e9");
  await page.evaluate(() => app.put("cafe\u0301", "by alice"));
  await shows(page, "by bob", "by alice");
});

test("the lane that 0.7.0 gave an uncomposed name keeps its records and numbers", async ({ page, programs }) => {
  const team = await startTeam(programs, page.context());
  const lane = "cafe\u0301";
  // The digest of that name as it is spelt.
  const nonce = [...Buffer.from("909816ab7b86fbec78cc81bffacdf58d68e25753846316db7ce25e00abdfde9f", "hex")];
  const putOld = (text: string, isRead: boolean) =>
    page.evaluate(({ nonce, text, isRead }) => app.putUncomposed(nonce, text, isRead), { nonce, text, isRead });
  await open(page, team);
  const first = await putOld("first", true);
  await putOld("second", true);
  await open(page, team);
  await putOld("unread", false);

  await open(page, team, { lane });
  await page.evaluate((lane) => app.put(lane, "new"), lane);
  await shows(page, "first", "second", "unread", "new");
  await open(page, team);
  await page.evaluate(({ lane, first }) => void app.follow(lane, first), { lane, first });
  await shows(page, "second", "unread", "new");
});
