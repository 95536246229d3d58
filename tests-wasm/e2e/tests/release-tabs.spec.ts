/** A tab of the last release beside a tab of this one. They share one database, and all their work arrives once. */
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BrowserContext, Page } from "@playwright/test";
import { type FileReference, getFileBlob } from "remuda/files";
import { readDocument } from "remuda/yjs/keeper";
import { build } from "vite";
import { lastReleasePackage } from "../../support/last-release.mjs";
import type {} from "../pages/upgrade/main.js";
import { FIXTURES, restoreBrowser } from "../release/fixture.js";
import { follow, put, startHosted } from "../support/hosted.js";
import { PAGES } from "../support/pages.js";
import { expect, PRODUCTION, type Programs, test } from "../support/programs.js";

type Team = Awaited<ReturnType<typeof startHosted>>;

// The tests share the built pages.
test.describe.configure({ mode: "default" });

test.beforeAll(async () => {
  const today = join(PAGES, "../upgrade");
  const old = join(lastReleasePackage(), "../../upgrade");
  cpSync(today, old, { recursive: true });
  // The checkout's manifest would resolve `remuda` to itself.
  writeFileSync(join(old, "package.json"), '{ "type": "module" }');
  for (const [name, root] of Object.entries({ today, old })) {
    const output = { outDir: join(PAGES, name), emptyOutDir: true, target: "es2022", assetsInlineLimit: 0 };
    await build({ root, base: "./", configFile: false, logLevel: "error", worker: { format: "es" }, build: output });
  }
});

async function load(context: BrowserContext, team: Team, release: "old" | "today") {
  const page = await context.newPage();
  await page.goto(`${team.url}/${release}/`);
  return page;
}

const open = (page: Page) => page.evaluate(() => window.tab.open());
const whenSent = (page: Page) => page.evaluate(() => window.tab.whenSent());

/** Opens an old tab, which leads and has sent everything. */
async function start(context: BrowserContext, programs: Programs) {
  const team = await startHosted(programs, { encrypted: true, authors: true });
  const old = await load(context, team, "old");
  expect(await open(old)).toBe("open");
  await old.evaluate(() => window.tab.type("Sent."));
  await whenSent(old);
  return { team, old };
}

/** Stops the provider, and leaves an append, an edit and a file unsent. */
async function workInOutage(team: Team, old: Page) {
  await team.host.end("SIGTERM");
  await expect.poll(() => old.evaluate(() => window.tab.connection())).not.toBe("open");
  return old.evaluate(async () => {
    await window.tab.say("unsent");
    await window.tab.type(" Unsent.");
    return window.tab.attach("The file.");
  });
}

const endOutage = (team: Team, programs: Programs) =>
  programs.start([PRODUCTION, "--data", "data", "--listen", new URL(team.host.url).host, "--origin", team.url]);

/** A teammate has exactly these messages and this text, and the file. */
async function expectArrived(team: Team, file: FileReference, messages: string[], text: string) {
  const ben = await team.join("ben");
  const chat = follow(ben, "chat", { from: "start" });
  await expect.poll(() => chat.texts).toEqual(messages);
  await put(ben, "last");
  await expect.poll(() => chat.texts).toEqual([...messages, "last"]);
  expect((await readDocument(team.admin, "notes")).getText().toString()).toBe(text);
  expect(await (await getFileBlob(ben, file)).text()).toBe("The file.");
}

const halted = (page: Page) => page.evaluate(() => window.tab.halted());

test("an old tab leads a new one, and the work of both arrives once", async ({ context, programs }) => {
  const { team, old } = await start(context, programs);
  const file = await workInOutage(team, old);
  const today = await load(context, team, "today");
  expect(await open(today)).toBe("open");
  expect(await today.evaluate(() => window.tab.role())).toBe("follower");
  await today.evaluate(() => window.tab.say("new"));
  await today.evaluate(() => window.tab.type(" New."));
  await endOutage(team, programs);
  for (const page of [old, today]) await whenSent(page);
  await expectArrived(team, file, ["unsent", "new"], "Sent. Unsent. New.");
  for (const page of [old, today]) expect(await halted(page)).toBeFalsy();
});

test("a new tab takes over from a closed old one, and sends its work once", async ({ context, programs }) => {
  const { team, old } = await start(context, programs);
  const file = await workInOutage(team, old);
  const today = await load(context, team, "today");
  expect(await open(today)).toBe("open");
  await old.close();
  await endOutage(team, programs);
  await whenSent(today);
  await expectArrived(team, file, ["unsent"], "Sent. Unsent.");
});

test("a new tab leads an old page that opens later, and sends its work once", async ({ context, programs }) => {
  const team = await startHosted(programs, { encrypted: true, authors: true });
  const today = await load(context, team, "today");
  expect(await open(today)).toBe("open");
  await whenSent(today);
  const old = await load(context, team, "old");
  expect(await open(old)).toBe("open");
  await whenSent(old);
  const file = await workInOutage(team, old);
  await old.close();
  await endOutage(team, programs);
  await whenSent(today);
  await expectArrived(team, file, ["unsent"], " Unsent.");
});

for (const leaving of ["old", "today"] as const)
  test(`a sign-out in the tab "${leaving}" ends the other one`, async ({ context, programs }) => {
    const { team, old } = await start(context, programs);
    const today = await load(context, team, "today");
    expect(await open(today)).toBe("open");
    await { old, today }[leaving].evaluate(() => window.tab.signOut());
    await expect.poll(() => halted(leaving === "old" ? today : old)).toBe("client/signed-out");
  });

test("a tab halts when a later release converts its database, and is told to reload", async ({ context, programs }) => {
  const team = await startHosted(programs);
  const today = await load(context, team, "today");
  expect(await open(today)).toBe("open");
  await whenSent(today);
  const later = await load(context, team, "today");
  await later.evaluate(async () => {
    const { version } = (await indexedDB.databases()).find(({ name }) => name === "remuda");
    const request = indexedDB.open("remuda", version + 1);
    await new Promise((resolve) => request.addEventListener("success", resolve));
    request.result.close();
  });
  await expect(today.evaluate(() => window.tab.say("refused"))).rejects.toThrow(/store\/(evicted|newer-version)/);
  await expect.poll(() => halted(today)).toBe("store/newer-version");
  await expect(today.evaluate(() => window.tab.signOut())).rejects.toThrow("store/newer-version");
  expect(await open(later)).toMatch(/^store\/newer-version.*Reload the page/);
});

test("a tab that holds an earlier database blocks a new one by name, until it is closed", async ({
  context,
  programs,
}) => {
  const team = await startHosted(programs);
  const hanging = await context.newPage();
  await restoreBrowser(join(FIXTURES, "53d1fd2f/fast"), hanging, team.url);
  // This connection ignores `versionchange`, as a worker that hangs does.
  await hanging.evaluateHandle(async () => {
    const request = indexedDB.open("remuda");
    await new Promise((resolve) => request.addEventListener("success", resolve));
    return request.result;
  });
  const today = await load(context, team, "today");
  for (let attempt = 0; attempt < 2; attempt++) expect(await open(today)).toMatch(/^store\/blocked.*Close that tab/);
  await hanging.close();
  await expect.poll(() => open(today)).toBe("open");
});
