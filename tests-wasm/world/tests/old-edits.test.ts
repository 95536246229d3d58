/** Members do not get the edits of a document once a snapshot of them is older than the history (`spec/SNAPSHOTS.md`). */
import type { Remuda } from "remuda";
import { exported } from "../support/exports.js";
import { openDocument, put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const SECRET = "hunter2";
const WEEK_MS = 7 * 86_400_000;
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
  const read = async (): Promise<string[]> => {
    const tab = device.open();
    const page = openDocument(tab.imports, tab.imports.remuda.connect("/access"), "runbook");
    const result = [await page.whenProven(), page.text];
    await tab.close();
    return result;
  };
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
  expect(await readAll(world, await team.join("viewer"))).toEqual(["secret", "record"]);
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

for (const [name, kind] of Object.entries({ default: DEFAULTS, plain: { config: DEFAULTS.config } }))
  test(`the edits of a copied ${name} document are hidden, although nobody opens it`, async (world) => {
    const team = await start(world, kind);
    await leak(team);
    const { createStream, migrateStream } = team.server.imports.admin;
    const to = await createStream({ ...team.owner, ...kind, name: "copy" });
    await migrateStream({ from: team.admin, to, redirect: () => undefined });
    team.admin = to;
    await world.skip(3_600_000);
    const editor = await team.join("editor");
    await team.open(editor, "another page", { presence: false }).whenSynced;
    await world.sleep(30_000);
    await editor.close();
    await world.skip(WEEK_MS + 60_000);
    expect(await readAll(world, await team.join("viewer"))).not.toContain("secret");
  });
