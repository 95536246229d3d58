/** A viewer changes nothing, and no member uses up a limit of `limits.md`. `crate/provider/tests/shares.rs` has sessions and groups. */
import type { Remuda } from "remuda";
import { intercept } from "../support/interception.js";
import { put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const CHAT = { lane: "chat" };
const QUEUE = { lane: "jobs", group: "workers" };
const KIB = 1 << 10;

/** Repeats `action` on two devices of a user in turn. Returns how often it succeeded, and the refusal that ended it. */
async function fill(team: Team, user: string, action: (client: Remuda) => Promise<unknown>): Promise<[number, string]> {
  const devices = [await team.join(user), await team.join(user)];
  for (const device of devices) await device.lanes().next();
  for (let count = 0; ; count++) {
    const outcome = await refusal(action(devices[count % 2]));
    if (outcome === "accepted") continue;
    await Promise.all(devices.map((device) => device.close()));
    return [count, outcome];
  }
}

/** A share leaves room for the other members who have connected. */
async function introduce(team: Team, user = "bystander"): Promise<void> {
  await using client = await team.join(user);
  await client.lanes().next();
}

async function startQueue(world: World, settings = {}) {
  const team = await startTeam(world, { class: "standard" });
  team.rights = { admin: { role: "admin" }, victor: { role: "viewer" } };
  const admin = await team.join("admin");
  await admin.createGroup({ ...QUEUE, ...settings });
  for (const job of ["a", "b", "c"]) await put(admin, job, QUEUE.lane);
  return { team, admin };
}

test("a viewer reads a queue, but neither leases nor changes anything", async (world) => {
  const { team, admin } = await startQueue(world);
  const { files } = team.node.imports;
  await (await admin.group(QUEUE).next()).value.reject("dead");
  const file = await files.putFile(admin, "a file", CHAT);
  const victor = await team.join("victor");
  const stored = async () => ({ ...(await team.admin.usage()), sessions: 0, ...(await victor.readGroup(QUEUE)) });
  const before = await stored();
  const { value: letter } = await victor.deadLetters(QUEUE).next();
  expect(await refusal(victor.group(QUEUE).next())).toMatch(/^provider\/verb-denied.*ACKNOWLEDGE/);
  for (const change of [
    () => letter.redrive(),
    () => victor.createGroup({ ...QUEUE, group: "mine" }),
    () => victor.updateGroup({ ...QUEUE, maxAttempts: 1 }),
    () => victor.deleteGroup(QUEUE),
    () => victor.createLane(),
    () => victor.closeLane(QUEUE.lane),
    () => put(victor, "job", QUEUE.lane),
    () => victor.send({ lane: QUEUE.lane, payload: "job" }),
    () => files.putFile(victor, "a file", CHAT),
    () => files.deleteFile(victor, file),
  ])
    expect(await refusal(change())).toMatch(/^(provider\/verb|client\/file)-denied/);
  expect(await stored()).toEqual(before);
});

test("a removal returns the member's jobs at once, and leaves the other leases", async (world) => {
  const { team, admin } = await startQueue(world, { visibilityTimeoutMs: 900_000 });
  const jobs = admin.group(QUEUE);
  const { value: own } = await jobs.next();
  const taken = (await team.join("mallory")).group(QUEUE);
  await Promise.all([taken.next(), taken.next()]);
  const startMs = world.now;
  await team.admin.removeMember("mallory");
  const returned = [(await jobs.next()).value, (await jobs.next()).value];
  const settled = await Promise.all([own, ...returned].map((job) => job.ack()));
  expect(settled.map(({ attempt }) => attempt)).toEqual([1, 2, 2]);
  expect(world.now - startMs).toBeLessThan(60_000);
});

test("a worker who settles nothing leaves a share of the leases while another member works", async (world) => {
  const { team, admin } = await startQueue(world, { maxInFlight: 10, visibilityTimeoutMs: 60_000 });
  await Promise.all(Array.from({ length: 27 }, () => put(admin, "job", QUEUE.lane)));
  const leased = async (): Promise<number> => {
    await world.sleep(5_000);
    return (await admin.readGroup(QUEUE)).leased;
  };
  const letters = admin.deadLetters(QUEUE).next();
  const hoard = async (): Promise<void> => {
    for await (const _ of (await team.join("mallory")).group(QUEUE));
  };
  for (const ended of [letters, hoard(), hoard()]) void refusal(ended);
  expect(await leased()).toBe(10);

  const alice = await team.join("alice");
  const jobs = alice.group(QUEUE);
  // Her first job waits until the leases that Mallory took alone have expired.
  await (await jobs.next()).value.ack();
  expect(await leased()).toBe(8);
  const startMs = world.now;
  for (let count = 0; count < 10; count++) await (await jobs.next()).value.ack();
  expect(world.now - startMs).toBeLessThan(30_000);
  await alice.close();
  expect(await leased()).toBe(10);
});

for (const kind of ["fast", "standard"] as const) {
  test(`lanes of a ${kind} stream have shares, which outlast a restart and end with a removal`, async (world) => {
    const team = await startTeam(world, { class: kind, config: { maxLanes: 26 } });
    await introduce(team);
    const create = (user: string) => fill(team, user, (client) => client.createLane());
    const share = expect.stringMatching(/^provider\/lane-limit-exceeded.*member's share/);
    expect([await create("mallory"), await create("trudy")]).toEqual([
      [20, share],
      [4, share],
    ]);
    team.provider.restart();
    expect(await create("mallory")).toEqual([0, share]);
    await team.admin.removeMember("mallory");
    expect(await create("alice")).toEqual([16, share]);
    await team.admin.addMember({ user: "mallory" });
    expect(await create("mallory")).toEqual([0, expect.stringMatching(/^provider\/lane-limit-exceeded/)]);
  });

  test(`records of a ${kind} stream have shares, which a removal frees`, async (world) => {
    const team = await startTeam(world, { class: kind, config: { retainedBytesLimit: 1_000 * KIB } });
    await introduce(team);
    await put(await team.join("alice"), "the lane exists");
    const payload = new Uint8Array(48 * KIB);
    const write = (user: string) =>
      fill(team, user, (client) => client.send({ ...CHAT, payload }).then(() => world.sleep(500)));
    const share = expect.stringMatching(/member's share.*records/);
    expect([await write("mallory"), await write("alice")]).toEqual([
      [16, share],
      [3, share],
    ]);
    await team.admin.removeMember("mallory");
    expect(await write("alice")).toEqual([13, share]);
  });

  test(`the append rate of a ${kind} stream has shares, and a grant's rate covers all devices`, async (world) => {
    const team = await startTeam(world, { class: kind, config: { maxAppendBytesPerSec: 100 * KIB } });
    team.rights.slow = { maxAppendBytesPerSec: 10 * KIB };
    const clients = await Promise.all(["mallory", "mallory", "alice", "slow", "slow"].map((user) => team.join(user)));
    for (const client of clients) await put(client, "");
    const outcomes = [];
    for (const sizes of [
      [70, 20, 0, 0, 0],
      [70, 0, 10, 6, 0],
      [0, 0, 0, 6, 6],
    ]) {
      await world.sleep(1_000 - (world.now % 1_000));
      const startMs = world.now;
      for (const [index, kib] of sizes.entries())
        await clients[index].send({ ...CHAT, payload: new Uint8Array(kib * KIB) });
      outcomes.push(world.now - startMs < 1_000 ? "at once" : "waits");
    }
    expect(outcomes).toEqual(["waits", "at once", "waits"]);
    const tooLarge = clients[3].send({ ...CHAT, payload: new Uint8Array(11 * KIB) });
    expect(await refusal(tooLarge)).toMatch(/^provider\/rate-limited.*grant's/);
  });
}

test("a member's devices share one rate of new lanes", async (world) => {
  const team = await startTeam(world);
  team.rights.mallory = { maxLaneCreatesPerMin: 5 };
  const devices = [await team.join("mallory"), await team.join("mallory")];
  let made = 0;
  const all = Promise.all(Array.from({ length: 12 }, (_, index) => devices[index % 2].createLane().then(() => made++)));
  await put(await team.join("alice"), "a new lane");
  await world.sleep(30_000);
  expect(made).toBe(5);
  await all;
});

test("a group on a new lane waits for the rate of new lanes", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  team.rights.admin = { role: "admin", maxLaneCreatesPerMin: 1 };
  const admin = await team.join("admin");
  await admin.createLane();
  expect((await admin.createGroup(QUEUE)).config.lane).toBe(await admin.lane(QUEUE.lane));
});

test("a stream's only writer may use all lanes and bytes, beside viewers and the owner's server", async (world) => {
  const team = await startTeam(world, { encrypted: true, config: { maxLanes: 26, retainedBytesLimit: 1_000 * KIB } });
  team.rights.victor = { role: "viewer" };
  await introduce(team, "victor");
  await introduce(team, "leaver");
  await team.admin.removeMember("leaver");
  await put(await team.admin.connect(), "from the server");
  const full = expect.not.stringContaining("member's share of the stream");
  const upload = (client: Remuda) => team.node.imports.files.putFile(client, new Uint8Array(48 * KIB), CHAT);
  expect(await fill(team, "alice", (client) => client.createLane())).toEqual([24, full]);
  expect(await fill(team, "alice", upload)).toEqual([20, full]);
});

test("an editor's device is admitted however many documents it has had", async (world) => {
  const team = await startTeam(world, { authors: true });
  const names = (week: number): string[] => Array.from({ length: 120 }, (_, index) => `week ${week} report ${index}`);
  team.rights.ada = { role: "editor", documents: names(0) };
  const [ada, older] = [await team.join("ada"), new Map(team.owner.state.rows)];
  for (let week = 1; week < 5; week++) {
    // The loss of a document would revoke the grants, which outdates the older state.
    team.rights.ada = { role: "editor", documents: Array.from({ length: week + 1 }, (_, at) => names(at)).flat() };
    await ada.renew();
  }
  await team.open(ada, names(4)[0]).type("done").whenDurable();
  // Only the provider's copy of the certificate has the later rights now.
  team.owner.state.rows = older;
  const page = team.open(await team.join("bob"), names(4)[0]);
  await page.whenSynced;
  expect([page.text, team.errors]).toEqual(["done", []]);
});

test("files have shares, and a removal deletes unfinished uploads but keeps files", async (world) => {
  const team = await startTeam(world, { config: { retainedBytesLimit: 1_000 * KIB } });
  await introduce(team);
  const [{ files }, network] = [team.node.imports, intercept(team)];
  const upload = (user: string) => fill(team, user, (client) => files.putFile(client, new Uint8Array(48 * KIB), CHAT));
  const mallory = await team.join("mallory");
  const kept = await files.putFile(mallory, "kept", CHAT);
  network.handle = async ({ route }, forward) => (/put|delete/.test(route) ? new Promise(() => {}) : forward());
  const unfinished = refusal(files.putFile(mallory, new Uint8Array(480 * KIB), CHAT));
  await world.eventually(async () => expect((await team.admin.usage()).fileBytes).toBeGreaterThan(480 * KIB));
  await mallory.close();
  await unfinished;
  // A chunk may still be on its way.
  await world.sleep(1_000);
  network.handle = null;
  const share = expect.stringMatching(/^client\/file-quota.*member's share of the stream/);
  expect([await upload("mallory"), await upload("alice")]).toEqual([
    [6, share],
    [3, share],
  ]);
  await team.admin.removeMember("mallory");
  expect((await team.admin.usage()).fileBytes).toBeLessThan(10 * 48 * KIB);
  expect(await upload("alice")).toEqual([13, share]);
  expect(await (await files.getFileBlob(await team.join("alice"), kept)).text()).toBe("kept");
});

test("snapshots have shares, which a removal frees", async (world) => {
  const team = await startTeam(world, { config: { retainedBytesLimit: 200 * KIB, retentionMs: 1_000 } });
  await introduce(team);
  let documents = 0;
  const publish = (user: string) =>
    fill(team, user, async (client) => {
      const page = team.open(client, `page ${documents++}`);
      await page.whenSynced;
      page.doc.getMap("map").set("data", Buffer.from(world.random.bytes(18 * KIB)).toString("base64"));
      await page.whenArchived().finally(() => page.destroy());
    });
  const share = expect.stringMatching(/^client\/snapshot-refused.*member's share/);
  expect([await publish("mallory"), await publish("alice")]).toEqual([
    [8, share],
    [1, share],
  ]);
  await team.admin.removeMember("mallory");
  expect(await publish("alice")).toEqual([7, share]);
});

test("a member's devices share 32 peers of a lane, which a removal dismisses", async (world) => {
  const team = await startTeam(world);
  team.rights.victor = { role: "viewer" };
  const { presence } = team.node.imports.presence;
  const devices = [await team.join("victor"), await team.join("victor")];
  const rooms = Array.from({ length: 33 }, (_, index) => presence(devices[index % 2], { ...CHAT, state: index }));
  const errors = () => rooms.flatMap(({ error }) => error?.code ?? []);
  await world.eventually(() => expect(errors()).toEqual(["client/presence-full"]));
  presence(await team.join("bob"), { ...CHAT, state: "bob" });
  const watching = presence(await team.join("alice"), CHAT);
  await world.eventually(() => expect(watching.peers.length).toBe(33));
  await team.admin.removeMember("victor");
  await world.eventually(() => expect(watching.peers.map(({ state }) => state)).toEqual(["bob"]), 5_000);
});

test("a member's devices share 256 peers of a stream", async (world) => {
  const team = await startTeam(world);
  const { presence } = team.node.imports.presence;
  const devices = await Promise.all(Array.from({ length: 5 }, () => team.join("mallory")));
  const join = (_: unknown, index: number) => presence(devices[index % 5], { lane: `lane ${index}`, state: 0 });
  const rooms = Array.from({ length: 257 }, join);
  const errors = () => rooms.flatMap(({ error }) => error?.message ?? []);
  await world.eventually(() => expect(errors()).toEqual([expect.stringContaining("256 peers in a stream")]));
  presence(await team.join("bob"), { ...CHAT, state: "bob" });
  const watching = presence(await team.join("alice"), CHAT);
  await world.eventually(() => expect(watching.peers.length).toBe(1));
});

test("a member's new devices rewrite the owner's state at most 256 times an hour, and still get their keys", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const { generateHolderKey, generateMemberKey } = team.node.imports.remuda;
  const holderKey = (await generateHolderKey()).publicKey;
  const isStored = async (user: string): Promise<boolean> => {
    const before = team.owner.state.rows.get(team.admin.streamId);
    const memberKey = (await generateMemberKey()).publicKey;
    expect((await team.admin.access({ user, role: "viewer", holderKey, memberKey })).dataKeys).toHaveLength(1);
    return team.owner.state.rows.get(team.admin.streamId) !== before;
  };
  await Promise.all(Array.from({ length: 255 }, () => isStored("victor")));
  expect([await isStored("victor"), await isStored("victor"), await isStored("vera")]).toEqual([true, false, true]);
  expect((await team.admin.members()).map(({ memberKeys }) => memberKeys.length)).toEqual([16, 1]);
});

test("a viewer's new devices add at most 256 certificates an hour to the owner's state", async (world) => {
  const team = await startTeam(world, { authors: true });
  const { generateHolderKey } = team.node.imports.remuda;
  const added = async (user: string, devices: number): Promise<number> => {
    const before = team.owner.state.rows.size;
    const admit = async () =>
      team.admin.access({ user, role: "viewer", holderKey: (await generateHolderKey()).publicKey });
    await Promise.all(Array.from({ length: devices }, admit));
    return team.owner.state.rows.size - before;
  };
  expect([await added("victor", 260), await added("vera", 1)]).toEqual([256, 1]);
  team.rights.victor = { role: "viewer" };
  await (await (await team.join("alice")).messages("chat")).append("signed");
  const messages = await (await team.join("victor")).messages("chat");
  expect((await messages[Symbol.asyncIterator]().next()).value).toMatchObject({ data: "signed", author: "alice" });
  await world.skip(3_600_000);
  expect(await added("victor", 1)).toBe(1);
});
