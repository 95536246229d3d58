/** Readers and producers continue in a successor stream where they were. */
import { createHash } from "node:crypto";
import { cpSync } from "node:fs";
import { join } from "node:path";
import type { Subscription } from "remuda";
import { routeOf } from "../lies/answers.js";
import { Folder } from "../support/folder.js";
import { follow, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const idOf = (text: string) => createHash("sha256").update(text).digest("hex");
const send = async (client, payload: string, lane = "chat") =>
  (await client.append({ lane, payload, messageId: idOf(payload) })).durable;

const visitOn = (device) => async (task) => {
  const tab = device.open();
  await task(await tab.imports.remuda.connect("/access"));
  await tab.close();
};

async function start(world: World, kind: object) {
  const team = await startTeam(world, kind);
  const { createStream, migrateStream, recoverStream } = team.server.imports.admin;
  let moves = 0;
  return Object.assign(team, {
    /** A client that keeps its storage between starts. */
    stored: (user: string) => team.join(user, { storage: { path: join(world.folder, user) } }),
    async recover() {
      team.admin = (await recoverStream({ ...team.owner, confirm: () => true })).stream;
    },
    async migrate() {
      const to = await createStream({ ...team.owner, ...kind, name: `move ${++moves}` });
      await migrateStream({ from: team.admin, to, redirect: () => (team.admin = to) });
    },
  });
}

/** An application that stores the last item that it has handled. */
class Reader {
  after = 0n;

  constructor(readonly options: object) {}

  /** Handles items through the text `last`. A gap shows with the ids that it names. */
  async read(client, last: string, { prunes = false } = {}): Promise<unknown[]> {
    const subscription = client.subscribe({ lanes: ["chat", "side"], ...this.options, after: this.after });
    const seen = [];
    for await (const item of subscription) {
      expect(item.item).toBeGreaterThan(this.after);
      this.after = item.item;
      if (item.kind === "gap") seen.push(item.lost?.map(({ messageId }) => messageId) ?? "gap");
      if (item.record === "application") seen.push(new TextDecoder().decode(item.payload));
      if (seen.at(-1) === last) break;
    }
    if (prunes) await subscription.prune({ through: this.after });
    return seen;
  }

  open(client): Promise<boolean> {
    return client.subscribe({ lanes: ["chat", "side"], ...this.options }).caughtUp();
  }
}

for (const streamClass of process.env.REMUDA_FULL ? ["standard", "fast"] : ["fast"]) {
  test(`readers and a producer of a ${streamClass} stream follow a recovery and two migrations`, async (world) => {
    const team = await start(world, { class: streamClass, encrypted: true, authors: streamClass === "fast" });
    let writer = await team.stored("writer");
    for (const lane of ["chat", "side"]) await put(writer, "before the readers", lane);
    let client = await team.stored("reader");
    const [behind, latest] = [new Reader({ from: "start" }), new Reader({ from: { last: 1 } })];
    const [now, idle] = [new Reader({ from: "now" }), new Reader({ from: "now", lanes: ["quiet"] })];
    await put(writer, "too early", "quiet");
    // Without an `after`, this reader would start at the latest stored record, which may already be "d".
    await latest.read(client, "before the readers");
    await Promise.all([now, idle].map((reader) => reader.open(client)));
    for (const text of "abcd") await send(writer, text, text === "b" ? "side" : "chat");
    await behind.read(client, "a");
    await latest.read(client, "c");
    await now.read(client, "d", { prunes: true });
    await client.close();
    await send(writer, "e", "side");
    await put(writer, "first", "quiet");
    // Another member may use the same id.
    await (await (await team.join("other")).append({ lane: "chat", payload: "f", messageId: idOf("a") })).durable;
    await writer.close();

    await team.recover();
    writer = await team.stored("writer");
    for (const text of "dg") await send(writer, text);
    await writer.close();
    client = await team.stored("reader");
    expect((await behind.read(client, "f")).join("")).toBe("bcdef");
    expect((await latest.read(client, "g")).join("")).toBe("defg");
    expect((await now.read(client, "e")).filter((it) => it !== "gap")).toEqual(["e"]);
    expect(await idle.read(client, "first")).toEqual(["first"]);
    await client.close();

    await team.migrate();
    await team.migrate();
    writer = await team.stored("writer");
    for (const text of "agh") await send(writer, text);
    client = await team.stored("reader");
    expect(await behind.read(client, "h", { prunes: true })).toEqual(["g", "h"]);
    expect(await latest.read(client, "h")).toEqual(["h"]);
    expect(await now.read(client, "h")).toEqual(["f", "g", "h"]);
    const all = await new Reader({ from: "start" }).read(await team.join("newcomer"), "h");
    expect(all.slice(2).join("")).toBe("abcdefgh");
    await Promise.all([client.close(), writer.close()]);

    await team.migrate();
    await send(await team.stored("writer"), "i");
    behind.after = 0n;
    expect(await behind.read(await team.stored("reader"), "i"), "pruned items stay pruned").toEqual(["i"]);
  });
}

for (const streamClass of ["standard", "fast"]) {
  test(`a reader of a ${streamClass} stream that was ahead of the backup is told what is lost`, async (world) => {
    const team = await start(world, { class: streamClass });
    let [client, writer] = [await team.stored("reader"), await team.stored("writer")];
    const [ahead, behind] = [new Reader({}), new Reader({})];
    await put(writer, "makes the lane", "side");
    await ahead.open(client);
    await send(writer, "a");
    await send(writer, "b");
    const backup = team.provider.folder.copy();
    for (const text of "cde") await send(writer, text);
    await ahead.read(client, "e");
    await behind.read(client, "a");
    await Promise.all([client.close(), writer.close()]);
    team.provider.restart(backup);
    // These take the places of lost records.
    const early = await team.join("early");
    for (const text of "xy") await send(early, text);
    await team.recover();

    [client, writer] = [await team.stored("reader"), await team.stored("writer")];
    for (const text of "bcz") await send(writer, text);
    const lost = [..."cde"].map(idOf);
    expect(await ahead.read(client, "z")).toEqual([lost, ..."xycz"]);
    expect(await behind.read(client, "z")).toEqual([lost, ..."bxycz"]);
  });

  test(`a reader of the last records of a ${streamClass} stream is told what each restore has lost`, async (world) => {
    const team = await start(world, { class: streamClass });
    const options = { lanes: ["chat"], from: { last: 2 } };
    const readLast = (client, last: string) => new Reader(options).read(client, last);
    let client = await team.stored("reader");
    for (const text of "abc") await send(client, text);
    for (const lost of "de") {
      const backup = team.provider.folder.copy();
      await send(client, lost);
      await readLast(client, lost);
      await client.close();
      team.provider.restart(backup);
      await team.recover();
      client = await team.stored("reader");
      expect(await readLast(client, "c")).toEqual([[idOf(lost)], "b", "c"]);
    }
    const subscription = client.subscribe(options);
    const { value: gap } = await subscription[Symbol.asyncIterator]().next();
    expect(await subscription.loadEarlier(1, { before: gap.item })).toMatchObject([{ messageId: idOf("a") }]);
    for (const text of "fg") await send(client, text);
    await readLast(client, "g");
    expect(await readLast(client, "g")).toEqual(["f", "g"]);
    await client.close();
    await team.recover();
    expect(await readLast(await team.stored("reader"), "g"), "nothing was lost").toEqual(["f", "g"]);
  });
}

test("a reader continues in a second successor of one backup, and is told of a lost provider", async (world) => {
  const team = await start(world, {});
  const { recoverStream } = team.server.imports.admin;
  const reader = new Reader({ lanes: ["chat"] });
  /** Writes the texts while the reader is away, and returns what it then reads. */
  const exchange = async (texts: string) => {
    const writer = await team.join("writer");
    for (const text of texts) await send(writer, text);
    const client = await team.stored("reader");
    const seen = await reader.read(client, texts.at(-1));
    await Promise.all([client.close(), writer.close()]);
    return seen;
  };
  await put(await team.join("writer"), "before the reader");
  const first = await team.stored("reader");
  await reader.open(first);
  await first.close();
  expect(await exchange("ab")).toEqual([..."ab"]);
  const backup = team.provider.folder.copy();
  const rows = new Map(team.owner.state.rows);
  await team.recover();
  await send(await team.join("writer"), "c");
  const client = await team.stored("reader");
  for await (const item of client.live({ lanes: ["chat"], after: reader.after })) {
    expect(item.messageId).toBe(idOf("c"));
    break;
  }
  await client.close();

  team.provider.restart(backup);
  team.owner.state.rows = rows;
  await team.recover();
  expect(await exchange("d")).toEqual(["d"]);

  team.provider.restart(new Folder());
  team.admin = (await recoverStream({ ...team.owner, lost: true, confirm: () => true })).stream;
  expect(await exchange("e")).toEqual([[..."abd"].map(idOf), "e"]);
});

test("an append whose answer was lost is not repeated in the successor", async (world) => {
  const team = await start(world, { class: "standard" });
  const writer = await team.stored("writer");
  await put(writer, "first");
  team.node.link.stall(1_000, ["down"]);
  const ticket = await writer.append({ lane: "chat", payload: "once", messageId: idOf("once") });
  await world.sleep(500);
  expect(ticket.state).toBe("sent");
  cpSync(join(world.folder, "writer"), join(world.folder, "crashed"), { recursive: true });
  await ticket.durable;
  await writer.close();
  await team.migrate();
  const restarted = await team.join("writer", { storage: { path: join(world.folder, "crashed") } });
  for (const text of ["once", "last"]) await send(restarted, text);
  expect(await new Reader({ lanes: ["chat"] }).read(restarted, "last")).toEqual(["first", "once", "last"]);
});

test("an append whose answer was lost does not return once its copy has expired", async (world) => {
  const team = await start(world, { class: "standard" });
  const device = team.device("alice");
  const visit = visitOn(device);
  await visit(async (client) => {
    await put(client, "first");
    device.link.stall(1_000, ["down"]);
    const ticket = await client.append({ lane: "chat", payload: "once" });
    await world.sleep(500);
    expect(ticket.state).toBe("sent");
  });
  await team.migrate();
  await visit((client) => put(client, "second"));
  await world.skip(40 * 86_400_000);
  await put(await team.join("bob"), "later");
  await world.sleep(120_000);
  await visit((client) => put(client, "last"));
  const reader = new Reader({ lanes: ["chat"], from: { last: 2 } });
  expect(await reader.read(await team.join("carol"), "last")).toEqual(["later", "last"]);
});

for (const state of ["queued", "sent"]) {
  test(`a ${state} append of a fast stream is one record after two recoveries and further starts`, async (world) => {
    const team = await start(world, { encrypted: true });
    const device = team.device("alice");
    const visit = visitOn(device);
    await visit(async (client) => {
      await put(client, "first");
      if (state === "sent") device.link.stall(3_000, ["down"]);
      else device.link.cut();
      await world.sleep(1_000);
      const ticket = await client.append({ lane: "chat", payload: "once" });
      await world.sleep(1_000);
      expect(ticket.state).toBe(state);
    });
    device.link.restore();
    await world.sleep(5_000);
    for (const text of ["second", "third"]) {
      await team.recover();
      await visit((client) => put(client, text));
    }
    await visit((client) => put(client, "last"));
    const reader = new Reader({ lanes: ["chat"], from: "start" });
    expect(await reader.read(await team.join("bob"), "last")).toEqual(["first", "once", "second", "third", "last"]);
  });
}

test("appends that one start has carried to a successor are not carried to the next", async (world) => {
  const team = await start(world, { encrypted: true });
  const device = team.device("alice");
  const connect = () => device.open().imports.remuda.connect("/access");
  const old = await connect();
  await put(old, "first");
  await team.recover();
  await world.eventually(() => expect(old.status.halted?.code).toBe("client/stream-changed"));
  const texts = [..."abcdefgh"];
  for (const payload of texts) await old.append({ lane: "chat", payload });
  await put(await connect(), "second");
  await team.recover();
  await put(await connect(), "last");
  const reader = new Reader({ lanes: ["chat"], from: "start" });
  expect(await reader.read(await team.join("bob"), "last")).toEqual(["first", ...texts, "second", "last"]);
});

for (const move of ["recover", "migrate"]) {
  test(`appends that two tabs make all through a call of ${move} are one record each`, async (world) => {
    const team = await start(world, { encrypted: true });
    const device = team.device("alice");
    const connect = () => device.open().imports.remuda.connect("/access");
    const clients = [await connect(), await connect()];
    await put(clients[0], "first");
    // Some appends are then unanswered at each step of the move.
    device.link.latencyMs = [50, 200];
    const stored = ["first"];
    let isMoving = true;
    const moving = world
      .sleep(500)
      .then(() => team[move]())
      .finally(() => (isMoving = false));
    for (; isMoving; await world.sleep(60)) {
      const payload = `${stored.length}`;
      await clients[stored.length % 2].append({ lane: "chat", payload });
      stored.push(payload);
    }
    await moving;
    await world.eventually(() => expect(clients[0].status.halted?.code).toBe("client/stream-changed"));
    await put((await Promise.all([connect(), connect()]))[0], "last");
    const reader = new Reader({ lanes: ["chat"], from: "start" });
    expect(await reader.read(await team.join("bob"), "last")).toEqual([...stored, "last"]);
  });
}

test("a page continues after its last item, and pages back from there", async (world) => {
  const team = await start(world, {});
  const device = team.device("alice");
  let [tab, after] = [device.open(), 0n];
  let chat: Subscription;
  const open = async () => {
    tab = await tab.reload();
    chat = (await tab.imports.remuda.connect("/access")).subscribe({ lanes: ["chat"], after });
    await chat.caughtUp();
  };
  const write = async (texts: string) => {
    const bob = await team.join("bob");
    for (const text of texts) await put(bob, text);
    await bob.close();
  };
  const readThrough = async (last: string) => {
    let texts = "";
    for await (const item of chat) {
      after = item.item;
      if (item.kind !== "transition") texts += item.payload ? new TextDecoder().decode(item.payload) : item.kind;
      if (texts.endsWith(last)) return texts;
    }
  };
  await write("a");
  await open();
  await write("bc");
  expect(await readThrough("b")).toBe("b");
  await tab.close();
  await write("d");
  await team.recover();
  await write("e");
  await open();
  expect(await readThrough("e")).toBe("cde");
  await open();
  const earlier = () => chat.loadEarlier(9).then((all) => all.map((it) => new TextDecoder().decode(it.payload)));
  expect((await earlier()).join("")).toBe("abcde");
});

for (const [streamClass, isReloaded, obstacle] of [
  ["fast", false, "an outage"],
  ["standard", true, "an outage"],
  ["standard", false, "refused ranges"],
]) {
  test(`an unanswered append of a ${streamClass} stream and later ones wait for its lookup through ${obstacle}`, async (world) => {
    const team = await start(world, { class: streamClass, encrypted: true });
    const device = team.device("alice");
    let tab = device.open();
    let client = await tab.imports.remuda.connect("/access");
    const append = (payload: string) => client.append({ lane: "chat", payload });
    await put(client, "first");
    device.link.stall(3_000, ["down"]);
    const once = await append("once");
    await world.sleep(1_000);
    expect(once.state).toBe("sent");
    device.link.cut();
    await append("unsent");
    await tab.close();
    await team.recover();

    device.link.restore();
    let refusesRanges = obstacle === "refused ranges";
    if (!refusesRanges) device.link.cut(team.provider.url);
    world.network.wrap(team.provider.url, (server) => ({
      fetch: async (request, from) =>
        refusesRanges && routeOf(request.url) === "range"
          ? new Response(null, { status: 404 })
          : server.fetch(request, from),
    }));
    for (const payload of isReloaded ? ["second", "third"] : ["second"]) {
      tab = await tab.reload();
      client = await tab.imports.remuda.connect("/access");
      await append(payload);
      await world.sleep(30_000);
    }
    device.link.restore();
    refusesRanges = false;
    await put(client, "last");
    const reader = new Reader({ lanes: ["chat"], from: "start" });
    const later = isReloaded ? ["second", "third"] : ["second"];
    expect(await reader.read(await team.join("bob"), "last")).toEqual(["first", "once", "unsent", ...later, "last"]);
  });
}

test("the search for a copy is reported while it is refused, and outlasts the tab that leads", async (world) => {
  const team = await start(world, { encrypted: true, authors: true });
  const device = team.device("alice");
  await visitOn(device)(async (client) => {
    await put(client, "first");
    device.link.stall(3_000, ["down"]);
    await client.append({ lane: "chat", payload: "once" });
    await world.sleep(1_000);
  });
  await world.sleep(5_000);
  await team.recover();

  let refusesRanges = true;
  world.network.wrap(team.provider.url, (server) => ({
    fetch: async (request, from) =>
      refusesRanges && routeOf(request.url) === "range"
        ? new Response(null, { status: 404 })
        : server.fetch(request, from),
  }));
  const leader = device.open();
  await leader.imports.remuda.connect("/access");
  const follower = await device.open().imports.remuda.connect("/access");
  const failures = [];
  follower.addEventListener("failure", ({ detail }) => failures.push(detail.failure.code));
  const last = await follower.append({ lane: "chat", payload: "last" });
  await world.sleep(10_000);
  await leader.close();
  await world.sleep(10_000);
  expect([last.state, [...new Set(failures)]]).toEqual(["queued", ["client/range-read"]]);
  refusesRanges = false;
  await last.durable;
  const reader = new Reader({ lanes: ["chat"], from: "start" });
  expect(await reader.read(await team.join("bob"), "last")).toEqual(["first", "once", "last"]);
});

test("a client follows a migration whose source was restored before it closed", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const { createStream, migrateStream } = team.server.imports.admin;
  const tab = team.device("ada").open();
  const client = await tab.imports.remuda.connect("/access");
  await send(client, "before");
  tab.device.setOnline(false);
  const backup = team.provider.folder.copy();
  const to = await createStream({ ...team.owner, encrypted: true, node: world.provider().url, name: "moved" });
  const redirect = () => {
    team.admin = to;
    team.provider.restart(backup);
  };
  await migrateStream({ from: team.admin, to, redirect });
  tab.device.setOnline(true);
  await world.eventually(() => expect(client.status.halted?.code).toBe("client/stream-changed"));
});

test("appends that wait behind one of a lost history go out in order after a recovery", async (world) => {
  const team = await start(world, { config: { fastBatchMaxMs: 1_000 } });
  const { provider } = team;
  await put(await team.join("bot"), "before");
  const snapshot = provider.folder.copy();
  provider.restart();
  provider.restart();
  let writer = await team.stored("writer");
  await writer.append({ lane: "chat", payload: "acknowledged" });
  await world.eventually(() => expect(writer.status.outbox.provisional).toBe(1));
  provider.kill();
  await writer.close();
  provider.restart(snapshot);

  writer = await team.stored("writer");
  await writer.subscribe({ lanes: ["chat"], from: "start" }).caughtUp();
  await writer.append({ lane: "chat", payload: "queued" });
  await world.sleep(60_000);
  expect(writer.status.outbox).toMatchObject({ provisional: 1, queued: 1, failed: 0 });

  await writer.close();
  await team.recover();
  await team.stored("writer");
  const { texts } = follow(await team.join("reader"), "chat", { from: "start" });
  await world.eventually(() => expect(texts).toEqual(["before", "acknowledged", "queued"]));
});

for (const move of ["recover", "migrate"]) {
  test(`the owner's client that appends all through a call of ${move} names the change`, async (world) => {
    const team = await start(world, { encrypted: true, authors: true });
    const owner = await team.admin.connect();
    await Promise.all(Array.from({ length: 300 }, (_, number) => put(owner, `${number}`)));
    const append = async () => {
      for (;;) await put(owner, "more");
    };
    const appending = append().catch(({ code }) => code);
    await team[move]();
    expect(await appending).toBe("client/stream-changed");
  });
}
