/** The costs of reading a tenant with much typing behind it. `docs/performance.md` has them at larger ages. */
import type { Remuda } from "remuda";
import { readThrough, startAged, textsOf } from "../support/aged.js";
import type { Device } from "../support/device.js";
import { exported } from "../support/exports.js";
import type { Link } from "../support/network.js";
import { follow, openDocument, refusal, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const BATCHES = 300;
/** A visit without any batch of another lane. The outline of `BATCHES` exceeds it. */
const VISIT_BYTES = 12_000;
const OUTLINE_BYTES = 80;
const TRANSITION_BYTES = 500;
const LATEST = { from: { last: 50 } };

async function bytesOf({ link }: { link: Link }, work: () => Promise<unknown>): Promise<number> {
  const before = link.bytes.down;
  await work();
  return link.bytes.down - before;
}

/** The download of a page that connects, works and closes. */
async function visit(device: Device, work: (remuda: Remuda, imports) => Promise<unknown>): Promise<number> {
  const tab = device.open();
  const bytes = await bytesOf(device, async () => work(await tab.imports.remuda.connect("/access"), tab.imports));
  await tab.close();
  return bytes;
}

test("logs, chats and documents cost the same after much typing", async (world) => {
  const { team, writer, say, type } = await startAged(world);
  const device = team.device("ada");
  const notes = team.open(writer, "notes", { presence: false });
  await notes.type("Open from 9").whenArchived();
  notes.doc.destroy();
  await say("chat", "old");
  await visit(device, (remuda) => readThrough(remuda, "chat", "old", LATEST));
  team.provider.restart();
  await type(BATCHES);
  for (const lane of ["log 1", "log 2", "log 3", "chat"]) await say(lane, "new");

  const read = async (remuda: Remuda, lane: string, options = {}): Promise<void> =>
    expect((await readThrough(remuda, lane, "new", options)).at(-1).assurance).toBe("lane-set");
  const first = await visit(device, (remuda) => Promise.all([read(remuda, "log 1"), read(remuda, "log 2")]));
  expect(first).toBeLessThan(VISIT_BYTES);
  expect(await visit(device, (remuda) => read(remuda, "log 3"))).toBeLessThan(VISIT_BYTES);
  const inSession = await visit(device, async (remuda) => {
    await world.sleep(2_000);
    await read(remuda, "chat", LATEST);
  });
  expect(inSession).toBeLessThan(VISIT_BYTES);
  const document = await visit(device, async (remuda, imports) => {
    const page = openDocument(imports, remuda, "notes", { presence: false });
    expect([await page.whenProven(), page.text]).toEqual(["proven", "Open from 9"]);
  });
  expect(document).toBeLessThan(VISIT_BYTES);
});

test("a lane has the items of a replay across restarts, and its recording verifies", async (world) => {
  const { team, say, type } = await startAged(world);
  for (const [round, restarts] of [1, 3, 1].entries()) {
    for (let left = restarts; left > 0; left--) {
      team.provider.restart();
      await world.sleep(10_000);
    }
    await type(20);
    if (round !== 1) await say("log", `entry ${round}`);
  }
  const unwrap = world.network.wrap(team.provider.url, (server) => ({
    // Without its query string, a range has every batch.
    fetch: (request, from) =>
      server.fetch(Object.defineProperty(request, "url", { value: request.url.replace("?summary", "") }), from),
  }));
  const replayed = await readThrough(await team.join("guest"), "log", "entry 2");
  unwrap();
  expect(replayed.filter(({ kind }) => kind === "transition")).toHaveLength(4);
  const bytes = await visit(team.device("ada"), async (remuda) =>
    expect(await readThrough(remuda, "log", "entry 2")).toEqual(replayed),
  );
  expect(bytes).toBeLessThan(VISIT_BYTES + TRANSITION_BYTES * 5);

  const recorded = (await team.join("auditor")).subscribe({ lanes: ["log"], from: "start" });
  const stop = await recorded.record();
  await recorded.caughtUp();
  expect(await team.node.imports.verify.audit((await stop()).file)).toMatchObject({
    verdict: "consistent",
    records: 2,
  });
});

test("a grant of one lane jumps from the start, on resuming and after an outage, also under `prove: false`", async (world) => {
  const { team, say, type } = await startAged(world);
  team.rights.ada = { lanes: ["log"] };
  const device = team.device("ada");
  for (const text of ["first", "second"]) {
    await type(40);
    await say("log", text);
    const bytes = await visit(device, async (remuda) =>
      expect((await readThrough(remuda, "log", text, { prove: false })).at(-1).assurance).toBe("lane-set"),
    );
    expect(bytes).toBeLessThan(VISIT_BYTES);
  }
  const remuda = await device.open().imports.remuda.connect("/access");
  const { texts } = follow(remuda, "log", { from: "start", prove: false });
  await world.sleep(2_000);
  device.setOnline(false);
  await type(40);
  await say("log", "third");
  await team.join("visitor");
  const bytes = await bytesOf(device, () => {
    device.setOnline(true);
    return world.eventually(() => expect(texts).toEqual(["first", "second", "third"]));
  });
  expect(bytes).toBeLessThan(VISIT_BYTES);

  expect(await refusal(readThrough(remuda, "log", "third", { prove: "no" }))).toMatch(/`prove` must be/);
});

test("a lane that fills several pages jumps in each of them", async (world) => {
  const { team, say, type } = await startAged(world);
  const texts = ["a", "b", "c"].map((letter) => letter.repeat(140_000));
  for (const text of texts) {
    await type(text === texts[2] ? 130 : 10);
    await say("log", text);
  }
  const bytes = await visit(team.device("reader"), async (remuda) =>
    expect(textsOf(await readThrough(remuda, "log", texts[2]))).toEqual(texts),
  );
  expect(bytes - texts.join("").length).toBeLessThan(2 * VISIT_BYTES);
});

test("lanes and documents skip after the gap of expired records", async (world) => {
  const { team, say, type } = await startAged(world, { retentionMs: 3_600_000 });
  await say("log", "expired");
  await world.skip(2 * 3_600_000);
  await world.eventually(async () => expect(Number((await team.admin.usage()).recordBytes)).toBe(0));
  await type(60);
  await say("log", "retained");
  const bytes = await visit(team.device("ada"), async (remuda) => {
    const items = await readThrough(remuda, "log", "retained");
    expect([items[0].kind, textsOf(items)]).toEqual(["gap", ["retained"]]);
  });
  expect(bytes).toBeLessThan(VISIT_BYTES + OUTLINE_BYTES * 60);
  const read = () => team.server.imports.keeper.readDocument(team.admin, "notes").then(() => world.sleep(1_000));
  expect(await bytesOf(team.server, read)).toBeLessThan(VISIT_BYTES + OUTLINE_BYTES * 60);
});

test("a server proves a stretch once, for all its reads and edits", async (world) => {
  const { team, writer, type } = await startAged(world);
  const { readDocument, editDocument } = team.server.imports.keeper;
  await type(BATCHES);
  // This snapshot is published before its proof, so it does not say which batches it has.
  const notes = team.open(writer, "notes", { presence: false });
  await notes.type("Open from 9").whenArchived();
  expect(notes.completeness).toBe("indexed");
  notes.doc.destroy();
  const read = async (): Promise<void> =>
    expect((await readDocument(team.admin, "notes")).getText().toJSON()).toBe("Open from 9");
  expect(await bytesOf(team.server, read)).toBeLessThan(VISIT_BYTES + OUTLINE_BYTES * BATCHES);
  expect(await bytesOf(team.server, read)).toBeLessThan(VISIT_BYTES);
  expect(await bytesOf(team.server, () => readDocument(team.admin, "unwritten"))).toBeLessThan(VISIT_BYTES);
  for (let round = 0; round < 20; round++) {
    const edit = () => editDocument(team.admin, "notes", (doc) => doc.getMap("a").set("b", `${round}`.repeat(1_000)));
    expect(await bytesOf(team.server, edit)).toBeLessThan(30_000);
  }
  await type(100);
  expect(await bytesOf(team.server, read)).toBeLessThan(30_000 + OUTLINE_BYTES * 100);
});

/** Returns a signal that aborts a second after the next request of a route. That request gets no answer. */
function abortDuring(world: World, team: Team, route: string): AbortSignal {
  const controller = new AbortController();
  const unwrap = world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      if (!request.url.endsWith(`/${route}`)) return server.fetch(request, from);
      unwrap();
      await world.sleep(1_000);
      controller.abort(new Error("the caller gave up"));
      return new Promise<never>(() => undefined);
    },
  }));
  return controller.signal;
}

test("a durable edit succeeds although its signal aborts during the snapshot", async (world) => {
  const { team } = await startAged(world);
  const { readDocument, editDocument } = team.server.imports.keeper;
  const signal = abortDuring(world, team, "put");
  const text = "a".repeat(9_000);
  const result = await editDocument(team.admin, "notes", (doc) => doc.getMap("a").set("b", text), { signal });
  expect([result, signal.aborted]).toEqual([text, true]);
  expect((await readDocument(team.admin, "notes")).getMap("a").get("b")).toBe(text);
});

test("a server's read does not wait for the outline of an aborted one", async (world) => {
  const { team, type } = await startAged(world);
  const { readDocument } = team.server.imports.keeper;
  await type(2);
  const signal = abortDuring(world, team, "outline");
  expect(await refusal(readDocument(team.admin, "notes", { signal }))).toBe("the caller gave up");
  const startMs = world.clock.now;
  await readDocument(team.admin, "notes");
  expect(world.clock.now - startMs).toBeLessThan(2_000);
});

test("heads and unread marks do not grow with the typing, and an export proves each batch", async (world) => {
  const { team, say, type } = await startAged(world);
  const device = team.device("ada");
  await say("log", "entry");
  await type(60);
  const heads = await visit(device, async (remuda, { yjs }) => {
    await world.sleep(1_000);
    await yjs.documentHeads(remuda, [(await yjs.lanesOf(remuda, "notes")).document]);
  });
  expect(heads).toBeLessThan(VISIT_BYTES);
  const { name: tenant, ...owner } = team.owner;
  const unread = team.server.imports.admin.streamSet(owner).unreadHandler({ authorize: () => ({ user: "ada" }) });
  team.server.serve("https://unread.example", unread);
  const marks = await bytesOf(team.server, async () => {
    const asked = [{ tenant, lane: "log", position: null }];
    const states = await team.node.imports.remuda.fetchUnread("https://unread.example", asked);
    expect(states).toMatchObject([{ isUnread: true }]);
  });
  expect(marks).toBeLessThan(VISIT_BYTES);
  const file = await visit(device, async (remuda, imports) =>
    expect((await exported(imports, remuda, { lanes: ["log"] })).texts).toEqual(["entry"]),
  );
  expect(file).toBeLessThan(VISIT_BYTES + 500 * 60);
});
