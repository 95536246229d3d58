/** Presence on `remuda-provider`, through `connect(url)` with the default settings. */
import { setTimeout as sleep } from "node:timers/promises";
import type { BrowserContext, Page } from "@playwright/test";
import { type Presence, presence } from "remuda/presence";
import { lanesOf, RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { FULL } from "../../support/machine.mjs";
import { startHosted } from "../support/hosted.js";
import { type Interception, intercept } from "../support/interception.js";
import { expect, test } from "../support/programs.js";
import { test as withTeam } from "../support/team.js";

const CHAT = { lane: "chat" };

const sees = (room: Presence, ...states: unknown[]): Promise<void> =>
  expect.poll(() => room.peers.map(({ state }) => state).sort(), { intervals: [20] }).toEqual(states);
const fails = (room: Presence, code: string | undefined): Promise<void> =>
  expect.poll(() => room.error?.code, { intervals: [20] }).toBe(code);

/** Answers as a provider whose WebSocket does not carry presence. */
const withoutLink: Interception["handle"] = async ({ route }, forward) =>
  route === "presence-link" ? new Response(null, { status: 404 }) : forward();

for (const kind of [{ class: "fast" }, { class: "standard", encrypted: true }]) {
  test(`peers meet on a ${kind.class} stream, through a restart and a removal`, async ({ programs }) => {
    const team = await startHosted(programs, kind);
    const clients = await Promise.all(["alice", "bob", "carol"].map((user) => team.join(user)));
    const before = await team.admin.usage();
    const [alice, bob, carol] = clients.map((client) => presence<string>(client, CHAT));
    const elsewhere = presence(clients[1], { lane: "other", state: "elsewhere" });
    alice.set("secret");
    await sees(bob, "secret");
    for (let count = 0; count <= 1_000; count++) bob.set(`typed ${count}`);
    await sees(alice, "typed 1000");
    await team.host.end();
    await fails(bob, "client/presence-unreachable");
    expect(bob.isConnected).toBe(false);
    alice.set("during the outage");
    await team.host.start();
    await sees(carol, "during the outage", "typed 1000");
    await fails(bob, undefined);

    await team.admin.removeMember("carol");
    alice.set("after the removal");
    await sees(bob, "after the removal");
    await fails(carol, "client/access-denied");
    expect([carol.peers, elsewhere.peers, (await team.admin.usage()).recordBytes - before.recordBytes < 4_000]).toEqual(
      [[], [], true],
    );
    bob.set(null);
    await sees(alice);
    await alice.leave();
    await sees(bob);
  });
}

test("a viewer is listed, a refusal affects only its lane, and bad input throws", async ({ programs }) => {
  const team = await startHosted(programs);
  team.rights.reader = { lanes: ["chat"], verbs: ["CONSUME", "REPLAY"] };
  const [alice, reader] = [await team.join("alice"), await team.join("reader")];
  const [room] = ["chat", "private"].map((lane) => presence<unknown>(alice, { lane, state: "here" }));
  const [open, shut] = ["chat", "private"].map((lane) => presence(reader, { lane, state: "lurking" }));
  await Promise.all([sees(open, "here"), sees(room, "lurking"), fails(shut, "client/presence-denied")]);
  room.set("still here");
  await sees(open, "still here");
  expect([shut.peers, open.error, room.error]).toEqual([[], null, null]);
  for (const state of ["é".repeat(1_024), 1n, undefined]) expect(() => room.set(state)).toThrow(/`state` must be/);
  room.set("x".repeat(2_046));
  await sees(open, "x".repeat(2_046));
  expect(() => presence(alice, {} as never)).toThrow(/`lane` must be/);
  expect(() => Array.from({ length: 63 }, (_, index) => presence(alice, { lane: `${index}` }))).toThrow(
    /presence-full/,
  );
});

test("a provider cannot read, move or invent the states of an encrypted stream", async ({ programs }) => {
  const [team, network] = [await startHosted(programs, { encrypted: true }), intercept(programs)];
  network.handle = async (exchange, forward) => {
    const response = await withoutLink(exchange, forward);
    if (exchange.route !== "presence-poll" || !response.ok) return response;
    const answer = await response.json();
    const [{ changed }] = answer.lanes;
    const moved = changed.map((peer) => ({ ...peer, id: `${"1".repeat(64)}:${peer.id.slice(65)}` }));
    changed.push(...moved, { id: `${"2".repeat(64)}:${"2".repeat(16)}`, generation: 0, state: btoa('"invented"') });
    return Response.json({ ...answer, encrypted: false });
  };
  const alice = presence(await team.join("alice"), { ...CHAT, state: "secret" });
  const bob = presence(await team.join("bob"), CHAT);
  await sees(bob, "secret");
  expect(network.count(/set/)).toBeGreaterThan(0);
  expect(network.seen.filter(({ body }) => body.includes(btoa('"secret"')))).toEqual([]);
  network.seen = [];
  for (let count = 0; count <= 1_000; count++) alice.set(`typed ${count}`);
  await sees(bob, "typed 1000");
  expect(network.count(/set/), "states of one turn share a request").toBeLessThan(10);
});

/** Opens a document as each user, who sets their name as their state. */
async function edit(programs, team, ...users: string[]): Promise<RemudaProvider[]> {
  const clients = await Promise.all(users.map((user) => team.join(user)));
  return clients.map((client, index) => {
    const provider = new RemudaProvider(client, "page", new Y.Doc());
    programs.cleanups.push(() => provider.doc.destroy());
    provider.awareness.setLocalState({ name: users[index] });
    return provider;
  });
}

const shows = ({ awareness }: RemudaProvider, ...names: string[]): Promise<void> =>
  expect
    .poll(() => [...awareness.getStates().values()].map(({ name }) => name).sort(), { intervals: [20] })
    .toEqual(names);

test("awareness travels on the open connection, shows viewers and stores nothing", async ({ programs }) => {
  const [team, network] = [await startHosted(programs, { encrypted: true, authors: true }), intercept(programs)];
  team.rights.viewer = { verbs: ["CONSUME", "REPLAY"] };
  const before = await team.admin.usage();
  const all = await edit(programs, team, "alice", "bob", "viewer");
  const [alice, bob, viewer] = all;
  for (const provider of all) await shows(provider, "alice", "bob", "viewer");
  const room = presence(alice.remuda, CHAT);
  presence(viewer.remuda, { ...CHAT, state: "typing" });
  await sees(room, "typing");
  expect([network.count(/set|poll/), (await team.admin.usage()).recordBytes]).toEqual([0, before.recordBytes]);

  // Bob claims Alice's cursor, under a clock that `y-protocols` alone would accept.
  const { awareness: lane } = await lanesOf(bob.remuda, "page");
  const watcher = presence<{ clock: number }>(viewer.remuda, { lane });
  const forged = presence(bob.remuda, {
    lane,
    state: { client: alice.doc.clientID, clock: 1e6, state: { name: "x" } },
  });
  await expect.poll(() => watcher.peers.some(({ state }) => state.clock === 1e6)).toBe(true);
  bob.awareness.setLocalState({ name: "bob again" });
  await shows(viewer, "alice", "bob again", "viewer");
  await forged.leave();

  await team.admin.revokeGrants();
  alice.awareness.setLocalState({ name: "alice again" });
  await shows(viewer, "alice again", "bob again", "viewer");
  await bob.remuda.close();
  await shows(alice, "alice again", "viewer");
});

test("a member without the relay, or with a state too large for it, still meets the others", async ({ programs }) => {
  const [team, network] = [await startHosted(programs), intercept(programs)];
  const [alice, bob] = await edit(programs, team, "alice", "bob");
  await shows(alice, "alice", "bob");
  await shows(bob, "alice", "bob");
  network.handle = withoutLink;
  const [carol] = await edit(programs, team, "carol");
  for (const provider of [alice, carol]) await shows(provider, "alice", "bob", "carol");
  bob.awareness.setLocalState({ name: "bob with a picture", picture: "x".repeat(10_000) });
  for (const provider of [alice, carol]) await shows(provider, "alice", "bob with a picture", "carol");
  carol.destroy();
  await shows(alice, "alice", "bob with a picture");
});

async function tab(context: BrowserContext, url: string, state: number): Promise<Page> {
  await context.addCookies([{ name: "user", value: "alice", url }]);
  const page = await context.newPage();
  await page.goto(`${url}/app.html`);
  await page.evaluate(async (state) => {
    window.client = await app.remuda.connect("/access");
    window.room = app.presence(client, { lane: "chat", state });
  }, state);
  return page;
}

test("tabs are peers of their own, get a rotated key, and disappear when closed", async ({ context, programs }) => {
  test.skip(!FULL, "runs with --full");
  const team = await startHosted(programs, { encrypted: true });
  const bob = presence(await team.join("bob"), { ...CHAT, state: "bob" });
  const [leader, follower] = [await tab(context, team.url, 1), await tab(context, team.url, 2)];
  await sees(bob, 1, 2);
  expect(bob.peers[0].holderKey).toBe(bob.peers[1].holderKey);
  await team.admin.revokeGrants();
  await follower.evaluate(() => room.set(3));
  await sees(bob, 1, 3);
  await leader.close();
  await sees(bob, 3);
  await expect.poll(() => follower.evaluate(() => room.peers.map(({ state }) => state))).toEqual(["bob"]);
});

withTeam("members whose keys come only from the key stream meet", async ({ startTeam }) => {
  test.skip(!FULL, "runs with --full");
  const { join } = await startTeam("--encrypted");
  const members = [await join(), await join()];
  const keys = await Promise.all(members.map((member) => member.run(() => team.memberKey())));
  await members[0].run((keys) => team.publishKeys(0, keys), keys);
  const meet = async (state: number): Promise<unknown> => {
    await import(/src="(.*?)"/.exec(await (await fetch("app.html")).text())[1]);
    const room = app.presence(await team.connection(), { lane: "ab".repeat(32), state });
    await app.until(() => room.peers.length > 0);
    return room.peers[0].state;
  };
  expect(await Promise.all(members.map((member, index) => member.run(meet, index)))).toEqual([1, 0]);
});

test("files and presence work with the provider in memory", async ({ context, programs }) => {
  test.skip(!FULL, "runs with --full");
  const page = await context.newPage();
  await page.goto(`${(await startHosted(programs)).url}/app.html`);
  const outcome = await page.evaluate(async () => {
    const provider = await (await app.testing()).memoryProvider();
    const [{ id: lane }] = provider.lanes;
    const [alice, bob] = [
      await app.remuda.connect(provider.options),
      await app.remuda.connect(await provider.member()),
    ];
    app.presence(alice, { lane, state: await app.files.putFile(alice, "hello", { lane }) });
    const room = app.presence(bob, { lane });
    await app.until(() => room.peers.length > 0);
    return (await app.files.getFileBlob(bob, room.peers[0].state, { cache: false })).text();
  });
  expect(outcome).toBe("hello");
});

test("eight tabs leave connections for a file", async ({ context, programs }) => {
  test.skip(!FULL, "runs with --full");
  const [team, pages] = [await startHosted(programs), [] as Page[]];
  for (let index = 0; index < 8; index++) pages.push(await tab(context, team.url, index));
  for (const page of pages) await expect.poll(() => page.evaluate(() => room.peers.length)).toBe(7);
  const upload = () =>
    app.outcome(app.files.putFile(client, "x", { lane: "chat", signal: AbortSignal.timeout(10_000) }));
  expect(await pages[7].evaluate(upload)).toBe("ok");
});

test("an idle client makes no HTTP request, and stays listed", async ({ programs }) => {
  test.skip(!FULL, "runs with --full");
  const [team, network] = [await startHosted(programs, { class: "standard" }), intercept(programs)];
  const [alice, bob] = [await team.join("alice"), await team.join("bob")];
  const join = (client) => ["a", "b", "c"].map((lane) => presence(client, { lane, state: "idle" }));
  const rooms = [...join(alice), ...join(bob)];
  for (const room of rooms) await sees(room, "idle");
  let changes = 0;
  for (const room of rooms) room.addEventListener("change", () => changes++);
  await sleep(1_000);
  network.seen = [];
  await sleep(45_000);
  expect([network.seen.length, changes, (await team.admin.usage()).recordBytes]).toEqual([0, 0, 0]);
});
