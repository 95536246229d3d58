/** A tenant is a name, and the owner's record of it decides: through recoveries, migrations, restores and new keys. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { open as openAnswer } from "../lies/answers.js";
import { runCommand } from "../support/command.js";
import { Folder } from "../support/folder.js";
import { follow, MemoryState, openDocument, PLAIN, put, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import { APP, type World } from "../support/world.js";

const STANDARD = { class: "standard" };
const confirm = () => true;

/** The server of the guide to tenants. `deploy` restarts it with other options. */
function startSite(world: World, kind: object = STANDARD) {
  const [provider, server, { imports }] = [world.provider(), world.process("server"), world.process("node")];
  const { admin } = server.imports;
  const owner = { node: provider.url, keys: admin.generateOwnerKeys(), state: new MemoryState(), ...PLAIN, ...kind };
  const site = {
    provider,
    admin,
    owner,
    streams: admin.streamSet(owner),
    deploy(changes = {}) {
      site.streams = admin.streamSet({ ...owner, ...changes });
    },
    join: (name: string, token = "alice") => imports.remuda.connect(`${APP}/${name}`, { token }),
    async write(name: string, text: string, user?: string) {
      await using client = await site.join(name, user);
      await put(client, text);
    },
    /** The texts that a new device reads before its own. */
    async read(name: string) {
      await using client = await site.join(name);
      const { texts } = follow(client, "chat", { from: "start" });
      const mark = `mark ${world.now}`;
      await put(client, mark);
      await world.eventually(() => expect(texts).toContain(mark));
      return texts.filter((text) => !text.startsWith("mark"));
    },
    page: async (name: string, room = "plan") => openDocument(imports, await site.join(name), room),
    /** The endpoint's decision, with the owner's error. */
    async ask(name: string, user = "alice") {
      const keys = {
        holderKey: (await imports.remuda.generateHolderKey()).publicKey,
        memberKey: (await imports.remuda.generateMemberKey()).publicKey,
      };
      return refusal(site.streams.get(name).then((stream) => stream.access({ user, ...keys })));
    },
    recover: (name: string, more = {}) => admin.recoverStream({ ...owner, name, confirm, ...more }),
    async migrate(name: string, changes: object) {
      const [from, to] = [
        await admin.openStream({ ...owner, name }),
        await admin.createStream({ ...owner, name, ...changes }),
      ];
      await admin.migrateStream({ from, to, redirect() {} });
      return from;
    },
    config: async (name: string) => (await (await site.streams.get(name)).read()).stream.config,
  };
  const handler = admin.accessHandler({
    authorize: ({ headers }) => ({ user: headers.get("authorization").slice(7) }),
    stream: ({ url }) => site.streams.get(new URL(url).pathname.slice(1)),
    onError: () => undefined,
  });
  server.serve(APP, handler);
  return site;
}

test("a handle from before a recovery configures and deletes the tenant, with all its streams", async (world) => {
  const site = startSite(world);
  await site.write("acme", "a private note");
  const [old, backup] = [await site.streams.get("acme"), site.provider.folder.copy()];
  const { stream } = await site.recover("acme");
  await old.configure({ maxLanes: 99 });
  expect((await stream.read()).stream.config.maxLanes).toBe(99);
  expect([(await old.usage()).streamId, (await site.streams.get("acme")).streamId]).toEqual([
    stream.streamId,
    stream.streamId,
  ]);

  await old.deleteStream();
  expect(site.provider.folder.list("streams")).toEqual([]);
  site.provider.restart(backup);
  expect(await site.ask("acme")).toMatch(/deleted/);
  expect(await refusal(site.recover("acme"))).toMatch(/deleted/);
  site.deploy({ node: world.provider().url });
  expect(await site.ask("acme")).toMatch(/deleted/);
});

test("`undelete` recovers a deleted tenant only from a provider that has it again", async (world) => {
  const site = startSite(world);
  await site.write("acme", "a private note");
  const backup = site.provider.folder.copy();
  await site.admin.deleteStream({ ...site.owner, name: "acme" });
  expect(await refusal(site.recover("acme", { undelete: true }))).toMatch(/^admin\/stream-lost/);
  expect(await refusal(site.recover("acme", { undelete: true, lost: true }))).toMatch(/invalid-argument.*undelete/);
  site.provider.restart(backup);
  expect(await refusal(site.recover("acme", { undelete: true, confirm: () => false }))).toMatch(/not-confirmed/);
  expect(await site.ask("acme")).toMatch(/deleted/);
  await site.recover("acme", { undelete: true });
  expect(await site.read("acme")).toEqual(["a private note"]);
});

test("a deletion ends a recovery that is copying", async (world) => {
  const site = startSite(world);
  await site.write("acme", "a private note");
  let deleting: Promise<void>;
  const onProgress = () => {
    deleting ??= site.admin.deleteStream({ ...site.owner, name: "acme" });
  };
  await refusal(site.recover("acme", { onProgress }));
  await deleting;
  expect(site.provider.folder.list("streams")).toEqual([]);
});

test("one call recovers copied, lost, closed and deleted tenants, and resumes", async (world) => {
  const site = startSite(world);
  for (const name of ["closed", "deleted", "kept", "twice"]) await site.write(name, `of ${name}`);
  const backup = site.provider.folder.copy();
  await site.write("young", "after the backup");
  await site.recover("twice");
  await (await site.streams.get("twice")).removeMember("bob", { force: true });
  await (await site.streams.get("kept")).configure({ maxLanes: 99 });
  await (await site.streams.get("closed")).closeStream();
  await (await site.streams.get("deleted")).deleteStream();
  site.provider.restart(backup);
  expect(await site.ask("closed")).toMatch(/^admin\/stream-closed/);

  const stop = new AbortController();
  const onTenant = ({ result }) => result && stop.abort(new Error("interrupted"));
  expect(await refusal(site.admin.recoverTenants({ ...site.owner, confirm, onTenant, signal: stop.signal }))).toBe(
    "interrupted",
  );
  await world.sleep(1_000);
  const outcomes = await site.admin.recoverTenants({ ...site.owner, confirm });
  expect(outcomes.map(({ name, action, error }) => `${name} ${error?.message ?? action}`)).toEqual([
    "closed close",
    "deleted delete",
    expect.stringMatching(/^kept (skip|copy)$/),
    expect.stringMatching(/^twice (skip|copy)$/),
    expect.stringMatching(/^young (skip|lost)$/),
  ]);
  expect(outcomes.some(({ action }) => action === "skip")).toBe(true);
  expect([await site.read("kept"), await site.read("twice"), await site.read("young")]).toEqual([
    ["of kept"],
    ["of twice"],
    [],
  ]);
  expect([await site.ask("twice", "bob"), (await site.config("kept")).maxLanes]).toEqual([
    expect.stringMatching(/removed/),
    99,
  ]);
  expect(site.provider.folder.filesWith("of deleted")).toEqual([]);
});

test("a deleted document stays deleted after a restore, a recovery and a lost provider", async (world) => {
  const site = startSite(world, {});
  const page = await site.page("acme");
  await page.type("must go").whenArchived();
  await page.remuda.close();
  const backup = site.provider.folder.copy();
  const expectDeleted = async () => {
    const again = await site.page("acme");
    expect(await refusal(again.type("from a browser").whenDurable())).toMatch(/^provider\/lane-closed/);
    await again.remuda.close({ discard: true });
  };
  await (await site.streams.get("acme")).deleteDocument("plan");
  site.provider.restart(backup);
  await expectDeleted();

  await site.recover("acme");
  site.provider.restart(backup);
  expect((await site.recover("acme")).documents).toBe(0);
  await expectDeleted();
  site.provider.restart(new Folder());
  await site.recover("acme", { lost: true });
  site.deploy();
  await expectDeleted();
});

test("a visit to a new provider waits for the migration, and the old provider takes no later decision", async (world) => {
  const [site, next] = [startSite(world), world.provider()];
  await site.write("acme", "old");
  const old = await site.streams.get("acme");
  await old.configure({ maxLanes: 99 });
  site.deploy({ node: next.url });
  expect(await site.ask("acme")).toMatch(/^admin\/migrating.*--lost/);
  expect(await refusal((await site.streams.get("acme")).removeMember("bob"))).toMatch(/^admin\/migrating/);
  await site.migrate("acme", { node: next.url });
  expect([await site.read("acme"), (await site.config("acme")).maxLanes]).toEqual([["old"], 99]);
  for (const call of [old.removeMember("bob"), old.deleteStream()].map(refusal))
    expect(await call).toMatch(/^admin\/migrating.*has moved/);

  await (await site.streams.get("acme")).deleteStream();
  expect([site.provider, next].map(({ folder }) => folder.list("streams"))).toEqual([[], []]);
});

test("new keys keep the names, deletions and removals, and an earlier backup is recovered", async (world) => {
  const site = startSite(world);
  for (const name of ["acme", "deleted", "waiting"]) await site.write(name, "old");
  const backup = site.provider.folder.copy();
  await (await site.streams.get("deleted")).deleteStream();
  await site.streams.removeMember("bob", { force: true });
  const keys = site.admin.generateOwnerKeys();
  await (await site.migrate("acme", { keys })).deleteStream();
  site.deploy({ keys });
  expect(await site.read("acme")).toEqual(["old"]);
  expect([await site.ask("deleted"), await site.ask("waiting"), await site.ask("later", "bob")]).toEqual(
    [/deleted/, /^admin\/migrating/, /removed/].map((it) => expect.stringMatching(it)),
  );

  await (await site.streams.get("acme")).removeMember("carol", { force: true });
  site.provider.restart(backup);
  expect(await refusal(site.recover("acme", { keys }))).toMatch(/^admin\/wrong-key.*earlier ones/);
  await site.recover("acme");
  site.deploy();
  expect([await site.read("acme"), await site.ask("acme", "carol")]).toEqual([
    ["old"],
    expect.stringMatching(/removed/),
  ]);
});

test("the manual's program moves every tenant to a new root", async (world) => {
  const site = startSite(world, { ...STANDARD, encrypted: true });
  for (const name of ["acme", "deleted", "globex"]) await site.write(name, name);
  await (await site.streams.get("deleted")).deleteStream();
  const manual = readFileSync(new URL("../../../pkg/docs/operate/secrets.md", import.meta.url), "utf8");
  const program = /```js\nimport (.*) from "remuda\/admin";(.*?)```/s.exec(manual);
  const body = `return (async () => { const ${program[1]} = admin; ${program[2]} return next; })()`;
  const { keys } = await new Function("admin", "owner", body)(site.admin, site.owner);
  expect(keys.root).not.toBe(site.owner.keys.root);
  site.deploy({ keys });
  expect([await site.read("acme"), await site.read("globex")]).toEqual([["acme"], ["globex"]]);
});

test("a backup from before a new admin key is recovered without the old seed", async (world) => {
  const site = startSite(world);
  await site.write("acme", "old");
  const backup = site.provider.folder.copy();
  const keys = site.admin.withNewAdminKey(site.owner.keys);
  await (await site.admin.openStream({ ...site.owner, keys, name: "acme" })).rotateAdminKey();
  site.provider.restart(backup);
  expect(
    await refusal(site.recover("acme", { keys: { ...keys, adminSeed: "1".repeat(64), earlierAdminSeeds: [] } })),
  ).toMatch(/^admin\/wrong-key/);
  site.owner.keys = { ...keys, earlierAdminSeeds: [] };
  await site.recover("acme");
  site.deploy();
  expect(await site.read("acme")).toEqual(["old"]);
});

test("two spellings share no stream, and only the owner's link leads to a successor", async (world) => {
  const site = startSite(world);
  await site.write("Kiwi", "old");
  expect(await site.ask("\u212Aiwi")).toMatch(/^admin\/stream-exists.*u212a/);
  const { stream } = await site.recover("Kiwi");
  const open = () => site.admin.openStream({ ...site.owner, state: new MemoryState(), name: "Kiwi" });
  expect((await open()).streamId).toBe(stream.streamId);

  world.network.wrap(site.provider.url, (server) => ({
    async fetch(request, from) {
      const response = await server.fetch(request, from);
      if (!request.url.includes("/broker-state")) return response;
      const answer = openAnswer("broker-state", Buffer.from(await response.arrayBuffer()));
      answer.slots.find(({ path }) => path.endsWith("max_delivered_bytes_per_sec")).falsify("older", []);
      return new Response(answer.encode(undefined), response);
    },
  }));
  expect((await (await open()).read()).stream.status).toBe("closed");
});

test("a foreign state admits nobody and changes no member, even if both servers start at once", async (world) => {
  const site = startSite(world, { authors: true });
  const states = [site.owner.state, new MemoryState()];
  await Promise.all(states.map((state) => site.admin.createStream({ ...site.owner, state, name: "acme" })));
  const answers = [];
  for (const state of states) {
    site.deploy({ state });
    answers.push(await site.ask("acme"));
  }
  expect(answers.toSorted()).toEqual(["accepted", expect.stringMatching(/^admin\/state-stale.*another state/)]);

  writeFileSync(join(world.folder, ".remuda-keys.json"), JSON.stringify(site.owner.keys));
  const record = async () => (await (await site.streams.get("acme")).read()).stream;
  const before = await record();
  const lines = [
    "remove-member acme bob",
    "add-member acme bob",
    "revoke acme",
    "configure acme --set retentionMs=60000",
  ];
  for (const line of [...lines, "recover acme --yes", "recover --all --yes"])
    expect(await runCommand(world, ["stream", ...line.split(" ")], { REMUDA_URL: site.provider.url })).toMatchObject({
      code: 3,
      stderr: expect.stringMatching(/admin\/state-stale.*REMUDA_STATE/),
    });
  expect(await record()).toEqual(before);
  site.deploy({ state: new MemoryState() });
  expect(await refusal(site.streams.removeMember("bob"))).toMatch(/^admin\/state-stale/);
});

test("a server verifies the authors whom a copy of its state has admitted", async (world) => {
  const site = startSite(world, { authors: true });
  await site.write("acme", "first");
  site.deploy({ state: new MemoryState(new Map(site.owner.state.rows)) });
  const written = await site.page("acme");
  await written.type("saved").whenDurable();
  await written.remuda.close();
  site.deploy();
  const page = await site.page("acme");
  await page.whenSynced;
  expect([page.text, site.provider.folder.filesWith("alice")]).toEqual(["saved", []]);
});

test("a changed `config` is applied, and `configure` wins over an unchanged one", async (world) => {
  const site = startSite(world, { config: { maxLanes: 10 } });
  const deployed = async (maxLanes: number) => {
    await world.sleep(1_000);
    site.deploy({ config: { maxLanes } });
    return (await site.config("acme")).maxLanes;
  };
  const outdated = site.admin.streamSet(site.owner);
  expect([await deployed(10), await deployed(20)]).toEqual([10, 20]);
  expect((await (await outdated.get("acme")).read()).stream.config.maxLanes).toBe(20);
  const stream = await site.streams.get("acme");
  await Promise.all([stream.configure({ maxLanes: 30 }), stream.configure({ maxMessageBytes: 5_000 })]);
  await site.recover("acme");
  expect([await deployed(20), await deployed(40), (await site.config("acme")).maxMessageBytes]).toEqual([
    30, 40, 5_000,
  ]);
});

test("commands list the tenants, and name an id", async (world) => {
  const state = join(world.folder, "elsewhere");
  const site = startSite(world, { state });
  writeFileSync(join(world.folder, ".remuda-keys.json"), JSON.stringify(site.owner.keys));
  const env = { REMUDA_URL: site.provider.url, REMUDA_STATE: state };
  const run = async (line: string) => JSON.parse((await runCommand(world, ["stream", ...line.split(" ")], env)).stdout);
  const [, { streamId }] = [await site.streams.get("acme"), await site.streams.get("globex")];
  const recovered = await run(`recover ${streamId} --yes`);
  const globex = { name: "globex", status: "active", streamId: recovered.streamId, otherStreamIds: [streamId] };
  expect(await run("list")).toMatchObject([{ name: "acme" }, globex]);
  expect([await run(`list ${streamId}`), await run(`usage ${streamId}`)]).toMatchObject([[globex], { name: "globex" }]);
  expect(await run("configure --all --set maxLanes=99")).toEqual({ changed: ["acme", "globex"] });
  expect((await site.config("globex")).maxLanes).toBe(99);
});

test("a removal costs the same with more tenants and after more removals", async (world) => {
  const site = startSite(world, { encrypted: true });
  let [reads, bytes] = [0, 0];
  const { state } = site.owner;
  const get = state.get.bind(state);
  state.get = (key) => ++reads && get(key);
  world.network.wrap(site.provider.url, (server) => ({
    fetch: (...args) => server.fetch(...args),
    socket: (request, client, ...rest) =>
      server.socket(
        request,
        {
          ...client,
          send(message) {
            bytes += message.length;
            client.send(message);
          },
        },
        ...rest,
      ),
  }));
  const cost = async (user: string) => {
    await site.ask("acme", user);
    [reads, bytes] = [0, 0];
    expect(await site.streams.removeMember(user)).toEqual(["acme"]);
    return { reads, bytes };
  };
  await cost("first");
  // Every ninth removal also stores a page of the state.
  const nine = async (group: string) => {
    const costs = [];
    for (let index = 0; index < 9; index++) costs.push(await cost(`${group}-${index}`));
    return costs;
  };
  const small = await nine("early");
  for (let index = 0; index < 70; index++) await site.ask(`other-${index}`);
  expect([small[0].bytes > 0, await nine("later")]).toEqual([true, small]);
  expect((await site.admin.listTenants(site.owner)).length).toBe(71);
});

test("a script with another state changes limits, closes and deletes, with a warning", async (world) => {
  const site = startSite(world, { authors: true });
  const page = await site.page("acme");
  await page.type("must go").whenDurable();
  await page.remuda.close();
  writeFileSync(join(world.folder, ".remuda-keys.json"), JSON.stringify(site.owner.keys));
  const run = (line: string) => runCommand(world, ["stream", ...line.split(" ")], { REMUDA_URL: site.provider.url });
  const warned = { code: 0, stderr: expect.stringContaining("has no record") };
  for (const line of ["configure acme --set maxLanes=9", "delete-document acme plan --yes"])
    expect(await run(line), line).toMatchObject(warned);
  expect([(await site.config("acme")).maxLanes, await site.ask("acme")]).toEqual([9, "accepted"]);
  expect((await run("revoke acme")).stderr, "that state has not become the stream's own").toMatch(/state-stale/);
  for (const line of ["close acme --yes", "delete acme --yes"]) expect(await run(line), line).toMatchObject(warned);
  expect(site.provider.folder.list("streams")).toEqual([]);
});

test("a server whose stream was created with another state changes members", async (world) => {
  const { admin, owner } = startSite(world);
  await admin.createStream({ ...owner, state: new MemoryState(), name: "acme" });
  const stream = await admin.createStream({ ...owner, name: "acme" });
  await stream.removeMember("bob", { force: true });
  expect(await stream.members()).toMatchObject([{ user: "bob", isRemoved: true }]);
});

test("a handle from before a recovery deletes nothing, and names the two calls that do", async (world) => {
  const site = startSite(world);
  await site.write("acme", "kept");
  const old = await site.admin.openStream({ ...site.owner, name: "acme" });
  const { stream: middle } = await site.recover("acme");
  const { admin } = world.process("operator").imports;
  const { stream } = await admin.recoverStream({ ...site.owner, name: "acme", confirm });
  const stored = async () => (await admin.listStreams(site.owner)).map(({ streamId }) => streamId);
  for (const handle of [old, middle])
    expect(await refusal(handle.deleteStream())).toMatch(/^admin\/stream-replaced.*with `name`.*with `streamId`/);
  expect(await stored()).toHaveLength(3);

  await admin.deleteStream({ ...site.owner, streamId: old.streamId });
  await (await admin.openStream({ ...site.owner, streamId: middle.streamId })).deleteStream();
  expect([await stored(), await site.read("acme")]).toEqual([[stream.streamId], ["kept"]]);
  await admin.deleteStream({ ...site.owner, name: "acme" });
  await old.deleteStream();
  expect(await stored()).toEqual([]);
});

test("a deletion fails while a provider with another token has an earlier stream", async (world) => {
  const site = startSite(world);
  await site.write("acme", "a private note");
  const moved = { ...site.owner, node: world.provider().url, token: "another", name: "acme" };
  const { streamId } = await site.migrate("acme", moved);
  expect(await refusal(site.admin.deleteStream(moved))).toMatch(`still has its earlier stream ${streamId}`);
  await site.admin.deleteStream({ ...site.owner, streamId });
  await site.admin.deleteStream(moved);
});

test("`remove-member` fails for a mistyped name, unless it is forced", async (world) => {
  const site = startSite(world);
  const owner = { ...site.owner, state: join(world.folder, "state") };
  site.deploy(owner);
  await site.write("acme", "hello", "bob");
  writeFileSync(join(world.folder, "keys.json"), JSON.stringify(owner.keys));
  const flags = ["--node", owner.node, "--keys", "keys.json", "--state", owner.state];
  const remove = (...args: string[]) => runCommand(world, ["stream", "remove-member", "acme", ...args, ...flags]);
  for (const _ of [1, 2])
    expect(await remove("Bob")).toMatchObject({
      code: 3,
      stderr: expect.stringMatching(/nobody was removed.*--force/),
    });
  expect(await site.ask("acme", "bob")).toBe("accepted");
  for (const args of [["bob"], ["bob"], ["carol", "--force"]]) expect(await remove(...args)).toMatchObject({ code: 0 });
  for (const user of ["bob", "carol"]) expect(await site.ask("acme", user)).toMatch(/^admin\/member-removed/);
});

test("the first start after release 0.4.0 applies no `config`, and a later change of it is applied", async (world) => {
  const site = startSite(world, { config: { retentionMs: 86_400_000 } });
  const { streamId } = await site.streams.get("acme");
  const { rows } = site.owner.state;
  rows.set(streamId, JSON.stringify({ ...JSON.parse(rows.get(streamId)), declared: undefined }));
  const deployed = async (retentionMs: number) => {
    await world.sleep(1_000);
    site.deploy({ config: { retentionMs } });
    return (await site.config("acme")).retentionMs;
  };
  expect([await deployed(60_000), await deployed(60_000), await deployed(120_000)]).toEqual([
    86_400_000n,
    86_400_000n,
    120_000n,
  ]);
});
