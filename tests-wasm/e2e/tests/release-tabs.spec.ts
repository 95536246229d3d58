/** A tab of the last release beside a tab of this one. The old tab halts, and the new one sends all that it has accepted. */
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BrowserContext, Page } from "@playwright/test";
import { type FileReference, getFileBlob } from "remuda/files";
import { readDocument } from "remuda/yjs/keeper";
import { build } from "vite";
import { lastReleasePackage } from "../../support/last-release.mjs";
import type {} from "../pages/upgrade/main.js";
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

const expectHalted = (old: Page) =>
  expect.poll(() => old.evaluate(() => window.tab.halted())).toBe("store/newer-version");

test("a running old tab halts, and its unsent work arrives once", async ({ context, programs }) => {
  const { team, old } = await start(context, programs);
  const file = await workInOutage(team, old);
  const today = await load(context, team, "today");
  expect(await open(today)).toBe("open");
  expect(await today.evaluate(() => window.tab.role())).toBe("owner");
  await endOutage(team, programs);
  await whenSent(today);
  await expectHalted(old);
  await expectArrived(team, file, ["unsent"], "Sent. Unsent.");
});

test("a frozen old tab halts when it wakes, and its unsent work arrives once", async ({ context, programs }) => {
  const { team, old } = await start(context, programs);
  const file = await workInOutage(team, old);
  const devtools = await context.newCDPSession(old);
  await devtools.send("Page.setWebLifecycleState", { state: "frozen" });
  const today = await load(context, team, "today");
  expect(await open(today)).toBe("open");
  // The old tab's worker may go on running. With a provider it could send the work, and would then be merely idle.
  await endOutage(team, programs);
  await whenSent(today);
  await devtools.send("Page.setWebLifecycleState", { state: "active" });
  await expectHalted(old);
  await expectArrived(team, file, ["unsent"], "Sent. Unsent.");
});

test("an old tab that hangs blocks a new one by name, until it is closed", async ({ context, programs }) => {
  const { team, old } = await start(context, programs);
  const file = await workInOutage(team, old);
  const [worker] = old.workers();
  await worker.evaluate(() => void setTimeout(() => new Function("for (;;);")()));
  await endOutage(team, programs);
  const today = await load(context, team, "today");
  for (let attempt = 0; attempt < 2; attempt++) expect(await open(today)).toMatch(/^store\/blocked.*Close that tab/);
  await old.close();
  await expect.poll(() => open(today)).toBe("open");
  await whenSent(today);
  await expectArrived(team, file, ["unsent"], "Sent. Unsent.");
});

test("an idle old leader refuses appends, and the edits and files that it accepts arrive", async ({
  context,
  programs,
}) => {
  const { team, old } = await start(context, programs);
  const today = await load(context, team, "today");
  expect(await open(today)).toBe("open");
  expect(await today.evaluate(() => window.tab.role())).toBe("owner");
  await whenSent(today);
  const file = await old.evaluate(() => window.tab.attach("The file."));
  await expect(old.evaluate(() => window.tab.say("refused"))).rejects.toThrow(/store\/(evicted|newer-version)/);
  await expectHalted(old);
  await old.evaluate(() => window.tab.type(" Late."));
  await today.evaluate(() => window.tab.say("new"));
  // The user reloads, as the error says.
  await old.goto(`${team.url}/today/`);
  expect(await open(old)).toBe("open");
  await whenSent(old);
  await expectArrived(team, file, ["new"], "Sent. Late.");
});

test("a new tab finishes the sign-out of an old one", async ({ context, programs }) => {
  const { team, old } = await start(context, programs);
  const today = await load(context, team, "today");
  expect(await open(today)).toBe("open");
  await today.evaluate(() => window.tab.say("secret"));
  // The old tab cannot delete in the converted database, but it stores its request.
  await Promise.allSettled([old.evaluate(() => window.tab.signOut())]);
  await expect.poll(() => today.evaluate(() => window.tab.halted())).toBe("client/signed-out");
  const countEntries = async () => {
    const result = (request) =>
      new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
    const outbox = (await result(indexedDB.open("remuda"))).transaction("outbox").objectStore("outbox");
    // Tombstones have text keys, which sort before these.
    return result(outbox.count(IDBKeyRange.lowerBound(new Uint8Array(0))));
  };
  await expect.poll(() => today.evaluate(countEntries)).toBe(0);
});

test("an old page that opens after a new one is told to reload", async ({ context, programs }) => {
  const team = await startHosted(programs);
  expect(await open(await load(context, team, "today"))).toBe("open");
  expect(await open(await load(context, team, "old"))).toMatch(/^store\/newer-version.*Reload the page/);
});
