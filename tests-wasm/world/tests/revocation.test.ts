/** Revoking takes effect without the provider's help. */
import { follow, put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";

const CHAT = { lane: "chat" };
const QUEUE = { lane: "jobs", group: "workers" };
/** The provider accepts a grant for another minute, so within that time only the client can hold a write back. */
const TTL_MS = 10_000;
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

/** A device that asks for access by itself. */
async function newDevice({ node }: Team) {
  const { generateHolderKey, generateMemberKey } = node.imports.remuda;
  return { holder: await generateHolderKey(), member: await generateMemberKey() };
}

type Device = Awaited<ReturnType<typeof newDevice>>;

const ask = (team: Team, user: string, { holder, member }: Device, history = true) =>
  team.admin.access({ user, history, holderKey: holder.publicKey, memberKey: member.publicKey });

/** The key generations that a member key opens, given the whole key stream. */
async function openedBy(team: Team, { member }: Device, sleep: () => Promise<void>): Promise<bigint[]> {
  const accomplice = await newDevice(team);
  const answer = await ask(team, "accomplice", accomplice);
  const client = await team.node.imports.remuda.connect({
    ...answer,
    grant: Buffer.from(answer.grant, "hex"),
    signer: accomplice.holder.privateKey,
    allowLoopback: true,
    dataKeys: undefined,
    keyStream: { memberKey: member, grant: Buffer.from(answer.keyGrant, "hex") },
  });
  const opened: bigint[] = [];
  client.addEventListener("key", ({ detail }) => detail.state === "opened" && opened.push(detail.generation));
  await sleep();
  await client.close();
  return opened;
}

for (const transport of ["its WebSocket", "no session"]) {
  test(`presence and files wait for a renewal once the grant has expired, with ${transport}`, async (world) => {
    const team = await startTeam(world, { class: "standard", encrypted: true });
    const { presence, files } = team.node.imports;
    const bob = await team.join("bob");
    await put(bob, "the lane exists");
    const watching = presence.presence(bob, CHAT);
    await world.eventually(() => expect(watching.isConnected).toBe(true));
    if (transport === "no session")
      world.network.wrap(team.provider.url, (server) => ({
        socket: () => undefined,
        fetch: async (request, from) =>
          request.url.endsWith("/cbqs") ? new Response(null, { status: 503 }) : server.fetch(request, from),
      }));
    team.rights.alice = { ttlMs: TTL_MS };
    const alice = await team.join("alice");
    const room = presence.presence(alice, { ...CHAT, state: "before" });
    const shown = () => watching.peers.map(({ state }) => state);
    await world.eventually(() => expect(shown()).toEqual(["before"]));

    team.portal = 503;
    await world.sleep(2 * TTL_MS);
    room.set("after");
    const upload = files.putFile(alice, "a file", { ...CHAT, retryMs: 5_000 });
    expect(await refusal(upload)).toMatch(/^client\/file-unreachable.*grant has expired/);
    expect([shown().includes("after"), (await team.admin.usage()).fileBytes]).toEqual([false, 0]);

    team.portal = 0;
    await files.putFile(alice, "a file", CHAT);
    await world.eventually(() => expect(shown()).toEqual(["after"]));
  });
}

test("no snapshot is published once the grant has expired", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  team.rights.alice = { ttlMs: TTL_MS };
  const page = team.open(await team.join("alice"));
  await page.whenSynced;
  await page.type("one").whenArchived();
  await page.type(" two").whenDurable();
  let uploads = 0;
  team.portal = 503;
  await world.skip(2 * TTL_MS);
  world.network.wrap(team.provider.url, (server) => ({
    fetch(request, from) {
      uploads += Number(request.url.endsWith("/put"));
      return server.fetch(request, from);
    },
  }));
  const archived = page.whenArchived();
  await world.sleep(2 * TTL_MS);
  expect(uploads).toBe(0);
  team.portal = 0;
  await archived;
  expect(uploads).toBe(1);
});

test("lanes and jobs change only after an expired grant is renewed", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  team.rights = { alice: { ttlMs: TTL_MS }, admin: { role: "admin" } };
  const [admin, alice] = [await team.join("admin"), await team.join("alice")];
  await admin.createGroup({ ...QUEUE, visibilityTimeoutMs: 300_000 });
  await put(admin, "job", QUEUE.lane);
  const { value: job } = await alice.group(QUEUE).next();
  const stored = async () => [(await team.admin.usage()).lanes, (await admin.readGroup(QUEUE)).dead];

  team.portal = 503;
  await world.sleep(2 * TTL_MS);
  const changes = Promise.all([alice.createLane(), job.reject("a secret")]);
  await world.sleep(TTL_MS);
  expect(await stored()).toEqual([1, 0]);
  team.portal = 0;
  await changes;
  expect(await stored()).toEqual([2, 1]);
});

test("a lost device gets no new key, and the user's other devices go on", async (world) => {
  const team = await startTeam(world, { class: "standard", encrypted: true });
  const [lost, enrolled, sleep] = [await newDevice(team), await newDevice(team), () => world.sleep(5_000)];
  await ask(team, "alice", lost);
  await team.admin.addMember({ user: "bot", memberKey: enrolled.member.publicKey });
  await ask(team, "bot", enrolled);
  const { texts } = follow(await team.join("alice"));
  await team.admin.revokeGrants();
  await put(await team.join("bob"), "later");
  await world.eventually(() => expect(texts).toEqual(["later"]));
  expect([await openedBy(team, lost, sleep), await openedBy(team, enrolled, sleep)]).toEqual([[], [0n, 1n]]);
});

for (const [kind, renewal] of [
  ["fast", "access"],
  ["standard", "access"],
  ["standard", "issueGrant"],
] as const) {
  test(`a ${kind} client that reads only the key stream gets each key once ${renewal} admits it again`, async (world) => {
    const team = await startTeam(world, { class: kind, encrypted: true });
    const [device, lost] = [await newDevice(team), await newDevice(team)];
    const keys = { holderKey: device.holder.publicKey, memberKey: device.member.publicKey };
    const granted = async (name: "grant" | "keyGrant") => Buffer.from((await ask(team, "alice", device))[name], "hex");
    await ask(team, "alice", lost);
    const client = await team.node.imports.remuda.connect({
      ...(await ask(team, "alice", device)),
      grant: await granted("grant"),
      renewGrant: () => (renewal === "access" ? granted("grant") : team.admin.issueGrant({ user: "alice", ...keys })),
      signer: device.holder.privateKey,
      allowLoopback: true,
      laneNames: true,
      dataKeys: undefined,
      keyStream: { memberKey: device.member, grant: await granted("keyGrant"), renewGrant: () => granted("keyGrant") },
    });
    const [{ texts }, bob] = [follow(client), await team.join("bob")];
    await team.admin.removeMember("mallory", { force: true });
    await put(bob, "one");
    await world.eventually(() => expect(texts).toEqual(["one"]));
    await team.admin.revokeGrants();
    await put(bob, "two");
    await world.eventually(() => expect(texts).toEqual(["one", "two"]));
    await put(client, "three");
    await world.eventually(() => expect(texts).toEqual(["one", "two", "three"]));
    const sleep = () => world.sleep(5_000);
    expect([await openedBy(team, lost, sleep), await openedBy(team, device, sleep)]).toEqual([[], [1n, 2n]]);
  });
}

test("devices that return together share key batches, and clients of connect(url) need none", async (world) => {
  const team = await startTeam(world, { class: "standard", encrypted: true });
  const devices = await Promise.all(Array.from({ length: 6 }, () => newDevice(team)));
  const admitAll = () => Promise.all(devices.map((device) => ask(team, "alice", device)));
  const [bob] = [await team.join("bob"), await admitAll()];
  await team.admin.revokeGrants();
  const { state } = team.owner;
  const store = state.compareAndSet.bind(state);
  let batches = 0;
  state.compareAndSet = (key, expected, value) => {
    batches += Number(value.includes("lastBatch"));
    return store(key, expected, value);
  };
  await put(bob, "under the new key");
  expect(batches).toBe(0);
  await admitAll();
  await admitAll();
  expect([1, 2]).toContain(batches);
  expect(await openedBy(team, devices[5], () => world.sleep(5_000))).toEqual([1n]);
});

test("the devices of release 0.4.0 get envelopes until the endpoint serves their user", async (world) => {
  const team = await startTeam(world, { class: "standard", encrypted: true });
  const [lost, phone, bot] = [await newDevice(team), await newDevice(team), await newDevice(team)];
  const state = JSON.parse(team.owner.state.rows.get(team.admin.streamId));
  const keysOf = (...devices: Device[]): string[] => devices.map(({ member }) => hex(member.publicKey));
  state.members = [
    { user: "alice", memberKeys: keysOf(lost, phone), isRemoved: false },
    { user: "bot", memberKeys: keysOf(bot), isRemoved: false },
  ];
  state.firstKeys = { [keysOf(phone)[0]]: 0 };
  team.owner.state.rows.set(team.admin.streamId, JSON.stringify({ ...state, version: 1, life: undefined }));
  await team.admin.revokeGrants();
  expect(await ask(team, "alice", phone, false)).toMatchObject({ dataKeys: { length: 2 }, hasAllKeys: true });
  await team.admin.revokeGrants();
  const sleep = () => world.sleep(5_000);
  expect([await openedBy(team, lost, sleep), await openedBy(team, bot, sleep)]).toEqual([[1n], [1n, 2n]]);
});

test("a member who presents another's member key changes nobody's history", async (world) => {
  const team = await startTeam(world, { class: "standard", encrypted: true });
  const device = await newDevice(team);
  const generations = async (user: string) =>
    (await ask(team, user, device, false)).dataKeys.map(({ generation }) => generation);
  expect(await generations("erin")).toEqual(["0"]);
  await team.admin.revokeGrants();
  expect(await generations("victor")).toEqual(["1"]);
  await team.admin.removeMember("victor");
  expect(await generations("erin")).toEqual(["0", "1", "2"]);
});

test("a device that loses its history keeps every later key", async (world) => {
  const team = await startTeam(world, { class: "standard", encrypted: true });
  const device = await newDevice(team);
  await ask(team, "erin", device);
  await team.admin.revokeGrants();
  await ask(team, "erin", device, false);
  await team.admin.revokeGrants();
  const { dataKeys, hasAllKeys } = await ask(team, "erin", device, false);
  expect([dataKeys.map(({ generation }) => generation), hasAllKeys]).toEqual([["1", "2"], false]);
});
