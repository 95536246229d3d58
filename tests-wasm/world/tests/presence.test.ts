/** Presence, through `connect(url)` with the default settings. */
import type { Presence } from "remuda/presence";
import { startDemoTeam } from "../support/demo-members.js";
import { type Interception, intercept } from "../support/interception.js";
import { type Page, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const CHAT = { lane: "chat" };
/** Shorter than the time after which a silent peer is dropped. */
const LIMIT_MS = 10_000;

const sees = (world: World, room: Presence, ...states: unknown[]): Promise<void> =>
  world.eventually(() => expect(room.peers.map(({ state }) => state).sort()).toEqual(states), LIMIT_MS);
const fails = (world: World, room: Presence, code: string | undefined): Promise<void> =>
  world.eventually(() => expect(room.error?.code).toBe(code), LIMIT_MS);
const shows = (world: World, { awareness }: Page, ...names: string[]): Promise<void> =>
  world.eventually(
    () => expect([...awareness.getStates().values()].map(({ name }) => name).sort()).toEqual(names),
    LIMIT_MS,
  );

/** Answers as a provider whose WebSocket does not carry presence. */
const withoutLink: Interception["handle"] = async ({ route }, forward) =>
  route === "presence-link" ? new Response(null, { status: 404 }) : forward();

/** Opens a document as each user, who sets their name as their state. */
async function edit(team: Team, ...users: string[]): Promise<Page[]> {
  const clients = await Promise.all(users.map((user) => team.join(user)));
  return clients.map((client, index) => {
    const page = team.open(client);
    page.awareness.setLocalState({ name: users[index] });
    return page;
  });
}

for (const kind of [{ class: "fast" }, { class: "standard", encrypted: true }]) {
  test(`peers meet on a ${kind.class} stream, through a restart and a removal`, async (world) => {
    const team = await startTeam(world, kind);
    const { presence } = team.node.imports.presence;
    const clients = await Promise.all(["alice", "bob", "carol"].map((user) => team.join(user)));
    const before = await team.admin.usage();
    const [alice, bob, carol] = clients.map((client) => presence<string>(client, CHAT));
    const elsewhere = presence(clients[1], { lane: "other", state: "elsewhere" });
    alice.set("secret");
    await sees(world, bob, "secret");
    for (let count = 0; count <= 1_000; count++) bob.set(`typed ${count}`);
    await sees(world, alice, "typed 1000");
    team.provider.kill();
    await fails(world, bob, "client/presence-unreachable");
    expect(bob.isConnected).toBe(false);
    alice.set("during the outage");
    team.provider.start();
    await sees(world, carol, "during the outage", "typed 1000");
    await fails(world, bob, undefined);

    await team.admin.removeMember("carol");
    alice.set("after the removal");
    await sees(world, bob, "after the removal");
    await fails(world, carol, "client/access-denied");
    expect([carol.peers, elsewhere.peers, (await team.admin.usage()).recordBytes - before.recordBytes < 4_000]).toEqual(
      [[], [], true],
    );
    bob.set(null);
    await sees(world, alice);
    await alice.leave();
    await sees(world, bob);
  });
}

test("a viewer is listed, a refusal affects only its lane, and bad input throws", async (world) => {
  const team = await startTeam(world);
  const { presence } = team.node.imports.presence;
  team.rights.reader = { lanes: ["chat"], verbs: ["CONSUME", "REPLAY"] };
  const [alice, reader] = [await team.join("alice"), await team.join("reader")];
  const [room] = ["chat", "private"].map((lane) => presence<unknown>(alice, { lane, state: "here" }));
  const [open, shut] = ["chat", "private"].map((lane) => presence(reader, { lane, state: "lurking" }));
  await Promise.all([
    sees(world, open, "here"),
    sees(world, room, "lurking"),
    fails(world, shut, "client/presence-denied"),
  ]);
  room.set("still here");
  await sees(world, open, "still here");
  expect([shut.peers, open.error, room.error]).toEqual([[], null, null]);
  for (const state of ["é".repeat(1_024), 1n, undefined]) expect(() => room.set(state)).toThrow(/`state` must be/);
  room.set("x".repeat(2_046));
  await sees(world, open, "x".repeat(2_046));
  expect(() => presence(alice, {} as never)).toThrow(/`lane` must be/);
  expect(() => Array.from({ length: 63 }, (_, index) => presence(alice, { lane: `${index}` }))).toThrow(
    /presence-full/,
  );
});

test("a provider cannot read, move or invent the states of an encrypted stream", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const { presence } = team.node.imports.presence;
  const network = intercept(team);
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
  await sees(world, bob, "secret");
  expect(network.count(/set/)).toBeGreaterThan(0);
  expect(network.seen.filter(({ body }) => body.includes(btoa('"secret"')))).toEqual([]);
  network.seen = [];
  for (let count = 0; count <= 1_000; count++) alice.set(`typed ${count}`);
  await sees(world, bob, "typed 1000");
  expect(network.count(/set/), "states of one turn share a request").toBeLessThan(10);
});

test("awareness travels on the open connection, shows viewers and stores nothing", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const { presence } = team.node.imports.presence;
  const network = intercept(team);
  team.rights.viewer = { verbs: ["CONSUME", "REPLAY"] };
  const before = await team.admin.usage();
  const all = await edit(team, "alice", "bob", "viewer");
  const [alice, bob, viewer] = all;
  for (const provider of all) await shows(world, provider, "alice", "bob", "viewer");
  const room = presence(alice.remuda, CHAT);
  presence(viewer.remuda, { ...CHAT, state: "typing" });
  await sees(world, room, "typing");
  expect([network.count(/set|poll/), (await team.admin.usage()).recordBytes]).toEqual([0, before.recordBytes]);

  // Bob claims Alice's cursor, under a clock that `y-protocols` alone would accept.
  const { awareness: lane } = await team.node.imports.yjs.lanesOf(bob.remuda, "page");
  const watcher = presence<{ clock: number }>(viewer.remuda, { lane });
  const forged = presence(bob.remuda, {
    lane,
    state: { client: alice.doc.clientID, clock: 1e6, state: { name: "x" } },
  });
  await world.eventually(() => expect(watcher.peers.some(({ state }) => state.clock === 1e6)).toBe(true));
  bob.awareness.setLocalState({ name: "bob again" });
  await shows(world, viewer, "alice", "bob again", "viewer");
  await forged.leave();

  await team.admin.revokeGrants();
  alice.awareness.setLocalState({ name: "alice again" });
  await shows(world, viewer, "alice again", "bob again", "viewer");
  await bob.remuda.close();
  await shows(world, alice, "alice again", "viewer");
});

test("a viewer who claims an editor's Yjs id does not hide that editor from a newcomer", async (world) => {
  const team = await startTeam(world);
  team.rights.victor = { role: "viewer" };
  const [[alice], victor] = [await edit(team, "alice"), await team.join("victor")];
  const { awareness: lane } = await team.node.imports.yjs.lanesOf(victor, "page");
  const state = { client: alice.doc.clientID, clock: 1e6, state: { name: "victor" } };
  const forged = team.node.imports.presence.presence(victor, { lane, state });
  await world.sleep(2_000);
  const [bob] = await edit(team, "bob");
  await shows(world, bob, "alice", "bob", "victor");
  alice.awareness.setLocalState({ name: "alice again" });
  await shows(world, bob, "alice again", "bob", "victor");
  await forged.leave();
  await shows(world, bob, "alice again", "bob");
  expect(bob.awareness.getStates().get(alice.doc.clientID)).toEqual({ name: "alice again" });
});

test("a member without the relay, or with a state too large for it, still meets the others", async (world) => {
  const team = await startTeam(world);
  const network = intercept(team);
  const [alice, bob] = await edit(team, "alice", "bob");
  await shows(world, alice, "alice", "bob");
  await shows(world, bob, "alice", "bob");
  network.handle = withoutLink;
  const [carol] = await edit(team, "carol");
  for (const provider of [alice, carol]) await shows(world, provider, "alice", "bob", "carol");
  bob.awareness.setLocalState({ name: "bob with a picture", picture: "x".repeat(10_000) });
  for (const provider of [alice, carol]) await shows(world, provider, "alice", "bob with a picture", "carol");
  carol.destroy();
  await shows(world, alice, "alice", "bob with a picture");
});

test("tabs are peers of their own, get a rotated key, and disappear when closed", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const bob = team.node.imports.presence.presence(await team.join("bob"), { ...CHAT, state: "bob" });
  const device = team.device("alice");
  const enter = async ({ imports }, state: number) =>
    imports.presence.presence(await imports.remuda.connect("/access"), { ...CHAT, state });
  const leader = device.open();
  await enter(leader, 1);
  const follower = await enter(device.open(), 2);
  await sees(world, bob, 1, 2);
  expect(bob.peers[0].holderKey).toBe(bob.peers[1].holderKey);
  await team.admin.revokeGrants();
  follower.set(3);
  await sees(world, bob, 1, 3);
  // The next state travels on the new WebSocket. Only the native provider notices that a tab has left an HTTP poll.
  await world.sleep(3_000);
  follower.set(4);
  await sees(world, bob, 1, 4);
  await leader.close();
  await sees(world, bob, 4);
  await sees(world, follower, "bob");
});

test("members whose keys come only from the key stream meet", async (world) => {
  const { join } = startDemoTeam(world, "--encrypted");
  const members = [join(), join()];
  await members[0].publishKeys(0, await Promise.all(members.map((member) => member.memberKey())));
  const rooms = await Promise.all(
    members.map(async (member, state) =>
      member.tab.imports.presence.presence(await member.connection(), { lane: "ab".repeat(32), state }),
    ),
  );
  await sees(world, rooms[0], 1);
  await sees(world, rooms[1], 0);
});

test("a watcher of a quiet room stays on the WebSocket after a reconnect", async (world) => {
  const team = await startTeam(world);
  const device = team.device("alice");
  const { imports } = device.open();
  const room = imports.presence.presence(await imports.remuda.connect("/access"), CHAT);
  await world.eventually(() => expect(room.isConnected).toBe(true));
  await world.sleep(1_000);
  await team.admin.revokeGrants();
  await world.sleep(5_000);
  const before = world.network.requests.length;
  await world.sleep(60_000);
  const polls = world.network.requests.slice(before).filter(({ line }) => /presence/.test(line));
  expect([polls, room.isConnected]).toEqual([[], true]);
});

test("an idle client makes no HTTP request, and stays listed", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  const { presence } = team.node.imports.presence;
  const [alice, bob] = [await team.join("alice"), await team.join("bob")];
  const join = (client) => ["a", "b", "c"].map((lane) => presence(client, { lane, state: "idle" }));
  const rooms = [...join(alice), ...join(bob)];
  for (const room of rooms) await sees(world, room, "idle");
  let changes = 0;
  for (const room of rooms) room.addEventListener("change", () => changes++);
  await world.sleep(1_000);
  const before = world.network.requests.length;
  await world.sleep(45_000);
  expect([
    world.network.requests.slice(before).filter(({ line }) => /presence/.test(line)),
    changes,
    (await team.admin.usage()).recordBytes,
  ]).toEqual([[], 0, 0]);
});
