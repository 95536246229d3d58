/** Sign-outs that meet frozen, closing, starting and memory-only tabs, and other users. */
import { BrowserUser } from "../support/browser-user.js";
import { outcome } from "../support/demo-user.js";
import { deleteDatabase } from "../support/storage-faults.js";
import { StorageFreeze } from "../support/storage-freeze.js";
import { storedText } from "../support/stored-text.js";
import { openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const NOTHING = { appends: 0, documents: 0, files: 0 };

async function leaveUnsent(world, user, visit, text) {
  await visit.page.whenSynced;
  user.device.setOnline(false);
  await world.sleep(1_000);
  await visit.remuda.append({ lane: "chat", payload: text });
  await visit.page.type(text).whenStored();
  await world.sleep(1_000);
  await visit.tab.close();
  user.device.setOnline(true);
}

const deviceKey = async ({ imports }) => String((await imports.remuda.holderKey()).publicKey);

for (const [end, name] of [
  ["wakes", undefined],
  ["closes", "alice"],
])
  test(`signOut(${name ?? ""}) in a tab that freezes at any step and ${end} ends that session, and no later one`, async (world) => {
    const team = await startTeam(world);
    let steps = 0;
    for (let isInterrupted = true; isInterrupted; steps += 4) {
      const user = new BrowserUser(world, team, team.device("alice"));
      await leaveUnsent(world, user, await user.open(), " Private.");
      const tab = user.device.open();
      const freeze = new StorageFreeze(tab);
      freeze.after(steps);
      const signingOut = outcome(tab.imports.remuda.signOut(name));
      await world.sleep(1_000);
      isInterrupted = freeze.isFrozen;
      if (end === "closes") await tab.close();

      const later = await user.open();
      expect(await later.tab.imports.remuda.countUnsent(), `step ${steps}`).toEqual(NOTHING);
      expect(later.page.text, `step ${steps}`).toBe("");
      const key = await deviceKey(later.tab);
      user.device.setOnline(false);
      await world.sleep(1_000);
      await later.remuda.append({ lane: "chat", payload: "later" });
      await later.page.type("Later.").whenStored();
      if (end === "wakes") {
        freeze.wake();
        expect(await signingOut).toBe("ok");
      }
      await world.sleep(1_000);
      expect(await later.tab.imports.remuda.countUnsent(), `step ${steps}`).toEqual({
        ...NOTHING,
        appends: 1,
        documents: 1,
      });
      expect([later.remuda.status.halted, await deviceKey(later.tab)]).toEqual([null, key]);
      await later.tab.close();
    }
    expect(steps).toBeGreaterThan(10);
  });

test("an open tab finishes the sign-out of a tab that freezes at once", async (world) => {
  const user = await BrowserUser.start(world);
  const [open, tab] = [await user.open(), user.device.open()];
  new StorageFreeze(tab).after(0);
  void tab.imports.remuda.signOut();
  await world.sleep(1_000);
  expect(open.remuda.status.halted?.code).toBe("client/signed-out");
  expect(await storedText(open.tab)).not.toMatch(/alice|Online/);
});

test("a sign-out waits neither for a frozen tab nor for the network", async (world) => {
  const user = await BrowserUser.start(world);
  await (await user.open()).tab.freeze(false);
  const tab = user.device.open();
  user.device.setOnline(false);
  const startMs = world.now;
  await tab.imports.remuda.signOut();
  expect(world.now - startMs).toBeLessThan(100);
  expect(await storedText(tab)).not.toMatch(/alice|Online/);
});

test("a tab that hears no message stores nothing after a sign-out", async (world) => {
  const user = await BrowserUser.start(world);
  const deaf = user.device.open();
  const { scope } = deaf.realm;
  const Channel = scope.BroadcastChannel;
  const construct = (_, [name]) => new Channel(name === "remuda/sign-outs" ? "nobody" : name);
  scope.BroadcastChannel = new Proxy(Channel, { construct });
  const { remuda, page } = await user.open({}, "/access", deaf);
  await page.whenSynced;
  const other = user.device.open();
  await other.imports.remuda.signOut();
  for (const key of Object.keys(scope.localStorage)) scope.localStorage.removeItem(key);
  page.type(" Too late.");
  expect(await outcome(remuda.append({ lane: "chat", payload: "Too late." }))).not.toBe("ok");
  await world.sleep(5_000);
  expect(remuda.status.halted?.code).toBe("client/signed-out");
  expect(await storedText(other)).not.toMatch(/alice|Too late/);
});

test("a start that freezes at any step stores nothing after a sign-out", async (world) => {
  const team = await startTeam(world);
  for (let [steps, isInterrupted] = [0, true]; isInterrupted; steps += 3) {
    const user = new BrowserUser(world, team, team.device("alice"));
    await (await user.open()).tab.close();
    const tab = user.device.open();
    const freeze = new StorageFreeze(tab);
    freeze.after(steps);
    let hasConnected = false;
    const connecting = tab.imports.remuda.connect("/access");
    const started = outcome(connecting.then(() => (hasConnected = true)));
    openDocument(tab.imports, connecting).type("alice's words");
    await world.sleep(1_000);
    isInterrupted = !hasConnected;
    const other = user.device.open();
    await other.imports.remuda.signOut();
    freeze.wake();
    if (isInterrupted) expect(await started, `step ${steps}`).toBe("client/signed-out");
    await world.sleep(5_000);
    await tab.close();
    expect(await storedText(other), `step ${steps}`).not.toMatch(/alice|remuda\/yjs\//);
    expect(Object.keys(other.realm.scope.localStorage).join(), `step ${steps}`).not.toContain("edits");
  }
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

for (const storage of ["durable", "memory"])
  test(`a ${storage} tab of an ended session does not sign out the next one`, async (world) => {
    const user = await BrowserUser.start(world);
    const { tab } = await user.open({ storage });
    await tab.freeze(false);
    await user.device.open().imports.remuda.signOut();
    await leaveUnsent(world, user, await user.open(), " Later.");
    tab.back();
    await tab.imports.remuda.signOut();
    expect(await tab.imports.remuda.countUnsent("alice")).toEqual({ ...NOTHING, appends: 1, documents: 1 });
  });

test("a client in memory ends with its own user only, also at a second sign-out", async (world) => {
  const user = await BrowserUser.start(world);
  const bob = await user.open({ storage: "memory", token: "bob" });
  for (const _ of ["first", "second"]) {
    const [stored, memory] = [await user.open(), await user.open({ storage: "memory" })];
    await memory.tab.imports.remuda.signOut();
    await world.sleep(100);
    const codes = [stored, memory, bob].map(({ remuda }) => remuda.status.halted?.code);
    expect(codes).toEqual(["client/signed-out", "client/signed-out", undefined]);
    expect(await storedText(bob.tab)).not.toContain("alice");
  }
});

for (const [first, second] of [
  ["alice", "bob"],
  ["bob", "alice"],
])
  test(`the device's keys stay after the sign-out of ${first}, and go with that of ${second}`, async (world) => {
    const user = await BrowserUser.start(world);
    const visits = { alice: await user.open({ token: "alice" }), bob: await user.open({ token: "bob" }) };
    const { tab, remuda } = visits[second];
    const key = await deviceKey(tab);
    await visits[first].tab.imports.remuda.signOut();
    await put(remuda, "still here");
    expect(await deviceKey(tab)).toBe(key);
    await tab.imports.remuda.signOut();
    expect(await deviceKey(tab)).not.toBe(key);
    expect(await storedText(tab)).not.toMatch(/alice|bob/);
  });

test("a user whose keys the browser has lost does not need the new ones", async (world) => {
  const user = await BrowserUser.start(world);
  await deleteDatabase(user.device.open(), "remuda-holder-keys");
  const { tab } = await user.open({ token: "bob" });
  const key = await deviceKey(tab);
  await tab.imports.remuda.signOut();
  expect(await deviceKey(tab)).not.toBe(key);
});

test("a colleague who waits for the endpoint during a sign-out connects with the keys that stay stored", async (world) => {
  const user = await BrowserUser.start(world);
  const alice = await user.open();
  user.team.delay = world.timer(3_000);
  const tab = user.device.open();
  const connecting = tab.imports.remuda.connect("/access", { token: "bob" });
  const page = openDocument(tab.imports, connecting).type("By Bob.");
  await world.sleep(1_000);
  user.team.delay = null;
  await alice.tab.imports.remuda.signOut();
  await page.whenDurable();
  const holder = (await tab.imports.remuda.holderKey()).publicKey;
  expect(Buffer.from((await connecting).session.grant).includes(Buffer.from(holder))).toBe(true);
  expect((await user.read())[0]).toContain("By Bob.");
});

test("a full disk does not stop a sign-out, or the next start", async (world) => {
  const user = await BrowserUser.start(world);
  const tab = user.device.open();
  const { prototype } = tab.realm.scope.IDBObjectStore;
  const { add, put: store } = prototype;
  prototype.add = prototype.put = () => {
    throw new DOMException("full", "QuotaExceededError");
  };
  await tab.imports.remuda.signOut();
  Object.assign(prototype, { add, put: store });
  expect(await storedText(tab)).not.toMatch(/alice|Online/);
  await (await user.open()).page.type(" Later.").whenDurable();
});
