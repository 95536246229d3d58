/** A sign-out whose tab freezes or closes while it waits for another frozen tab. */
import { BrowserUser } from "../support/browser-user.js";
import { outcome } from "../support/demo-user.js";
import { storedText } from "../support/stored-text.js";
import { expect, test } from "../support/test.js";

async function startSignOut(world, user) {
  const [other, { tab }] = [await user.open(), await user.open()];
  await other.tab.freeze(false);
  const signingOut = outcome(tab.imports.remuda.signOut());
  await world.sleep(1_000);
  return { tab, signingOut };
}

test("a sign-out that wakes keeps the work of the user's later pages", async (world) => {
  const user = await BrowserUser.start(world, { encrypted: true });
  const { tab, signingOut } = await startSignOut(world, user);
  await tab.freeze(false);
  const [later, second] = await Promise.all([user.open(), user.open(), user.open({ storage: "memory" })]);
  user.device.setOnline(false);
  await world.sleep(1_000);
  await later.page.type(" Later.").whenStored();
  tab.back();
  expect(await signingOut).toBe("client/owner-replaced");
  user.device.setOnline(true);
  await later.page.whenDurable();
  expect([later.remuda.status.halted, second.remuda.status.halted]).toEqual([null, null]);
  expect(await user.read()).toEqual(["Online. Later."]);
});

test("a sign-out that wakes finishes if nobody has waited for it", async (world) => {
  const user = await BrowserUser.start(world);
  const { tab, signingOut } = await startSignOut(world, user);
  await tab.freeze(false);
  await world.sleep(60_000);
  expect(await storedText(user.device.open())).toContain("Online.");
  tab.back();
  expect(await signingOut).toBe("ok");
  expect(await storedText(tab)).not.toContain("Online.");
});

test("a sign-out that wakes does not end the session of a colleague", async (world) => {
  const user = await BrowserUser.start(world);
  const { tab, signingOut } = await startSignOut(world, user);
  await tab.freeze(false);
  user.device.cookie = user.team.signIn("bob");
  const bob = await user.open();
  await world.sleep(20_000);
  tab.back();
  expect(await signingOut).toBe("ok");
  await bob.page.type(" By Bob.").whenDurable();
  expect(bob.remuda.status.halted).toBe(null);
});

for (const end of ["freeze", "close"]) {
  test(`another tab signs out after the ${end} of a tab that was signing out`, async (world) => {
    const user = await BrowserUser.start(world);
    const { tab } = await startSignOut(world, user);
    await tab[end](false);
    const next = user.device.open();
    await next.imports.remuda.signOut();
    expect(await storedText(next)).not.toContain("Online.");
    await (await user.open()).page.type(" Later.").whenDurable();
    expect(await user.read()).toEqual(["Online. Later."]);
  });
}

test("a page waits for a slow sign-out that still runs", async (world) => {
  const user = await BrowserUser.start(world);
  const { tab } = await user.open();
  const { locks } = tab.realm.scope.navigator;
  const { query } = locks;
  locks.query = () => world.timer(4_000).then(query);
  const signingOut = tab.imports.remuda.signOut("alice");
  await world.sleep(8_000);
  const [, later] = await Promise.all([signingOut, user.open()]);
  await later.page.type(" Later.").whenDurable();
  expect(await user.read()).toEqual(["Online. Later."]);
});

test("a sign-out that freezes while it waits for another keeps the work of later pages", async (world) => {
  const user = await BrowserUser.start(world);
  const { tab } = await user.open();
  const first = await startSignOut(world, user);
  const second = outcome(tab.imports.remuda.signOut("alice"));
  await world.sleep(500);
  await tab.freeze(false);
  expect(await first.signingOut).toBe("ok");
  const later = await user.open();
  user.device.setOnline(false);
  await world.sleep(1_000);
  await later.page.type(" Later.").whenStored();
  tab.back();
  expect(await second).toBe("client/owner-replaced");
  user.device.setOnline(true);
  await later.page.whenDurable();
  expect(await user.read()).toEqual(["Online. Later."]);
});

test("an interrupted sign-out does not advise a blind repeat", async (world) => {
  const user = await BrowserUser.start(world);
  const [other, { tab }] = [await user.open(), await user.open()];
  await other.tab.freeze(false);
  const signingOut = tab.imports.remuda.signOut().catch((error) => error);
  await world.sleep(1_000);
  await tab.freeze(false);
  await user.open();
  tab.back();
  expect(await signingOut).toMatchObject({ remedy: "surface", message: expect.stringContaining("unsent work") });
});

for (const encrypted of [false, true]) {
  test(`an edit of a tab that wakes after a sign-out is not stored, with encrypted: ${encrypted}`, async (world) => {
    const user = await BrowserUser.start(world, { encrypted });
    const { tab, page } = await user.open();
    await tab.freeze(false);
    const other = user.device.open();
    await other.imports.remuda.signOut();
    tab.back();
    page.type(" Too late.");
    await world.sleep(5_000);
    expect(await other.imports.remuda.countUnsent("alice")).toEqual({ appends: 0, documents: 0, files: 0 });
    expect(await storedText(other)).not.toContain("Too late.");
  });
}

test("a tab that wakes after a sign-out keeps the unsent work of the next session", async (world) => {
  const user = await BrowserUser.start(world);
  const { tab } = await user.open();
  await tab.freeze(false);
  await user.device.open().imports.remuda.signOut();
  const later = await user.open();
  await later.page.whenSynced;
  user.device.setOnline(false);
  await world.sleep(1_000);
  await later.page.type(" Later.").whenStored();
  await later.tab.close();
  tab.back();
  await world.sleep(5_000);
  user.device.setOnline(true);
  await (await user.open()).page.whenDurable();
  expect(await user.read()).toEqual(["Online. Later."]);
});

test("a page outlasts a frozen sign-out that still hears its channels, as in Chromium", async (world) => {
  const user = await BrowserUser.start(world);
  const { tab, signingOut } = await startSignOut(world, user);
  const { locks } = tab.realm.scope.navigator;
  const { query } = locks;
  let wake: () => void;
  const woken = new Promise((resolve) => (wake = resolve));
  locks.query = () => woken.then(query);
  const later = await user.open();
  wake();
  expect(await signingOut).toBe("client/owner-replaced");
  await later.page.type(" Later.").whenDurable();
  expect(await user.read()).toEqual(["Online. Later."]);
});
