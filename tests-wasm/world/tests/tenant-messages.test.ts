/** A server reads every new message of every tenant in one loop, from one cursor. */
import { Folder } from "../support/folder.js";
import { type Portal, startPortal } from "../support/portal.js";
import { follow as followLane, put, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const SAFE = { encrypted: true, authors: true, config: { retentionMs: Infinity } };

/** One run of a new process. It dies after `limit` messages. */
async function run(portal: Portal, options = {}, limit = Infinity): Promise<string[]> {
  const seen: string[] = [];
  for await (const it of portal.admin.streamSet(portal.owner).messages({ cursor: portal.cursor, ...options })) {
    portal.cursor = it.cursor;
    if (seen.push(`${it.tenant} ${it.data}`) === limit) break;
  }
  return seen.sort();
}

/** A loop that keeps running. */
function follow(world: World, portal: Portal) {
  const bot = { seen: [] as string[], errors: [] as string[] };
  const { admin } = world.process("bot").imports;
  const loop = async () => {
    const options = { follow: true, onError: ({ code }) => bot.errors.push(code) };
    for await (const { data } of admin.streamSet(portal.owner).messages<string>(options)) bot.seen.push(data);
  };
  loop().catch(({ message }) => bot.errors.push(`ended: ${message}`));
  return bot;
}

async function migrate(portal: Portal, from: string, to: string, more = {}) {
  const target = await portal.admin.createStream({ ...portal.owner, name: to });
  return portal.admin.migrateStream({ from: await portal.streams.get(from), to: target, redirect() {}, ...more });
}

for (const kind of [SAFE, { class: "standard" as const }])
  test(`each message comes once through kills, restores and a migration: ${JSON.stringify(kind)}`, async (world) => {
    const portal = startPortal(world, kind);
    const tenants = ["a", "b", "c"];
    const sayAll = async (text: string, lane?: string) => {
      for (const tenant of tenants) await portal.say(tenant, text, lane);
      return tenants.map((tenant) => `${tenant} ${text}`);
    };
    const said = [await sayAll("one"), await sayAll("two"), await sayAll("aside", "other")].flat();
    const runs = [await run(portal, {}, 1), await run(portal, {}, 3), await run(portal)];
    expect(runs.flat().sort()).toEqual(said.sort());
    expect(await run(portal)).toEqual([]);

    const [backup, rows] = [portal.provider.folder.copy(), new Map(portal.owner.state.rows)];
    for (const round of ["first", "second"]) {
      const lost = await sayAll("lost");
      expect(await run(portal)).toEqual(lost);
      portal.provider.restart(backup);
      portal.owner.state.rows = new Map(rows);
      for (const tenant of tenants) await portal.recover(tenant);
      portal.streams = portal.admin.streamSet(portal.owner);
      expect(await run(portal)).toEqual([]);
      const later = await sayAll(round);
      expect(await run(portal)).toEqual(later);
    }

    await portal.say("a", "unread");
    await migrate(portal, "a", "a2");
    await portal.say("a2", "moved");
    expect(await run(portal)).toEqual(["a2 moved", "a2 unread"]);
    await (await portal.admin.openStream({ ...portal.owner, name: "a" })).deleteStream();
    await portal.say("a2", "later");
    expect(await run(portal)).toEqual(["a2 later"]);
  });

/** Restores a copy of the provider's folder, and keeps the state. */
async function restore(portal: Portal, backup: Folder): Promise<void> {
  portal.provider.restart(backup.copy());
  await portal.recover("a");
}

/** The messages and the gaps of one run. */
async function runWithGaps(portal: Portal, options = {}): Promise<string[]> {
  const gaps: string[] = [];
  const seen = await run(portal, { ...options, onSkip: ({ reason }) => gaps.push(reason) });
  return [...gaps, ...seen];
}

for (const kind of [SAFE, { class: "standard" as const }])
  test(`a restore repeats the messages that were handled after its backup: ${JSON.stringify(kind)}`, async (world) => {
    const portal = startPortal(world, kind);
    await portal.say("a", "1");
    const first = portal.provider.folder.copy();
    await run(portal);
    await portal.say("a", "2");
    const second = portal.provider.folder.copy();
    await portal.say("a", "lost");
    await run(portal);
    await restore(portal, second);
    expect(await runWithGaps(portal)).toEqual(["gap", "a 2"]);
    await portal.recover("a");
    expect(await runWithGaps(portal), "a recovery that has lost nothing").toEqual([]);
    await restore(portal, first);
    await migrate(portal, "a", "a2");
    await portal.say("a2", "3");
    expect(await runWithGaps(portal)).toEqual(["gap", "a2 1", "a2 3"]);
  });

test("a restore repeats a message at which the loop had failed, and nothing for another loop", async (world) => {
  const portal = startPortal(world, SAFE);
  for (const text of ["1", "2"]) await portal.say("a", text);
  await run(portal);
  const finished = portal.cursor;
  portal.cursor = null;
  await run(portal, {}, 2);
  const backup = portal.provider.folder.copy();
  await run(portal);
  await restore(portal, backup);
  expect(await runWithGaps(portal)).toEqual(["gap", "a 2"]);
  expect(await runWithGaps(portal, { cursor: finished })).toEqual([]);
});

test("a cursor of release 0.8.0 continues, and gets a gap for a restore", async (world) => {
  const portal = startPortal(world, SAFE);
  await portal.say("a", "1");
  await run(portal);
  const [head, mark] = portal.cursor.split("_");
  portal.cursor = `m1.${head.split(".")[2]}_${mark.slice(0, 148)}`;
  await portal.say("a", "2");
  const backup = portal.provider.folder.copy();
  expect(await run(portal)).toEqual(["a 2"]);
  await restore(portal, backup);
  expect(await runWithGaps(portal)).toEqual(["gap", "a 2"]);
});

test("a loop starts at the present, also across a restore", async (world) => {
  const portal = startPortal(world, SAFE);
  for (const lane of ["chat", "other"]) await portal.say("a", "old", lane);
  const loop = portal.streams.messages({ from: "now" });
  expect(await loop.next()).toMatchObject({ done: true });
  portal.cursor = loop.cursor;
  for (const tenant of ["a", "b"]) await portal.say(tenant, "new");
  const backup = portal.provider.folder.copy();
  expect(await run(portal, { from: "now" })).toEqual(["a new", "b new"]);
  await restore(portal, backup);
  expect(await runWithGaps(portal)).toEqual(["gap", "a new"]);
  expect(await refusal(run(portal, { from: "end" }))).toMatch(/^client\/invalid-argument.*`from`/s);
});

test("a running loop passes a migration, a restore and an outage", async (world) => {
  const portal = startPortal(world, SAFE);
  const said: string[] = [];
  const say = (tenant: string) => portal.say(tenant, said[said.push(`${said.length}`) - 1]);
  const bot = follow(world, portal);
  const settled = () => world.eventually(() => expect([...bot.seen].sort()).toEqual([...said].sort()), 120_000);
  for (const tenant of ["a", "a", "b"]) await say(tenant);
  await migrate(portal, "a", "a2");
  await say("a2");
  await settled();
  const backup = portal.provider.folder.copy();
  await say("b");
  await settled();
  portal.provider.kill();
  await world.sleep(5_000);
  portal.provider.restart(backup);
  await world.sleep(5_000);
  for (const tenant of ["a2", "b"]) await portal.recover(tenant);
  for (const tenant of ["a2", "b"]) await say(tenant);
  await settled();
  await world.sleep(10_000);
  expect([bot.seen.length, bot.errors]).toEqual([said.length, ["admin/unreachable"]]);
});

test("`changes` reports no target before its migration has ended", async (world) => {
  const portal = startPortal(world, SAFE);
  await portal.say("a", "one");
  await portal.changes();
  const copy = async (_, target) => {
    await (await target.append({ lane: "chat", payload: "1" })).durable;
    throw new Error("interrupted");
  };
  const targets = async () => (await portal.changes()).filter(({ tenant }) => tenant !== "a").map(({ type }) => type);
  expect(await refusal(migrate(portal, "a", "a2", { copy }))).toMatch(/interrupted/);
  expect(await targets()).toEqual([]);
  await portal.admin.cancelMigration(await portal.streams.get("a"));
  portal.cursor = null;
  expect(await targets()).toEqual([]);
  await migrate(portal, "a", "a3");
  expect(await targets()).toEqual(["tenant-reset", "lane"]);
});

test("a tenant that is being copied waits, and the others go on", async (world) => {
  const portal = startPortal(world, SAFE);
  for (const tenant of ["a", "b"]) await portal.say(tenant, "one");
  await refusal(migrate(portal, "a", "a2", { copy: () => Promise.reject(new Error("interrupted")) }));
  expect(await run(portal)).toEqual(["b one"]);
  await portal.admin.cancelMigration(await portal.streams.get("a"));
  expect(await run(portal)).toEqual(["a one"]);
});

test("a tenant that gives no answer holds up no other", async (world) => {
  const portal = startPortal(world, SAFE);
  for (const tenant of ["a", "b"]) await portal.say(tenant, tenant);
  const { streamId } = await portal.streams.get("a");
  let isBroken = true;
  world.network.wrap(portal.provider.url, (server) => ({
    ...server,
    fetch: async (request, from) =>
      isBroken && request.url.includes(streamId) ? new Response(null, { status: 500 }) : server.fetch(request, from),
  }));
  const bot = follow(world, portal);
  await world.eventually(() => expect(bot.seen).toEqual(["b"]), 60_000);
  isBroken = false;
  await world.eventually(() => expect(bot.seen).toEqual(["b", "a"]), 120_000);
});

test("a message has its author, its lane's name and a client, and `onSkip` gets the rest", async (world) => {
  const portal = startPortal(world, SAFE);
  await portal.type("a", "plan", "No message.");
  for (const text of ["bad", "good"]) await portal.say("a", text);
  const skips: string[] = [];
  const options = {
    names: () => ["chat"],
    parse: (value) => (value === "bad" ? JSON.parse("") : String(value)),
    onSkip: ({ tenant, name, reason }) => skips.push(`${tenant} ${name} ${reason}`),
  };
  for await (const { author, name, data, remuda, cursor } of portal.streams.messages(options)) {
    await (await remuda.messages("answers")).append(`${author} ${name} ${data}`);
    portal.cursor = cursor;
  }
  await (await portal.streams.get("a")).erase((await portal.positions("a", "good"))[1]);
  expect(await run(portal, options)).toEqual(["a alice chat good"]);
  expect(skips).toEqual(["a chat invalid", "a chat erased"]);
});

test("a lane without a name keeps its place through two moves", async (world) => {
  const portal = startPortal(world, SAFE);
  await portal.say("a", "named");
  const [client, laneNonce] = [await portal.join("a"), "07".repeat(32)];
  const { lane } = await (await (await portal.streams.get("a")).connect()).createLane({ laneNonce });
  await portal.say("a", "one", lane);
  await portal.say("a", "default", "0".repeat(64));
  await client.close();
  expect(await run(portal)).toEqual(["a default", "a named", "a one"]);
  for (const _ of [1, 2]) await portal.recover("a");
  await portal.say("a", "two", await (await portal.join("a")).laneId(laneNonce));
  expect(await run(portal)).toEqual(["a two"]);
});

test("a deleted tenant leaves the cursor, and a bad cursor is refused", async (world) => {
  const portal = startPortal(world);
  for (const tenant of ["a", "b"]) await portal.say(tenant, "one");
  await run(portal);
  await (await portal.streams.get("a")).deleteStream();
  await portal.say("b", "two");
  expect(await run(portal)).toEqual(["b two"]);
  expect(portal.cursor.split("_")).toHaveLength(2);
  for (const cursor of ["", "0".repeat(80), portal.cursor.slice(0, -1), 7])
    expect(await refusal(run(portal, { cursor }))).toMatch(/^client\/invalid-argument.*`cursor`/s);
});

const MOVES = {
  "a recovery": (portal: Portal) => portal.recover("a"),
  "a migration": (portal: Portal) => migrate(portal, "a", "a2"),
  "the loss of its provider"(portal: Portal) {
    portal.provider.restart(new Folder());
    return portal.recover("a", { lost: true });
  },
};

for (const kind of [SAFE, { class: "standard" as const }])
  for (const [name, move] of Object.entries(MOVES))
    test(`the owner's client reports ${name} as a change of stream: ${JSON.stringify(kind)}`, async (world) => {
      const portal = startPortal(world, kind);
      const client = await (await portal.streams.get("a")).connect();
      await put(client, "1");
      const { ended } = followLane(client);
      await move(portal);
      expect([await ended, client.status.halted.code]).toEqual(["client/stream-changed", "client/stream-changed"]);
      expect(await refusal(put(client, "2"))).toMatch(/^client\/stream-changed.*Call `connect` again/);
    });
