/** What an application gets when it passes no option. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { DAY_MS, FOREVER, failuresOf, settingsOf, startSite, unsignedClient } from "../support/default-site.js";
import { startOwned } from "../support/owner.js";
import { MemoryState, openDocument, PLAIN, put, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";

const SAFE = { class: "fast", encrypted: true, authors: true, retentionMs: FOREVER };
const WEAK = { class: "standard", ...PLAIN, config: { retentionMs: DAY_MS } } as const;
const AS_WEAK = { class: "standard", ...PLAIN, retentionMs: DAY_MS };
const redirect = () => undefined;

for (const kind of ["fast", "standard"] as const)
  test(`a new ${kind} stream is encrypted, has authors and keeps its records`, async (world) => {
    const site = startSite(world);
    expect(await settingsOf(await site.serve("team", { class: kind }))).toEqual({ ...SAFE, class: kind });
    await site.say("alice", "Friday's plan");
    await world.skip(40 * DAY_MS);
    await site.say("bob", "later");
    await world.sleep(120_000);
    expect(await site.read()).toEqual(["alice: Friday's plan", "bob: later"]);
  });

test("a stream that exists opens as it is, and a given option must match", async (world) => {
  const site = startSite(world);
  await site.create("old", WEAK);
  const streams = site.admin.streamSet(site.owner);
  for (const stream of [await site.create("old"), await streams.get("old")])
    expect(await settingsOf(stream)).toEqual(AS_WEAK);
  expect(await settingsOf(await streams.get("new"))).toEqual(SAFE);
  for (const options of [{ encrypted: true }, { class: "fast" }] as const)
    expect(await refusal(site.create("old", options))).toMatch(/^admin\/stream-exists/);
  expect(await refusal(site.create("typo", { encrypted: "no" as never }))).toMatch(/`encrypted` must be true or false/);
  expect(await settingsOf(await site.create("old", { node: world.provider().url }))).toMatchObject(PLAIN);
});

test("`remuda stream create` has the same defaults", async (world) => {
  const team = await startOwned(world, WEAK);
  const create = async (line: string) => {
    expect(await team.run(`stream create ${line}`)).toMatchObject({ code: 0 });
    return settingsOf(await team.server.imports.admin.openStream({ ...team.owner, name: line.split(" ")[0] }));
  };
  expect(await create("new")).toEqual(SAFE);
  expect(await create("team")).toEqual(AS_WEAK);
  expect(await create("open --no-encrypted --no-authors")).toEqual({ ...SAFE, ...PLAIN });
  expect((await team.run("stream create both --authors --no-authors")).stderr).toContain("only one of");
});

test("a server in Node finds the provider, keys and state of the commands", async (world) => {
  const team = await startOwned(world);
  const server = Object.assign(world.process("server"), { cwd: world.folder });
  const { env } = server.realm.scope.process;
  const { createStream, deleteStream, generateOwnerKeys, listTenants, openStream, streamSet } = server.imports.admin;
  env.REMUDA_URL = team.provider.url;
  expect((await openStream({ name: "team" })).streamId).toBe(team.admin.streamId);
  for (const stream of [await createStream({ name: "one" }), await streamSet().get("two")])
    expect(await settingsOf(stream)).toEqual(SAFE);
  await deleteStream({ name: "one" });
  const { json } = await team.run("stream list");
  expect(json.map(({ name, status }) => `${name} ${status}`)).toEqual(["one deleted", "team active", "two active"]);
  expect(await listTenants()).toEqual(json);

  env.REMUDA_KEYS_FILE = "other.json";
  expect(() => streamSet()).toThrow(/`keys` must be a readable file from `remuda keygen`.*other.json/);
  writeFileSync(join(world.folder, "other.json"), JSON.stringify(generateOwnerKeys()));
  expect((await createStream({ name: "team" })).streamId).not.toBe(team.admin.streamId);
  // An unset variable must not select the default.
  expect(() => streamSet({ state: undefined })).toThrow(/`state` must be/);
  expect(() => streamSet({ keys: undefined })).toThrow(/`keys.owner` must be/);
});

test("after a lost state, the same call still has authors", async (world) => {
  const site = startSite(world);
  await site.serve("team");
  await site.say("alice", "before");
  site.owner.state = new MemoryState();
  const stream = await site.serve("team");
  const keys = { holderKey: "1".repeat(64), memberKey: "9".repeat(64) };
  expect(await refusal(stream.access({ user: "bob", ...keys }))).toMatch(/^admin\/state-stale/);
  await stream.confirmMembers(["alice", "mallory", "reader"]);
  await site.say("alice", "after");
  await put(await unsignedClient(site), '"unsigned"');
  expect(await site.read()).toEqual(["alice: before", "alice: after"]);

  site.owner.state = new MemoryState();
  const options = { ...site.owner, name: "team", add: ["reader"], confirm: () => true };
  site.stream = (await site.admin.recoverStream(options)).stream;
  expect(await site.read()).toEqual(["alice: before", "alice: after"]);
});

test("only the owner's word opens an unknown stream as unencrypted", async (world) => {
  const site = startSite(world);
  await site.create("chosen", WEAK);
  // A state in memory leaves no note, like a provider that invents the stream.
  await site.create("claimed", { ...WEAK, state: undefined });
  site.owner.state = new MemoryState();
  expect(await settingsOf(await site.create("chosen"))).toEqual(AS_WEAK);
  for (const opening of [site.create("claimed"), site.admin.streamSet(site.owner).get("claimed")])
    expect(await refusal(opening)).toMatch(/^admin\/stream-exists.*pass `encrypted: false`/);
  expect(await settingsOf(await site.create("claimed", { encrypted: false }))).toEqual(AS_WEAK);
});

test("a migration decrypts a tenant only if its target was asked for by name", async (world) => {
  const site = startSite(world);
  const from = await site.serve("team");
  await site.say("alice", "secret");
  const named = await site.create("open", PLAIN);
  for (const to of [await site.create("open"), await site.admin.openStream({ ...site.owner, name: "open" })])
    for (const dryRun of [true, false])
      expect(await refusal(site.admin.migrateStream({ from, to, redirect, dryRun }))).toMatch(/`to` must be encrypted/);
  expect(await site.read()).toEqual(["alice: secret"]);
  await site.admin.migrateStream({ from, to: named, redirect: (to) => Object.assign(site, { stream: to }) });
  expect(await settingsOf(named)).toEqual({ ...SAFE, encrypted: false });
  expect(await site.read()).toEqual(["alice: secret"]);
});

test("the unsigned messages of a plain stream stay readable in a default one", async (world) => {
  const site = startSite(world);
  const from = await site.serve("team", PLAIN);
  await site.say("alice", "early");
  await site.admin.migrateStream({ from, to: await site.serve("next"), redirect });
  await site.say("alice", "late");
  expect(await site.read()).toEqual(["null: early", "alice: late"]);
});

test("a migration shortens the retention only if its target names one", async (world) => {
  const site = startSite(world);
  const [from, to] = [await site.create("team"), await site.create("next", { config: { retentionMs: DAY_MS } })];
  await site.admin.migrateStream({ from, to, redirect });
  expect(await settingsOf(to)).toEqual({ ...SAFE, retentionMs: DAY_MS });
});

test("a document moves to a weaker stream only on request", async (world) => {
  const site = startSite(world);
  const from = await (await site.serve("team")).connect();
  await openDocument(site.node.imports, site.join("alice"), "plan").type("secret").whenDurable();
  const to = await (await site.create("open", PLAIN)).connect();
  const move = (options = {}) => refusal(site.admin.moveDocument({ from, to, document: "plan", ...options }));
  expect(await move()).toMatch(/unless you pass `encrypted: false`/);
  expect(await move({ encrypted: false })).toMatch(/unless you pass `authors: false`/);
  expect((await site.admin.readUsage({ ...site.owner, name: "open" })).recordBytes).toBe(0);
  expect(await move(PLAIN)).toBe("accepted");
});

test("a user without a role is an editor", async (world) => {
  const site = startSite(world);
  await site.serve("team");
  await site.say("alice", "hello");
  const bob = await site.join("bob");
  expect(await bob.access()).toMatchObject({ role: "editor", closeLanes: false });
  expect(await refusal(bob.closeLane("chat"))).toMatch(/^provider\/verb-denied/);
});

for (const kind of ["fast", "standard"] as const) {
  test(`${kind}: a reader and a list report a gap without \`onSkip\``, async (world) => {
    const site = startSite(world);
    await site.serve("team", { class: kind, config: { retentionMs: DAY_MS } });
    await site.say("alice", "expired");
    await world.skip(2 * DAY_MS);
    await site.say("alice", "kept");
    await world.sleep(120_000);

    const reader = await site.join("bob");
    const failures = failuresOf(reader);
    for await (const { data } of await reader.messages("chat", { through: "now" })) failures.push(data as string);
    expect(failures.slice(-2)).toEqual(["client/messages-missing", "kept"]);

    const lister = await site.join("carol");
    const listFailures = failuresOf(lister);
    const lists = (await lister.messages("chat")).list();
    for await (const list of lists) if (list.length > 0) break;
    expect(lists.skipped.map(({ reason }) => reason)).toEqual(["gap"]);
    expect(listFailures).toContain("client/messages-missing");
  });

  test(`${kind}: an unsigned message is skipped and reported`, async (world) => {
    const site = startSite(world);
    await site.serve("team", { class: kind });
    await site.say("alice", "first");
    await put(await unsignedClient(site), '"unsigned"');
    await site.say("alice", "last");
    const reader = await site.join("bob");
    const seen = failuresOf(reader);
    for await (const { data } of await reader.messages("chat", { through: "now" })) seen.push(data as string);
    expect(seen).toEqual(["first", "client/author-rejected", "last"]);
  });
}

test("messages from before a stream got authors stay readable", async (world) => {
  const site = startSite(world);
  await site.serve("team", { authors: false });
  await site.say("alice", "early");
  await site.serve("team", { authors: true });
  await site.say("alice", "late");
  expect(await site.read()).toEqual(["null: early", "alice: late"]);
});

test("unsigned jobs become dead letters, and hold up no other job", async (world) => {
  const site = startSite(world);
  await site.serve("team", { class: "standard" });
  await site.say("alice", "makes the lane");
  const [worker, queue] = [await site.join("admin"), { lane: "chat", group: "workers" }];
  await worker.createGroup({ ...queue, mode: "strict-fifo" });
  const mallory = await unsignedClient(site);
  for (const text of ['"one"', '"two"', '"three"']) await put(mallory, text);
  await site.say("alice", "signed");

  const [failures, authors] = [failuresOf(worker), []];
  for await (const delivery of worker.group(queue)) {
    authors.push(delivery.record.author);
    await delivery.ack();
    if (new TextDecoder().decode(delivery.record.payload).includes('"signed"')) break;
  }
  expect(new Set(authors)).toEqual(new Set(["alice"]));
  expect(failures).toEqual(Array(3).fill("client/author-rejected"));
  const reasons = [];
  for await (const letter of worker.deadLetters(queue)) if (reasons.push(letter.reasonText) === 3) break;
  expect(reasons).toEqual(Array(3).fill("author: unsigned"));
});
