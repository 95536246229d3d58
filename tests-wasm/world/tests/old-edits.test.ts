/** Members do not get the edits of a document once a snapshot of them is older than the history (`spec/SNAPSHOTS.md`). */
import type { Remuda } from "remuda";
import type { Device } from "../support/device.js";
import { exported } from "../support/exports.js";
import { openDocument, put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const SECRET = "hunter2";
const DAY_MS = 86_400_000;
const WEEK_MS = 7 * DAY_MS;
const DEFAULTS = { encrypted: true, authors: true, config: { retentionMs: Infinity } };

/** Pastes the secret into a document and deletes it. */
async function leak(team: Team, name = "runbook"): Promise<void> {
  const remuda = await team.join("alice");
  const page = team.open(remuda, name, { presence: false });
  await page.whenSynced;
  await page.type("Runbook. ").whenDurable();
  await page.type(SECRET).whenDurable();
  page.doc.getText().delete(page.text.length - SECRET.length, SECRET.length);
  await page.whenArchived();
  page.doc.destroy();
  await remuda.close();
}

/** The kinds of a member's application records, with `secret` for one that shows it. */
async function readAll(world: World, remuda: Remuda, lanes: "all" | string[] = "all"): Promise<string[]> {
  const subscription = remuda.subscribe({ lanes, from: "start" });
  const kinds: string[] = [];
  const reading = (async () => {
    for await (const item of subscription)
      if (item.kind === "erased" || item.record === "application")
        kinds.push(item.payload && Buffer.from(item.payload).includes(SECRET) ? "secret" : item.kind);
  })();
  await subscription.caughtUp();
  await world.sleep(1_000);
  await remuda.close();
  await reading;
  return kinds;
}

async function start(world: World, kind: object = DEFAULTS): Promise<Team> {
  const team = await startTeam(world, kind);
  Object.assign(team.rights, { viewer: { role: "viewer" }, admin: { role: "admin" }, clerk: { readOldEdits: true } });
  return team;
}

async function migrate(team: Team, kind: object = DEFAULTS): Promise<void> {
  const { createStream, migrateStream } = team.server.imports.admin;
  const to = await createStream({ ...team.owner, ...kind, name: `copy of ${team.admin.streamId}` });
  await migrateStream({ from: team.admin, to, redirect: () => undefined });
  team.admin = to;
}

async function recover(team: Team): Promise<void> {
  team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
}

/** Opens the runbook in a new tab of a device, and returns its completeness and text. */
async function readOn(device: Device): Promise<string[]> {
  const tab = device.open();
  const page = openDocument(tab.imports, tab.imports.remuda.connect("/access"), "runbook");
  const result = [await page.whenProven(), page.text];
  await tab.close();
  return result;
}

async function secretsFor(world: World, team: Team, user: string): Promise<number> {
  return (await readAll(world, await team.join(user))).filter((kind) => kind === "secret").length;
}

test("a member reads a document's present, and admins and the owner still get its edits", async (world) => {
  const team = await start(world);
  await leak(team);
  await put(await team.join("alice"), "a message");
  expect(await readAll(world, await team.join("viewer"))).toContain("secret");
  await world.skip(WEEK_MS + 60_000);

  expect(await readAll(world, await team.join("viewer"))).toEqual(["erased", "erased", "erased", "record"]);
  for (const user of ["admin", "clerk"]) expect(await readAll(world, await team.join(user))).toContain("secret");
  expect(await readAll(world, await team.admin.connect())).toContain("secret");
  team.provider.restart();
  const viewer = await team.join("viewer");
  const page = team.open(viewer, "runbook", { presence: false });
  expect([await page.whenProven(), page.text]).toEqual(["proven", "Runbook. "]);
  const { document } = await team.node.imports.yjs.lanesOf(viewer, "runbook");
  expect(await viewer.worker.call("history", [document, ""])).toMatchObject({ batches: [] });
  expect(await readAll(world, viewer, [document])).toEqual(["erased", "erased", "erased"]);

  const options = { documents: ["runbook"], yjs: team.node.imports.Y };
  const denied = await refusal(exported(team.node.imports, await team.join("viewer"), options));
  expect(denied).toMatch(/^admission\/verb-denied.*readOldEdits/);
  expect(await exported(team.node.imports, await team.join("admin"), options)).toMatchObject({ result: "verified" });
});

test("later edits are hidden in their turn, and a device that has missed them starts from the snapshot", async (world) => {
  const team = await start(world);
  await leak(team);
  const device = team.device("ben");
  const read = (): Promise<string[]> => readOn(device);
  expect(await read()).toEqual(["proven", "Runbook. "]);
  for (let round = 0; round < 2; round++) {
    await world.skip(WEEK_MS + 60_000);
    await leak(team);
    expect((await readAll(world, await team.join("viewer"))).filter((kind) => kind === "secret")).toHaveLength(1);
  }
  await world.skip(WEEK_MS + 60_000);
  expect(await read()).toEqual(["proven", "Runbook. ".repeat(3)]);
  expect(new Set(await readAll(world, await team.join("viewer")))).toEqual(new Set(["erased"]));
});

test("an editor's snapshot does not get a chat hidden", async (world) => {
  const team = await start(world);
  const editor = await team.join("editor");
  await (await (await editor.messages("chat")).append(SECRET)).durable;
  const lane = await editor.lane("chat");
  const page = team.open(editor, { document: lane, awareness: lane }, { presence: false });
  await page.whenSynced;
  await page.type("x").whenArchived();
  await editor.close();
  await world.skip(WEEK_MS + 60_000);
  expect(await readAll(world, await team.join("viewer"))).toEqual(["secret", "erased"]);
});

test("a snapshot that was published before its proof stays provable", async (world) => {
  const team = await start(world, { ...DEFAULTS, config: { retentionMs: Infinity, fastBatchMaxRecords: 1 } });
  const writer = await team.join("writer");
  await Promise.all(Array.from({ length: 300 }, () => put(writer, "typing")));
  const page = team.open(writer, "runbook", { presence: false });
  await page.type(SECRET).whenDurable();
  page.doc.getText().delete(0, SECRET.length);
  await page.type("Runbook.").whenArchived();
  expect(page.completeness).toBe("indexed");
  page.doc.destroy();
  await writer.close();
  await world.skip(WEEK_MS + 60_000);
  const viewer = await team.join("viewer");
  const read = team.open(viewer, "runbook", { presence: false });
  expect([await read.whenProven(), read.text]).toEqual(["proven", "Runbook."]);
  expect(await readAll(world, viewer)).not.toContain("secret");
});

test("an editor whose own copy was never proven does not make the document unprovable", async (world) => {
  const team = await start(world, { ...DEFAULTS, config: { retentionMs: Infinity, fastBatchMaxRecords: 1 } });
  const alice = await team.join("alice");
  await Promise.all(Array.from({ length: 300 }, () => put(alice, "typing")));
  const own = team.open(alice, "runbook", { presence: false });
  await own.type("Runbook.").whenDurable();
  const device = team.device("ben");
  const open = () => {
    const tab = device.open();
    return { tab, page: openDocument(tab.imports, tab.imports.remuda.connect("/access"), "runbook") };
  };
  const first = open();
  await first.page.whenSynced;
  expect(first.page.completeness).toBe("indexed");
  await first.tab.close();
  await own.whenProven();
  await own.type(" Restart.").whenArchived();
  await alice.close();
  await world.skip(WEEK_MS + 60_000);
  const { page } = open();
  expect(await page.whenProven()).toBe("proven");
  await page.type("!").whenArchived();
  const read = team.open(await team.join("viewer"), "runbook", { presence: false });
  expect([await read.whenProven(), read.text]).toEqual(["proven", "Runbook. Restart.!"]);
});

test("a restored document with hidden edits is proven for members", async (world) => {
  const team = await start(world);
  await leak(team);
  await world.skip(WEEK_MS + 60_000);
  expect(await readAll(world, await team.join("viewer"))).not.toContain("secret");
  await team.server.imports.keeper.restoreDocument(team.admin, "runbook");
  const page = team.open(await team.join("viewer"), "runbook", { presence: false });
  expect([await page.whenProven(), page.text]).toEqual(["proven", "Runbook. "]);
});

test("the edits around other records are hidden, also within one batch, and those records stay", async (world) => {
  const team = await start(world);
  const alice = await team.join("alice");
  const page = team.open(alice, "runbook", { presence: false });
  await page.whenSynced;
  await page.type("Runbook. ").whenDurable();
  const { document: lane } = await team.node.imports.yjs.lanesOf(alice, "runbook");
  // The last two start like an update and like a part.
  const strays = ["a message", Uint8Array.of(0, 0, 0, 5), new Uint8Array(20).fill(1)];
  for (const payload of strays) {
    await (await alice.append({ lane, payload })).durable;
    await page.type(SECRET).whenDurable();
  }
  await (await alice.append({ lane, payload: "the last message" })).durable;
  page.doc.getText().delete("Runbook. ".length, 3 * SECRET.length);
  await page.whenArchived();
  await (await alice.append({ lane, payload: "after the last edit" })).durable;
  await world.sleep(60_000);
  await alice.close();
  await world.skip(WEEK_MS + 60_000);

  // A copy has them all in one batch.
  for (const change of [() => undefined, () => team.provider.restart(), () => migrate(team)]) {
    await change();
    expect(await readAll(world, await team.join("viewer"))).toEqual(Array(5).fill(["erased", "record"]).flat());
    const viewer = await team.join("viewer");
    const { document } = await team.node.imports.yjs.lanesOf(viewer, "runbook");
    await world.eventually(() => expect(viewer.status.connection).toBe("open"));
    const { batches } = await viewer.worker.call("history", [document, ""]);
    expect(batches.flatMap(({ records }) => records).filter(({ payload }) => payload[0] === 0)).toEqual([]);
    expect(await readOn(team.device("ben"))).toEqual(["proven", "Runbook. "]);
  }
});

for (const [name, move] of Object.entries({ migration: migrate, recovery: recover }))
  test(`hidden edits stay hidden through each ${name}, and later ones keep their date`, async (world) => {
    const team = await start(world);
    const [early, recent] = [team.device("ben"), team.device("cleo")];
    await leak(team);
    expect(await readOn(early)).toEqual(["proven", "Runbook. "]);
    await world.skip(WEEK_MS + 60_000);
    await leak(team);
    await world.skip(4 * DAY_MS);
    const [young, all] = [await secretsFor(world, team, "viewer"), await secretsFor(world, team, "admin")];
    expect(young).toBeGreaterThan(0);
    expect(young).toBeLessThan(all);
    // No snapshot has this edit.
    const alice = await team.join("alice");
    const page = team.open(alice, "runbook", { presence: false });
    await page.whenSynced;
    await page.type("End.").whenDurable();
    const { clientID } = page.doc;
    page.doc.destroy();
    await alice.close();
    const whole = ["proven", "Runbook. Runbook. End."];

    for (let copies = 0; copies < 2; copies++) {
      await move(team);
      expect(await secretsFor(world, team, "viewer")).toBe(young);
      await world.skip(DAY_MS);
    }
    await world.skip(DAY_MS + 60_000);
    expect(await secretsFor(world, team, "viewer")).toBe(0);
    const read = team.open(await team.join("viewer"), "runbook", { presence: false });
    expect([await read.whenProven(), read.text]).toEqual(whole);
    expect(read.authorOf({ client: clientID, clock: 0 })).toEqual({ user: "alice", vouchedBy: null });
    for (const device of [early, recent]) expect(await readOn(device)).toEqual(whole);
    await move(team);
    expect(await secretsFor(world, team, "viewer")).toBe(0);
    for (const device of [early, recent, team.device("dan")]) expect(await readOn(device)).toEqual(whole);
    expect(await secretsFor(world, team, "admin")).toBe(all);
    const options = { documents: ["runbook"], yjs: team.node.imports.Y };
    for (const remuda of [await team.join("admin"), await team.admin.connect()])
      expect(await exported(team.node.imports, remuda, options)).toMatchObject({ result: "verified" });
  });

for (const [name, kind] of Object.entries({ default: DEFAULTS, plain: { config: DEFAULTS.config } }))
  test(`a backup of a ${name} stream from before the hiding reveals nothing after its recovery`, async (world) => {
    const team = await start(world, kind);
    await leak(team);
    const backup = team.provider.folder.copy();
    await world.skip(WEEK_MS + 60_000);
    expect(await secretsFor(world, team, "viewer")).toBe(0);
    team.provider.restart(backup);
    await recover(team);
    expect(await secretsFor(world, team, "viewer")).toBe(0);
    expect(await readOn(team.device("ben"))).toEqual(["proven", "Runbook. "]);
  });

test("an edit in parts stays hidden in a copy that splits it again", async (world) => {
  const team = await start(world);
  const alice = await team.join("alice");
  const page = team.open(alice, "runbook", { presence: false });
  await page.whenSynced;
  await page.type(SECRET.repeat(10_000)).whenDurable();
  page.doc.getText().delete(0, page.text.length);
  await page.type("Runbook. ").whenArchived();
  await alice.close();
  await world.skip(WEEK_MS + 60_000);
  await migrate(team, { ...DEFAULTS, config: { ...DEFAULTS.config, maxMessageBytes: 8_192 } });
  expect(await secretsFor(world, team, "viewer")).toBe(0);
  expect(await readOn(team.device("ben"))).toEqual(["proven", "Runbook. "]);
});

test("a copy admits nobody before its old edits are hidden", async (world) => {
  const team = await start(world);
  await leak(team);
  await world.skip(WEEK_MS + 60_000);
  let isRefusing = true;
  world.network.wrap(team.provider.url, (server) => ({
    fetch: async (request, from) =>
      isRefusing && request.url.endsWith("/summary/hide")
        ? new Response("", { status: 503 })
        : server.fetch(request, from),
  }));
  const { createStream, migrateStream } = team.server.imports.admin;
  const to = await createStream({ ...team.owner, ...DEFAULTS, name: "copy" });
  const options = { from: team.admin, to, redirect: () => Object.assign(team, { admin: to }) };
  expect(await refusal(migrateStream(options))).toMatch(/^client\/snapshot-store/);
  expect(team.admin).not.toBe(to);
  isRefusing = false;
  await migrateStream(options);
  isRefusing = true;
  expect(await secretsFor(world, team, "viewer")).toBe(0);
});

/** Replaces the runbook's snapshot by an empty one that calls itself proven. */
async function publishEmpty(team: Team): Promise<void> {
  const mallory = await team.join("mallory");
  await team.open(mallory, "another page", { presence: false }).whenSynced;
  const { worker } = mallory;
  const { document } = await team.node.imports.yjs.lanesOf(mallory, "runbook");
  const { checkpoint, generation } = await worker.call("heads", [{ lanes: [] }]);
  const empty = Uint8Array.of(0, 0, 0, 3, ...new Uint8Array(8), 0, 0, 0);
  const file = await worker.call("sealSnapshot", [document, checkpoint.receipt, empty, generation]);
  await worker.call("putSnapshot", [document, file]);
  await mallory.close();
}

test("a false snapshot neither hides recent edits in a copy, nor reveals old ones", async (world) => {
  const team = await start(world);
  await leak(team);
  await publishEmpty(team);
  await migrate(team);
  expect(await readOn(team.device("ben"))).toEqual(["proven", "Runbook. "]);
  await leak(team);
  await world.skip(WEEK_MS + 60_000);
  await publishEmpty(team);
  await migrate(team);
  expect(await secretsFor(world, team, "viewer")).toBe(0);
  await team.server.imports.keeper.restoreDocument(team.admin, "runbook");
  expect(await readOn(team.device("cleo"))).toEqual(["proven", "Runbook. Runbook. "]);
});

test("a page of other records, or a record after each edit, does not stop the hiding", async (world) => {
  const team = await start(world, { config: { retentionMs: Infinity, fastBatchMaxRecords: 1 } });
  await leak(team);
  const alice = await team.join("alice");
  const { document: lane } = await team.node.imports.yjs.lanesOf(alice, "runbook");
  const doc = new team.node.imports.Y.Doc();
  const payloads: (string | Uint8Array)[] = Array(1_030).fill("a message");
  doc.on("update", (update) => payloads.push(Uint8Array.of(0, ...update), "a message"));
  for (let edits = 0; edits < 520; edits++) doc.getText("notes").insert(0, SECRET);
  const append = async (payload) => (await alice.append({ lane, payload, ordered: true })).durable;
  while (payloads.length > 0) await Promise.all(payloads.splice(0, 500).map(append));
  await alice.close();
  await leak(team);
  await world.skip(WEEK_MS + 60_000);
  for (const change of [() => team.admin.owner.summaries.catchUp(), () => migrate(team, { config: DEFAULTS.config })]) {
    await change();
    const kinds = await readAll(world, await team.join("viewer"));
    expect(kinds).not.toContain("secret");
    expect(kinds.filter((kind) => kind === "record")).toHaveLength(1_550);
  }
});

test("the copied edits that no snapshot covers are hidden, although nobody opens their document", async (world) => {
  const team = await start(world);
  const alice = await team.join("alice");
  const page = team.open(alice, "runbook", { presence: false });
  await page.whenSynced;
  await page.type("Runbook. ").whenArchived();
  await page.type(SECRET).whenDurable();
  page.doc.getText().delete(0, page.text.length);
  await page.whenDurable();
  page.doc.destroy();
  await alice.close();
  await migrate(team);
  await world.skip(3_600_000);
  const editor = await team.join("editor");
  await team.open(editor, "another page", { presence: false }).whenSynced;
  await world.sleep(30_000);
  await editor.close();
  await world.skip(WEEK_MS + 60_000);
  expect(await secretsFor(world, team, "viewer")).toBe(0);
});
