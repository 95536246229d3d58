/** A document is complete when it says `synced`, whoever else is online. */
import { readFileSync, writeFileSync } from "node:fs";
import { READ_ONLY, test } from "../support/team.js";
import { expect } from "../support/test.js";

test("a read-only newcomer gets a document alone, after retention, restarts and a new admin key", async ({
  startTeam,
}) => {
  const { join, expire, crash, provider } = await startTeam();
  const author = await join();
  await author.sync();
  await author.type("in a snapshot", "whenArchived");
  expect(await author.run(() => team.provider.archived)).toBe(true);
  await author.type(", and after it");
  await author.page.reload();
  await expire();
  await provider.control("chain", { operation: "rotate-admin" });
  for (let restarts = 0; restarts < 3; restarts++) await crash();

  const reader = await join({ ...READ_ONLY, scheme: "http" });
  expect(await reader.sync()).toBe("in a snapshot, and after it");
  expect(await reader.run(() => [team.provider.assurance, team.errors])).toEqual(["lane-set", []]);
  expect(await reader.run(() => team.provider.whenProven())).toBe("expired");
  await author.sync();
  await author.type("!");
  await reader.sees("in a snapshot, and after it!");
  await expect(reader.type("?")).rejects.toThrow("provider/verb-denied");
  expect(await reader.reload()).toBe("in a snapshot, and after it!?");
});

test("documents of a quiet stream sync over long-poll when the provider's index answers late", async ({
  startTeam,
}) => {
  const { join } = await startTeam();
  const author = await join();
  for (const room of ["first", "second"]) {
    await author.sync(room);
    await author.type(room);
  }
  await author.page.close();

  // Each verified subscription then has to wait behind the tail's poll, which is given up for it.
  const reader = await join({ ...READ_ONLY, scheme: "http" });
  let delayed = 0;
  await reader.page.context().route("**/open", (route) => setTimeout(() => route.continue(), ++delayed && 300));
  const states = await reader.page.evaluateHandle(async () => {
    const [remuda, seen] = [await team.connection(), new Set()];
    remuda.addEventListener("status", ({ detail }) => seen.add(detail.connection));
    return seen;
  });
  for (const room of ["first", "second"]) expect(await reader.sync(room)).toBe(room);
  expect(delayed).toBeGreaterThan(0);
  expect(await states.evaluate((seen) => [...seen])).not.toContain("waiting");
  await reader.page.context().unrouteAll({ behavior: "ignoreErrors" });
});

test("a stream's first edit arrives although the reader replaces its long-poll session meanwhile", async ({
  startTeam,
}) => {
  const { join } = await startTeam();
  const [author, reader] = await Promise.all([join(), join({ ...READ_ONLY, scheme: "http" })]);
  // A cursor would cause another batch, which shows the reader that it has missed one.
  await author.run(() => team.open("page", { presence: false }).whenSynced);
  await reader.sync();
  let typing: Promise<void> | undefined;
  await reader.page.context().route("**/cbqs", async (route) => {
    const opensSession = route.request().postDataBuffer()?.[1] === 1;
    if (opensSession) typing ??= author.type("first");
    await typing;
    await route.continue();
  });
  // A tail has to wait behind the held poll, which is given up for it.
  await reader.run(async () => {
    const remuda = await team.connection();
    const { document } = await team.lanesOf(remuda, "other");
    void remuda.tail({ lanes: [document] }).next();
  });
  await reader.sees("first");
  await reader.page.context().unrouteAll({ behavior: "ignoreErrors" });
});

test("lost history is reported, gets no snapshot, and can be given up", async ({ startTeam }) => {
  const { join, expire } = await startTeam();
  const [author, member] = await Promise.all([join(), join()]);
  // The provider archives nothing for an application's own store, and this one is down.
  await author.run(() => {
    const snapshots = { get: async () => null, put: () => Promise.reject(new Error("down")) };
    return team.open("page", { snapshots }).whenSynced;
  });
  await author.type("lost");
  expect(await author.run(() => team.provider.archived)).toBe(false);
  await author.page.reload();
  await expire();

  await member.run(() => team.open().whenLoaded);
  await member.type("new");
  await expect(member.run(() => team.provider.whenArchived())).rejects.toThrow("client/history-missing");
  const state = await member.run(async () => {
    const remuda = await team.connection();
    const snapshot = await team.httpSnapshotStore(remuda).get((await team.lanesOf(remuda, "page")).document);
    return [team.provider.synced, team.provider.assurance, team.errors, snapshot];
  });
  expect(state).toEqual([false, "none", ["client/history-missing"], null]);

  await member.run(() => team.provider.acceptGap());
  await member.run(() => team.provider.whenArchived());
  await expire();
  const whole = await author.sync();
  expect(["lostnew", "newlost"]).toContain(whole);
  await member.sees(whole);
});

test("a snapshot that was altered, or is of another document, is refused", async ({ startTeam }) => {
  const { join, expire } = await startTeam();
  const [author, reader] = await Promise.all([join(), join(READ_ONLY)]);
  for (const room of ["altered", "swapped"]) {
    await author.sync(room);
    await author.type("genuine", "whenArchived");
  }
  await author.page.close();
  await expire();
  const states = await reader.run(async () => {
    const remuda = await team.connection();
    const { document } = await team.lanesOf(remuda, "altered");
    const store = team.httpSnapshotStore(remuda);
    const get = async (lane: string): Promise<Uint8Array> => {
      const file = (await store.get(document)) as Uint8Array;
      if (lane === document) file[new TextDecoder("latin1").decode(file).indexOf("genuine")] ^= 1;
      return file;
    };
    const providers = ["altered", "swapped"].map((room) => team.open(room, { snapshots: { ...store, get } }));
    await team.until(() => providers.every(({ historyError }) => historyError));
    return providers.map(({ synced, doc, historyError }) => [synced, doc.getText().length, historyError?.code]);
  });
  expect(states).toEqual([
    [false, 0, "verify/snapshot-hash"],
    [false, 0, "admission/snapshot-expectation"],
  ]);
});

test("an encrypted document is stored encrypted, and a keeper passes it on to a later member", async ({
  startTeam,
}) => {
  const { join, expire, provider } = await startTeam("--encrypted");
  const [owner, late] = await Promise.all([join(), join()]);
  const keys = await Promise.all([owner, late].map(({ run }) => run(() => team.memberKey())));
  await owner.sync();
  await owner.type("confidential", "whenStored");
  expect(await owner.reload(), "stored before there is a key").toBe("confidential");
  await owner.run((keys) => team.publishKeys(0, keys), keys.slice(0, 1));
  const atRest = await owner.run(async () => {
    await team.provider.whenArchived();
    const remuda = await team.connection();
    const file = await team.httpSnapshotStore(remuda).get((await team.lanesOf(remuda, "page")).document);
    return new TextDecoder().decode(file as Uint8Array) + (await team.stored());
  });
  expect(atRest).not.toContain("confidential");
  await owner.type(" plans");
  // A stored edit row would make the next connection publish a snapshot by itself.
  await expect.poll(() => owner.run(() => team.stored())).not.toMatch(/-[0-9a-f]{12}edit/);
  await owner.page.reload();
  await owner.run((keys) => team.publishKeys(1, keys), keys);
  await provider.control("chain", { operation: "activate-generation" });
  await expire();

  await late.run(() => team.open().whenLoaded);
  await expect.poll(() => late.run(() => team.provider.historyError?.code)).toBe("encryption/no-key");
  await owner.run(async () => {
    const end = new AbortController();
    await team.keepDocuments(await team.connection(), {
      signal: end.signal,
      intervalMs: 200,
      onSnapshot: () => end.abort(),
    });
  });
  await late.run(() => team.provider.whenSynced);
  await late.sees("confidential plans");
});

test("documents share one subscription, and one outside the grant fails alone", async ({ startTeam }) => {
  const { join } = await startTeam();
  const writer = await join();
  const lanes = await writer.run(async () => {
    const providers = Array.from({ length: 40 }, (_, number) => team.open(`${number}`));
    for (const { doc, roomname } of providers) doc.getText().insert(0, roomname);
    await Promise.all(providers.map((provider) => provider.whenDurable()));
    const remuda = await team.connection();
    await team.until(() => remuda.status.subscriptions.length === 1);
    return Promise.all(["1", "2"].map(async (room) => (await team.lanesOf(remuda, room)).document));
  });
  const guest = await join({ grant: JSON.stringify({ lanes }) });
  await guest.run(() => team.open("0").whenLoaded);
  expect([await guest.sync("1"), await guest.sync("2")]).toEqual(["1", "2"]);
  const seen = () => guest.run(async () => [team.errors, (await team.connection()).status.subscriptions]);
  await expect.poll(seen).toMatchObject([["provider/lane-scope-denied"], [{ lanes: lanes.sort() }]]);
});

test("edits that a restored backup lacks are reported and appended again", async ({ startTeam }) => {
  const { join, provider } = await startTeam();
  const [author, file] = [await join(), `${provider.data}/provider.redb`];
  await author.sync();
  await author.type("before");
  await provider.end("SIGTERM");
  const backup = readFileSync(file);
  await provider.start();
  await author.type(" and after", "whenArchived");
  await expect.poll(() => author.run(() => team.stored())).toContain("before and after");
  await author.page.reload();
  await provider.end("SIGKILL");
  writeFileSync(file, backup);
  await provider.start();
  expect(await author.sync()).toBe("before and after");
  expect(await author.run(() => team.errors)).toEqual(["client/stream-rolled-back"]);
  const reader = await join(READ_ONLY);
  await reader.sync();
  await reader.sees("before and after");
});
