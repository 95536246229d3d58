/** Restores of either side at any age, the operator's slips, and a provider's wrong clock. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { runCommand } from "../support/command.js";
import { spoilNote } from "../support/default-site.js";
import { type Portal, startPortal } from "../support/portal.js";
import { MemoryState, openDocument, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import { APP, type World } from "../support/world.js";

const HOUR_MS = 3_600_000;
const confirm = () => true;

function startSite(world: World, kind: object = {}) {
  const portal = startPortal(world, kind);
  const { admin, provider, owner } = portal;
  const state = owner.state as MemoryState;
  const deploy = (changes = {}) =>
    Object.assign(portal, { streams: admin.streamSet({ ...owner, ...changes }) }).streams;
  return Object.assign(portal, {
    deploy,
    backUp: () => ({ folder: provider.folder.copy(), rows: new Map(state.rows) }),
    goBack({ folder, rows }: { folder?: Portal["provider"]["folder"]; rows?: Map<string, string> }): void {
      if (folder) provider.restart(folder);
      if (rows) state.rows = new Map(rows);
      deploy();
    },
    async recoverAll(more = {}): Promise<string[]> {
      const outcomes = await admin.recoverTenants({ ...owner, confirm, ...more });
      return outcomes.map(({ name, action, error }) => `${name} ${error?.message ?? action}`);
    },
    /** The messages that a new device reads. */
    async read(name: string): Promise<unknown[]> {
      await using client = await portal.join(name);
      const [chat, texts, mark] = [await client.messages("chat"), [], world.now];
      await chat.append(mark);
      for await (const { data } of chat) {
        if (data === mark) break;
        if (typeof data === "string") texts.push(data);
      }
      return texts;
    },
    async migrate(name: string, changes: object): Promise<void> {
      const from = await admin.openStream({ ...owner, name });
      await admin.migrateStream({ from, to: await admin.createStream({ ...owner, name, ...changes }), redirect() {} });
    },
    config: async (name: string) => (await (await portal.streams.get(name)).read()).stream.config,
    health: async () => (await provider.fetch(new Request(`${provider.url}/health`))).json(),
    run(line: string, keys = owner.keys, location = String(owner.state)) {
      writeFileSync(join(world.folder, ".remuda-keys.json"), JSON.stringify(keys));
      return runCommand(world, ["stream", ...line.split(" ")], { REMUDA_URL: provider.url, REMUDA_STATE: location });
    },
  });
}

test("each side may be from before, during or after a recovery", async (world) => {
  const site = startSite(world, { class: "standard", authors: true });
  await site.say("acme", "kept");
  const backups = [site.backUp()];
  const { stream } = await site.recover("acme", { onProgress: () => (backups[1] ??= site.backUp()) });
  backups.push(site.backUp());
  const ids = new Set([stream.streamId]);
  for (const [providerAge, { folder }] of backups.entries())
    for (const [stateAge, { rows }] of backups.entries()) {
      site.goBack({ folder, rows });
      expect(await site.recoverAll(), `${providerAge} ${stateAge}`).toEqual(["acme copy"]);
      expect(await site.read("acme")).toEqual(["kept"]);
      ids.add((await site.streams.get("acme")).streamId);
    }
  expect(ids.size).toBe(10);
});

test("a state from before a migration finds the tenant at the new provider", async (world) => {
  const [site, { url: node }] = [startSite(world, { encrypted: true, authors: true }), world.provider()];
  await site.say("acme", "kept");
  await site.type("acme", "plan", "text");
  const { rows } = site.backUp();
  await site.migrate("acme", { node });
  site.owner.node = node;
  site.goBack({ rows });
  expect(await refusal(site.recover("acme", { lost: true }))).toMatch(/provider has the stream/);
  expect(await site.recoverAll()).toEqual(["acme copy"]);
  expect([await site.read("acme"), await site.text("acme", "plan")]).toEqual([["kept"], "text"]);
});

test("a tenant that only its devices remember gets a new id after each restore, and its text back", async (world) => {
  const site = startSite(world, { encrypted: true, authors: true });
  const [backup, device, ids] = [site.backUp(), world.device(), new Set()];
  for (const letter of "abc") {
    const [one, other] = await Promise.all([site.deploy().get("young"), site.deploy().get("young")]);
    ids.add(one.streamId).add(other.streamId);
    const tab = device.open();
    const page = openDocument(
      tab.imports,
      await tab.imports.remuda.connect(`${APP}/young`, { token: "alice" }),
      "plan",
    );
    await page.whenSynced;
    await page.type(letter).whenDurable();
    await tab.close();
    if (letter === "c") break;
    site.goBack(backup);
    await site.recoverAll({ remove: ["bob"] });
  }
  expect([ids.size, await site.text("young", "plan")]).toEqual([3, "abc"]);
  expect(await refusal(site.join("young", "bob"))).toMatch(/removed/);
  const stateless = await site.admin.openStream({ ...site.owner, state: new MemoryState(), name: "young" });
  expect(stateless.streamId).toBe([...ids].at(-1));
});

test("a recovery of all tenants that was finished by name skips none the next time", async (world) => {
  const [site, stop] = [startSite(world), new AbortController()];
  for (const name of "abc") await site.streams.get(name);
  await refusal(site.recoverAll({ signal: stop.signal, onTenant: () => stop.abort() }));
  await world.sleep(1_000);
  for (const name of "bc") await site.recover(name);
  expect(await site.recoverAll()).toEqual(["a copy", "b copy", "c copy"]);
});

for (const streamClass of ["fast", "standard"]) {
  test(`a ${streamClass} stream outlasts a step of the clock, and the owner can accept a loss`, async (world) => {
    const site = startSite(world, { class: streamClass, encrypted: true, config: { retentionMs: HOUR_MS } });
    const setClocks = async (skewMs: number, ownerSkewMs: number): Promise<void> => {
      [site.provider.skewMs, site.server.skewMs] = [skewMs, ownerSkewMs];
      site.provider.restart();
      // The owner's clock confirms the provider's.
      await using _ = ownerSkewMs ? await (await site.streams.get("acme")).connect() : null;
      await world.sleep(70_000);
    };
    await site.say("acme", "early");
    for (const skewMs of [3 * HOUR_MS, 0]) await setClocks(skewMs, 0);
    expect(await site.read("acme")).toEqual(["early"]);

    for (const skewMs of [3 * HOUR_MS, 0]) await setClocks(skewMs, skewMs);
    expect(await refusal(site.recover("acme"))).toMatch(/^client\/unexplained-gap/);
    expect(await refusal(site.recover("acme", { lost: true }))).toMatch(/provider has the stream/);
    await site.say("acme", "after the failed recovery");
    const stream = await site.streams.get("acme");
    expect(await refusal(stream.acceptGap({ floor: "9:9" }))).toMatch(/at most the provider's/);
    expect(await stream.acceptGap()).toMatch(/^\d:\d$/);
    expect(await site.read("acme")).toEqual(["after the failed recovery"]);
    await site.recover("acme");
    expect(await site.read("acme")).toEqual(["after the failed recovery"]);
  });

  test(`a ${streamClass} stream reports a client that is ahead of it, until its recovery`, async (world) => {
    const site = startSite(world, { class: streamClass });
    await site.say("acme", "first");
    const { folder } = site.backUp();
    const chat = await (await site.join("acme")).messages("chat");
    void refusal(
      (async () => {
        for await (const _ of chat);
      })(),
    );
    for (const restarts of [1, 2]) {
      await chat.append("lost");
      for (let count = 0; count < restarts; count++) site.provider.restart();
      await world.sleep(10_000);
      expect(await site.health()).toEqual({ status: "ok" });
    }
    site.goBack({ folder });
    await world.eventually(async () => expect(await site.health()).toEqual({ status: "degraded", behindClients: 1 }));
    await site.recoverAll();
    expect(await site.health()).toEqual({ status: "ok" });
  });
}

test("the latest decision about a setting wins for an idle tenant, also after a restart and new keys", async (world) => {
  const site = startSite(world, { config: { maxLanes: 10, retentionMs: HOUR_MS } });
  const configure = async (name: string, maxLanes: number) =>
    (await site.admin.openStream({ ...site.owner, name })).configure({ maxLanes });
  const [names, config] = [["before", "after", "same"], { maxLanes: 20, retentionMs: HOUR_MS }];
  for (const name of names) await site.streams.get(name);
  await configure("before", 30);
  site.deploy({ config });
  await configure("after", 30);
  await configure("same", 10);
  const keys = site.admin.generateOwnerKeys();
  site.deploy({ config, keys });
  for (const name of names) await site.migrate(name, { keys, config: undefined });
  expect(await Promise.all(names.map(site.config))).toMatchObject(
    [20, 30, 10].map((maxLanes) => ({ maxLanes, retentionMs: BigInt(HOUR_MS) })),
  );
  site.deploy({ config: { maxLanes: 40 }, keys });
  expect((await site.config("after")).maxLanes).toBe(40);
});

test("a longer retention outlasts a restore of the state, and a shorter one a restore of the provider", async (world) => {
  const site = startSite(world);
  for (const [hours, side] of [
    [48, "rows"],
    [2, "folder"],
  ] as const) {
    const stream = await site.streams.get("acme");
    await stream.configure({ maxLanes: 99 });
    const backup = site.backUp();
    await stream.configure({ retentionMs: hours * HOUR_MS });
    site.goBack({ [side]: backup[side] });
    await site.recoverAll();
    expect((await site.config("acme")).retentionMs).toBe(BigInt(hours * HOUR_MS));
  }
});

test("no recovery empties a tenant whose data is elsewhere", async (world) => {
  const [site, { url: node }] = [startSite(world), world.provider()];
  const { folder: empty } = site.backUp();
  await site.say("acme", "kept");
  expect(await refusal(site.recoverAll({ node }))).toMatch(/no tenant belongs/);
  expect(await refusal(site.recoverAll({ node, lost: true }))).toMatch(/still has the stream/);
  expect(await refusal(site.recover("acme", { node, lost: true }))).toMatch(/still has the stream/);
  const { folder } = site.backUp();
  site.goBack({ folder: empty });
  await site.streams.get("meanwhile");
  expect(await refusal(site.recoverAll())).toMatch(/first restore or import/);
  site.goBack({ folder });
  expect([await site.recoverAll(), await site.read("acme")]).toEqual([["acme copy", "meanwhile lost"], ["kept"]]);
  await site.recover("acme", { lost: true, force: true });
  expect(await site.read("acme")).toEqual([]);
});

test("commands refuse the wrong key file and a quoted state, and name the next command", async (world) => {
  const site = startSite(world, { state: join(world.folder, "state") });
  const keys = site.admin.generateOwnerKeys();
  await site.say("acme", "kept");
  await site.migrate("acme", { keys });
  expect(await site.run("delete acme --yes", keys)).toMatchObject({
    code: 3,
    stderr: expect.stringContaining("old key file"),
  });
  expect((await site.run("delete acme --yes")).code).toBe(0);
  expect(await refusal(site.deploy().get("acme"))).toMatch(/Its tenant has/);
  site.deploy({ keys });
  expect(await site.read("acme")).toEqual(["kept"]);
  expect(JSON.parse((await site.run("accept-gap acme --yes", keys)).stdout)).toEqual({ floor: null });
  for (const location of ['"postgres://a:secret@db/a"', "'.remuda-state'", "postgress://db/a", "host=db dbname=a"]) {
    const { code, stderr } = await site.run("list", keys, location);
    expect([code, stderr.includes("REMUDA_STATE"), stderr.includes("secret")], location).toEqual([3, true, false]);
  }
  await site.admin.deleteStream({ node: site.provider.url, streamId: (await site.streams.get("a $b")).streamId });
  expect(await site.run("recover --all --yes", keys)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("remuda stream delete 'a $b' --yes"),
  });
});

test("pages and `changes()` learn of each deletion, also after a restart and a restore", async (world) => {
  const site = startSite(world);
  await site.say("old", "text");
  const { folder } = site.backUp();
  const expectDeleted = async (): Promise<void> => {
    const changes = (await site.changes({ cursor: null })).map(({ tenant, type }) => `${tenant} ${type}`);
    expect(changes.sort()).toEqual(["brief tenant-deleted", "old tenant-deleted"]);
    site.deploy();
    for (const name of ["old", "brief"]) expect(await refusal(site.join(name))).toMatch(/^client\/stream-deleted/);
  };
  for (const name of ["old", "brief"]) await (await site.streams.get(name)).deleteStream();
  await expectDeleted();
  site.goBack({ folder });
  await site.recoverAll();
  await expectDeleted();
  await site.admin.deleteStream({ node: site.provider.url, streamId: (await site.streams.get("by-id")).streamId });
  expect([await refusal(site.join("by-id")), site.errors]).toEqual([expect.stringMatching(/stream-deleted/), []]);
});

test("a migration replaces the stream that a server without the state has created", async (world) => {
  const [site, { url: node }] = [startSite(world, { authors: true }), world.provider()];
  await site.say("acme", "kept");
  site.deploy({ node, state: new MemoryState() });
  await site.say("acme", "astray");
  await site.migrate("acme", { node });
  expect(await refusal(site.join("acme"))).toMatch(/state-stale/);
  site.deploy({ node });
  expect(await site.read("acme")).toEqual(["kept"]);
  const stateless = await site.admin.openStream({ ...site.owner, node, state: new MemoryState(), name: "acme" });
  expect(stateless.streamId).toBe((await site.streams.get("acme")).streamId);
});

test("a migrated tenant keeps its documents after a loss of the state, also if it was recovered since", async (world) => {
  const site = startSite(world, { encrypted: true, authors: true });
  const { url: node } = world.provider();
  await site.type("acme", "plan", "text");
  await site.migrate("acme", { node });
  site.owner.node = node;
  for (const isRecovered of [false, true]) {
    if (isRecovered) await site.recover("acme");
    site.goBack({ rows: new Map() });
    await (await site.streams.get("acme")).confirmMembers(["alice"], { admitNew: true });
    expect(await site.text("acme", "plan")).toBe("text");
  }
});

test("a recovery that lacked `authors` can be repeated with it", async (world) => {
  const site = startSite(world, { authors: true });
  await site.say("acme", "kept");
  await spoilNote(await site.streams.get("acme"));
  site.goBack({ rows: new Map() });
  const members = { add: ["alice"], admitNew: true };
  expect(await refusal(site.recover("acme", { ...members, authors: false }))).toMatch(/^client\/authors-off/);
  await site.recover("acme", members);
  expect(await site.read("acme")).toEqual(["kept"]);
});
