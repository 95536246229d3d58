/** Counting and discarding unsent work, and whose work a sign-out deletes. */
import { join } from "node:path";
import { BrowserUser } from "../support/browser-user.js";
import { outcome } from "../support/demo-user.js";
import { storedText } from "../support/stored-text.js";
import { openDocument, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const NOTHING = { appends: 0, documents: 0, files: 0 };
const WORK = { appends: 1, documents: 1, files: 1 };

/** Alice leaves work in a tab, whose next page is returned. */
async function leaveWork(world, user) {
  user.device.setOnline(false);
  const { tab, remuda, page } = await user.open();
  await remuda.append({ lane: "chat", payload: "unsent" });
  await page.type(" Unsent.").whenStored();
  await (await tab.imports.files.fileQueue(remuda)).add("photo", { lane: "chat" });
  await world.sleep(1_000);
  const { sessionStorage } = tab.realm.scope;
  await tab.close();
  user.device.setOnline(true);
  const next = user.device.open();
  next.realm.scope.sessionStorage = sessionStorage;
  return next;
}

test("one call counts a user's work in all tenants, without a client", async (world) => {
  const user = await BrowserUser.start(world, { encrypted: true });
  const { countUnsent } = user.device.open().imports.remuda;
  expect(await countUnsent()).toEqual(NOTHING);
  await leaveWork(world, user);
  user.team.admin = await user.team.server.imports.admin.createStream({ ...user.team.owner, name: "other" });
  user.device.link.cut(user.team.provider.url);
  await (await user.open({}, "/access?other")).remuda.append({ lane: "chat", payload: "elsewhere" });
  expect([await countUnsent(), await countUnsent("bob")]).toEqual([{ ...WORK, appends: 2 }, NOTHING]);
});

test("it counts the work in a folder of Node", async (world) => {
  const team = await startTeam(world);
  const storage = { path: join(world.folder, "bot") };
  team.node.link.cut(team.provider.url);
  const bot = await team.join("bot", { storage });
  await bot.append({ lane: "chat", payload: "unsent" });
  await bot.close();
  expect(await team.node.imports.remuda.countUnsent("default", { storage })).toEqual({ ...NOTHING, appends: 1 });
});

test("a demoted member's discarded edits leave every tab, and no promotion publishes them", async (world) => {
  const user = await BrowserUser.start(world, { encrypted: true, authors: true });
  const visits = [await user.open(), await user.open()];
  const [{ page, remuda, tab }] = visits;
  user.device.setOnline(false);
  await world.sleep(1_000);
  page.doc.getText().delete(0, 2);
  await page.type(" Refused.").whenStored();
  await world.sleep(1_000);
  user.team.rights.alice = { role: "viewer" };
  await user.team.admin.revokeGrants();
  user.device.setOnline(true);
  expect(await outcome(page.whenDurable())).toBe("provider/verb-denied");
  page.awareness.setLocalState({ name: "Alice" });
  await page.discardEdits();
  await world.sleep(3_000);
  for (const { page: other } of visits)
    expect([...other.awareness.getStates()].filter(([, { name }]) => name)).toMatchObject([[page.doc.clientID, {}]]);
  for (const { page } of visits) expect([page.text, page.pendingDurable, page.error]).toEqual(["Online.", 0, null]);
  expect(await tab.imports.remuda.countUnsent()).toEqual(NOTHING);
  user.team.rights.alice = {};
  await remuda.renew();
  await page.type(" Later.").whenDurable();
  await (await user.open()).page.whenDurable();
  expect(await user.read()).toEqual(["Online. Later."]);
});

for (const moment of [
  "forbidden",
  "forbidden in the same tab",
  "forbidden in another tab",
  "not signed in",
  "connecting",
])
  test(`the sign-out of a visitor who is ${moment} leaves the last user's work`, async (world) => {
    const user = await BrowserUser.start(world);
    const same = await leaveWork(world, user);
    user.device.cookie = moment === "not signed in" ? "" : user.team.signIn("guest");
    if (moment.startsWith("forbidden")) user.team.decisions.guest = "forbidden";
    const { remuda } = (moment.endsWith("same tab") ? same : user.device.open()).imports;
    const connecting = outcome(remuda.connect("/access"));
    if (moment !== "connecting") await connecting;
    await (moment.endsWith("another tab") ? user.device.open().imports.remuda : remuda).signOut();
    await world.sleep(5_000);
    expect(await remuda.countUnsent("alice")).toEqual(WORK);
    expect(await storedText(same)).not.toContain("guest");
  });

test("a removed member's sign-out deletes their own work", async (world) => {
  const user = await BrowserUser.start(world);
  await leaveWork(world, user);
  await user.team.admin.removeMember("alice");
  const tab = user.device.open();
  expect(await outcome(tab.imports.remuda.connect("/access"))).toBe("client/access-denied");
  await tab.imports.remuda.signOut();
  expect(await storedText(tab)).not.toContain("alice");
});

for (const name of [undefined, "alice"])
  test(`signOut(${name ?? ""}) leaves nothing of the user, at any moment of a first start`, async (world) => {
    const team = await startTeam(world);
    for (const delayMs of [0, 2, 5, 10, 20, 30, 40, 45, 50, 55, 58, 61, 63, 66, 70, 75, 80, 110, 150, 250]) {
      const tab = team.device("alice").open();
      openDocument(tab.imports, tab.imports.remuda.connect("/access")).type("alice's words");
      await world.sleep(delayMs);
      await tab.imports.remuda.signOut(name);
      await world.sleep(5_000);
      expect(await storedText(tab), `after ${delayMs} ms`).not.toMatch(/alice|remuda\/yjs\//);
      await tab.close();
    }
  });

for (const [name, result] of [
  [undefined, "client/signed-out"],
  ["alice", "client/signed-out"],
  ["bob", "connected"],
])
  test(`a tab that waits for alice's first answer gets ${result} after another's signOut(${name ?? ""})`, async (world) => {
    const team = await startTeam(world);
    const device = team.device("alice");
    const [waiting, leaving] = [device.open(), device.open()];
    team.delay = world.timer(3_000);
    const starting = waiting.imports.remuda.connect("/access").then(
      () => "connected",
      ({ code }) => code,
    );
    await world.eventually(() => expect(team.requests).toBe(1));
    team.delay = null;
    await leaving.imports.remuda.connect("/access");
    device.cookie = "";
    await leaving.imports.remuda.signOut(name);
    expect(await starting).toBe(result);
    expect((await storedText(waiting)).includes("alice")).toBe(result === "connected");

    device.cookie = team.signIn("alice");
    const again = await waiting.imports.remuda.connect("/access");
    expect(await again.access()).toMatchObject({ user: "alice" });
  });

test("a sign-out leaves the text that another user has typed before connecting", async (world) => {
  const user = await BrowserUser.start(world);
  user.team.delay = new Promise(() => null);
  const tab = user.device.open();
  openDocument(tab.imports, tab.imports.remuda.connect("/access", { token: "bob" })).type("Bob.");
  await world.sleep(1_000);
  await tab.close();
  user.team.delay = null;
  await (await user.open()).tab.imports.remuda.signOut();
  await (await user.open({ token: "bob" })).page.whenDurable();
  expect((await user.read())[0]).toContain("Bob.");
});

test("an unconfirmed page discards the edits of earlier pages too", async (world) => {
  const user = await BrowserUser.start(world);
  let visit = await user.open();
  user.device.setOnline(false);
  for (const text of [" Confirmed.", " Held."]) {
    await world.sleep(1_000);
    await visit.page.type(text).whenStored();
    await world.sleep(1_000);
    await visit.tab.close();
    visit = await user.open();
  }
  await visit.page.discardEdits();
  expect(await visit.tab.imports.remuda.countUnsent()).toEqual(NOTHING);
  await visit.tab.close();
  user.device.setOnline(true);
  await (await user.open()).page.whenDurable();
  expect(await user.read()).toEqual(["Online."]);
});

for (const trouble of ["an ended sign-in", "a silent endpoint"])
  test(`despite ${trouble}, a new tab signs out a user without unsent work`, async (world) => {
    const user = await BrowserUser.start(world);
    if (trouble === "an ended sign-in") user.device.cookie = "";
    else user.team.delay = new Promise(() => null);
    const tab = user.device.open();
    void outcome(tab.imports.remuda.connect("/access"));
    await world.sleep(500);
    const signedOut = tab.imports.remuda.signOut();
    await world.sleep(8_000);
    expect(await storedText(tab)).not.toContain("alice");
    await signedOut;
  });

test("a named user's sign-out leaves the early text of the user with the cookie", async (world) => {
  const user = await BrowserUser.start(world);
  user.team.delay = new Promise(() => null);
  const tab = user.device.open();
  openDocument(tab.imports, tab.imports.remuda.connect("/access")).type("Early.");
  await world.sleep(1_000);
  await tab.close();
  user.team.delay = null;
  await user.device.open().imports.remuda.signOut("bob");
  await (await user.open()).page.whenDurable();
  expect((await user.read())[0]).toContain("Early.");
});
