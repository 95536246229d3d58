/** A document is complete when it says `synced`, whoever else is online. */
import { READ_ONLY, startDemoTeam } from "../support/demo-members.js";
import { expect, test } from "../support/test.js";

test("a read-only newcomer gets a document alone, after retention, restarts and a new admin key", async (world) => {
  const { join, expire, control, provider } = startDemoTeam(world);
  const author = join();
  await author.sync();
  await author.page.type("in a snapshot").whenArchived();
  expect(author.page.archived).toBe(true);
  await author.page.type(", and after it").whenDurable();
  await author.reload();
  await expire();
  await control("chain", { operation: "rotate-admin" });
  for (let restarts = 0; restarts < 3; restarts++) provider.restart();

  const reader = join({ ...READ_ONLY, scheme: "http" });
  expect(await reader.sync()).toBe("in a snapshot, and after it");
  expect([reader.page.assurance, reader.errors]).toEqual(["lane-set", []]);
  // The archived batch names the snapshot's checkpoint, and is the stream's last.
  expect(await reader.page.whenProven()).toBe("proven");
  await author.sync();
  await author.page.type("!").whenDurable();
  await reader.sees("in a snapshot, and after it!");
  await expect(reader.page.type("?").whenDurable()).rejects.toThrow("provider/verb-denied");
  expect(await reader.reopen()).toBe("in a snapshot, and after it!?");
});

test("documents of a quiet stream sync over long-poll when the provider's index answers late", async (world) => {
  const { join, provider } = startDemoTeam(world);
  const author = join();
  for (const room of ["first", "second"]) {
    await author.sync(room);
    await author.page.type(room).whenDurable();
  }
  await author.tab.close();

  // Each verified subscription then has to wait behind the tail's poll, which is given up for it.
  let delayed = 0;
  world.network.wrap(provider.url, (server) => ({
    async fetch(request, from) {
      if (request.url.endsWith("/open")) {
        delayed += 1;
        await world.sleep(300);
      }
      return server.fetch(request, from);
    },
  }));
  const [reader, states] = [join({ ...READ_ONLY, scheme: "http" }), []];
  (await reader.connection()).addEventListener("status", ({ detail }) => states.push(detail.connection));
  for (const room of ["first", "second"]) expect(await reader.sync(room)).toBe(room);
  expect(delayed).toBeGreaterThan(0);
  expect(states).not.toContain("waiting");
});

test("a stream's first edit arrives although the reader replaces its long-poll session meanwhile", async (world) => {
  const { join, provider } = startDemoTeam(world);
  const [author, reader] = [join(), join({ ...READ_ONLY, scheme: "http" })];
  // A cursor would cause another batch, which shows the reader that it has missed one.
  await author.open("page", { presence: false }).whenSynced;
  await reader.sync();
  await world.sleep(1_000);
  let typing: Promise<void> | undefined;
  world.network.wrap(provider.url, (server) => ({
    async fetch(request, from) {
      if (request.url.endsWith("/cbqs")) {
        const opensSession = new Uint8Array(await request.clone().arrayBuffer())[1] === 1;
        if (opensSession) typing ??= author.page.type("first").whenDurable();
        await typing;
      }
      return server.fetch(request, from);
    },
  }));
  // A tail has to wait behind the held poll, which is given up for it.
  void (await reader.connection()).tail({ lanes: [await reader.lane("other")] }).next();
  await reader.sees("first");
});

test("lost history is reported, gets no snapshot, and can be given up", async (world) => {
  const { join, expire } = startDemoTeam(world);
  const [author, member] = [join(), join()];
  // The provider archives nothing for an application's own store, and this one is down.
  const snapshots = { get: async () => null, put: () => Promise.reject(new Error("down")) };
  await author.open("page", { snapshots }).whenSynced;
  await author.page.type("lost").whenDurable();
  expect(author.page.archived).toBe(false);
  await author.reload();
  await expire();

  const page = member.open();
  await page.whenLoaded;
  await page.type("new").whenDurable();
  await expect(page.whenArchived()).rejects.toThrow("client/history-missing");
  expect(await member.snapshot()).toBe(null);
  expect([page.synced, page.assurance, member.errors]).toEqual([false, "none", ["client/history-missing"]]);

  await page.acceptGap();
  await page.whenArchived();
  await expire();
  const whole = await author.sync();
  expect(["lostnew", "newlost"]).toContain(whole);
  await member.sees(whole);
});

test("a snapshot that was altered, or is of another document, is refused", async (world) => {
  const { join, expire } = startDemoTeam(world);
  const [author, reader] = [join(), join(READ_ONLY)];
  for (const room of ["altered", "swapped"]) {
    await author.sync(room);
    await author.page.type("genuine").whenArchived();
  }
  await author.tab.close();
  await expire();
  const altered = await reader.lane("altered");
  const store = reader.tab.imports.yjs.httpSnapshotStore(await reader.connection());
  const get = async (lane: string): Promise<Uint8Array> => {
    const file = await store.get(altered);
    if (lane === altered) file[Buffer.from(file).indexOf("genuine")] ^= 1;
    return file;
  };
  const pages = ["altered", "swapped"].map((room) => reader.open(room, { snapshots: { ...store, get } }));
  await world.eventually(() => expect(pages.every(({ historyError }) => historyError)).toBe(true));
  expect(pages.map(({ synced, text, historyError }) => [synced, text, historyError.code])).toEqual([
    [false, "", "verify/snapshot-hash"],
    [false, "", "admission/snapshot-expectation"],
  ]);
});

test("an encrypted document is stored encrypted, and a keeper passes it on to a later member", async (world) => {
  const { join, expire, control } = startDemoTeam(world, "--encrypted");
  const [owner, late] = [join(), join()];
  const keys = [await owner.memberKey(), await late.memberKey()];
  await owner.sync();
  await owner.page.type("confidential").whenStored();
  expect(await owner.reopen(), "stored before there is a key").toBe("confidential");
  await owner.publishKeys(0, keys.slice(0, 1));
  await owner.page.whenArchived();
  expect(new TextDecoder().decode(await owner.snapshot()) + (await owner.stored())).not.toContain("confidential");
  await owner.page.type(" plans").whenDurable();
  // A stored edit row would make the next connection publish a snapshot by itself.
  await world.eventually(async () => expect(await owner.stored()).not.toMatch(/-[0-9a-f]{12}edit/));
  await owner.reload();
  await owner.publishKeys(1, keys);
  await control("chain", { operation: "activate-generation" });
  await expire();

  await late.open().whenLoaded;
  await world.eventually(() => expect(late.page.historyError?.code).toBe("encryption/no-key"));
  const end = new AbortController();
  const options = { signal: end.signal, onSnapshot: () => end.abort() };
  await owner.tab.imports.keeper.keepDocuments(await owner.connection(), options);
  await late.page.whenSynced;
  await late.sees("confidential plans");
});

test("documents share one subscription, and one outside the grant fails alone", async (world) => {
  const { join } = startDemoTeam(world);
  const writer = join();
  await Promise.all(Array.from({ length: 40 }, (_, room) => writer.open(`${room}`).type(`${room}`).whenDurable()));
  await world.eventually(async () => expect((await writer.connection()).status.subscriptions).toHaveLength(1));
  const lanes = [await writer.lane("1"), await writer.lane("2")].sort();
  const guest = join({ grant: { lanes } });
  await guest.open("0").whenLoaded;
  expect([await guest.sync("1"), await guest.sync("2")]).toEqual(["1", "2"]);
  const remuda = await guest.connection();
  await world.eventually(() =>
    expect([guest.errors, remuda.status.subscriptions]).toMatchObject([["provider/lane-scope-denied"], [{ lanes }]]),
  );
});

test("edits that a restored backup lacks are reported and appended again", async (world) => {
  const { join, provider } = startDemoTeam(world);
  const author = join();
  await author.sync();
  await author.page.type("before").whenDurable();
  await provider.stop();
  const backup = provider.folder.copy();
  provider.start();
  await author.page.type(" and after").whenArchived();
  await world.eventually(async () => expect(await author.stored()).toContain("before and after"));
  await author.reload();
  provider.restart(backup);
  expect(await author.sync()).toBe("before and after");
  expect(author.errors).toEqual(["client/stream-rolled-back"]);
  const reader = join(READ_ONLY);
  await reader.sync();
  await reader.sees("before and after");
});
