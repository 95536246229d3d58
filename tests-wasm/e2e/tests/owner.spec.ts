/** One member cannot destroy the work of others, and the owner can restore and delete it. */
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { Remuda } from "remuda";
import { createStream, deleteStream, listStreams, openStream } from "remuda/admin";
import { lanesOf } from "remuda/yjs";
import { readDocumentAt, restoreDocument } from "remuda/yjs/keeper";
import * as Y from "yjs";
import { put, refusal } from "../support/hosted.js";
import { documented, startOwned } from "../support/owner.js";
import { expect, REMUDA, test } from "../support/programs.js";

/** A snapshot's content with one update, as `spec/SNAPSHOTS.md` describes it. */
function contentOf(doc: Y.Doc): Uint8Array {
  const [update, header] = [Y.encodeStateAsUpdate(doc), Buffer.alloc(13)];
  header.writeUint32BE(update.length + 1);
  return Buffer.concat([header, update]);
}

/** Publishes any bytes as the snapshot of "plan", as a modified client can. */
async function overwrite(remuda: Remuda, content: Uint8Array): Promise<void> {
  const { document: lane } = await lanesOf(remuda, "plan");
  await expect.poll(() => remuda.status.connection).toBe("open");
  const { checkpoint, generation } = await remuda.worker.call("heads", [{ lanes: [] }]);
  const file = await remuda.worker.call("sealSnapshot", [lane, checkpoint.receipt, content, generation]);
  await remuda.worker.call("putSnapshot", [lane, file]);
}

/** Moves the head so far that a newcomer starts from the snapshot, and does not replay the stream. */
async function chatter(remuda: Remuda): Promise<void> {
  await put(remuda, "first");
  const sending = Array.from({ length: 300 }, () => remuda.append({ lane: "chat", payload: "more", ordered: false }));
  await Promise.all((await Promise.all(sending)).map(({ durable }) => durable));
}

test("`closeLanes: false` protects a document, and a closed one is reopened", async ({ programs }) => {
  const team = await startOwned(programs);
  team.rights = { author: { closeLanes: false } };
  const [author, mallory] = await Promise.all([team.join("author"), team.join("mallory")]);
  const page = (await team.open(author)).type("first");
  await page.whenDurable();
  const { document: lane } = await lanesOf(author, "plan");
  expect(await refusal(author.closeLane(lane))).toMatch(/^provider\/verb-denied/);

  await mallory.closeLane(lane);
  expect(await refusal(page.type(" second").whenDurable())).toMatch(/^provider\/lane-closed/);
  const [remove, restore] = documented("Restoring a document");
  expect((await team.run(remove)).code).toBe(0);
  expect(await team.run(restore)).toMatchObject({
    code: 0,
    json: { lane, reopened: [lane], appendedBytes: 0, unreadable: [], hasGap: false },
  });
  await expect.poll(() => [page.pendingDurable, page.saveError]).toEqual([0, null]);
  expect(await team.newcomerText()).toBe("first second");
  expect(await refusal(restoreDocument(team.admin, "Plan"))).toMatch(/^admin\/no-document/);
  expect(await restoreDocument(team.admin, { lane: lane.slice(0, 12) })).toMatchObject({ lane, reopened: [] });
});

test("an overwritten, encrypted document is restored for members who loaded it empty", async ({ programs }) => {
  const team = await startOwned(programs, { encrypted: true });
  const [author, mallory] = await Promise.all([team.join("author"), team.join("mallory")]);
  // A base is never appended, so only the author's snapshot has it.
  const base = new Y.Doc();
  base.getText().insert(0, "a year");
  const original = await team.open(author, "plan", { base: Y.encodeStateAsUpdate(base) });
  await original.type(` of work${".".repeat(70_000)}`).whenArchived();
  const written = original.text;
  await author.close();
  await chatter(mallory);
  await overwrite(mallory, contentOf(new Y.Doc()));

  const misled = await team.open(await team.join("misled"));
  await misled.whenSynced;
  expect(misled.text).toBe("");
  await misled.type("later").whenDurable();
  await team.admin.removeMember("mallory");
  const restored = await restoreDocument(team.admin, "plan");
  expect(restored).toMatchObject({ reopened: [], unreadable: [], hasGap: false });
  expect(restored.appendedBytes).toBeGreaterThan(written.length);

  await expect.poll(() => misled.text.replace("later", "") === written).toBe(true);
  expect(misled.text).toContain("later");
  team.rights = { newcomer: { history: false } };
  expect(await team.newcomerText()).toBe(misled.text);
  expect(await restoreDocument(team.admin, "plan")).toMatchObject({ appendedBytes: 0, hasGap: false });
});

test("a damaged snapshot and record are named and left out, and deleted text can be read", async ({ programs }) => {
  const team = await startOwned(programs);
  const [author, mallory] = await Promise.all([team.join("author"), team.join("mallory")]);
  const page = await team.open(author);
  // An edit made before the connection opens may be appended twice.
  await page.whenSynced;
  await page.type("kept, deleted").whenArchived();
  const beforeMs = Date.now();
  await author.wait(10);
  page.doc.getText().delete(4, 9);
  await page.whenDurable();
  const { document: lane } = await lanesOf(author, "plan");
  await author.close();
  await (await mallory.append({ lane, payload: Uint8Array.of(0, 255, 255) })).durable;
  await chatter(mallory);
  await overwrite(mallory, new TextEncoder().encode("this is no snapshot"));

  expect(await restoreDocument(team.admin, "plan")).toMatchObject({
    snapshots: 1,
    records: 2,
    unreadable: ["record", "snapshot"].map((kind) => ({ kind, code: "client/not-an-update" })),
    hasGap: false,
  });
  expect(await team.newcomerText()).toBe("kept");
  expect((await readDocumentAt(team.admin, "plan", beforeMs)).doc.getText().toJSON()).toBe("kept, deleted");
});

test("a document whose history has passed is not reported as whole", async ({ programs }) => {
  const team = await startOwned(programs, { config: { retentionMs: 1_000 } }, ["--history-ms", "0"]);
  const [author, mallory] = await Promise.all([team.join("author"), team.join("mallory")]);
  const page = (await team.open(author)).type("lost");
  await page.whenArchived();
  await author.close();
  await overwrite(mallory, Uint8Array.of(1, 2, 3));
  await expect.poll(() => team.admin.usage()).toMatchObject({ recordBytes: 0, archiveBytes: 0 });
  await expect.poll(async () => (await readDocumentAt(team.admin, "plan", Date.now())).hasGap).toBe(true);

  expect(await team.run("stream restore-document team plan")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("may be lost"),
    json: { snapshots: 0, records: 0, appendedBytes: 0, hasGap: true, unreadable: [{ kind: "snapshot" }] },
  });
  expect(await team.newcomerText(), "members can work with it again").toBe("");
});

test("a member who floods is held back on every device, and the others lose nothing", async ({ programs }) => {
  const team = await startOwned(programs, { config: { retainedBytesLimit: 1 << 20 } });
  const [author, flooder, secondDevice] = await Promise.all(
    ["author", "flooder", "flooder"].map((it) => team.join(it)),
  );
  const page = (await team.open(author)).type("before");
  await page.whenDurable();
  const flood = async (remuda: Remuda): Promise<number> => {
    for (let taken = 0; taken < 100; taken++) {
      const answer = await refusal(remuda.send({ lane: "chat", payload: new Uint8Array(20_000) }));
      if (answer === "accepted") continue;
      expect(answer).toMatch(/^provider\/backpressure/);
      return taken;
    }
    throw new Error("the flood was not held back");
  };
  await put(flooder, "creates the lane");
  expect(await flood(flooder)).toBeGreaterThan(30);
  await expect.poll(() => secondDevice.status.connection).toBe("open");
  expect(await flood(secondDevice)).toBe(0);

  await page.type(" and after").whenArchived({ signal: AbortSignal.timeout(20_000) });
  const { recordBytes, limitBytes } = await team.admin.usage();
  expect(recordBytes / limitBytes).toBeCloseTo(0.8, 1);
  await author.close();
  expect(await team.newcomerText()).toBe("before and after");
});

test("a deleted document and a deleted stream are in no file of the provider", async ({ programs }) => {
  const team = await startOwned(programs);
  const [SECRET, OTHER] = ["the text that must go", "the text that stays"];
  const author = await team.join("author");
  const page = (await team.open(author)).type(SECRET);
  await page.whenArchived();
  await page.type(`, and again ${SECRET}`).whenDurable();
  await (await team.open(author, "other")).type(OTHER).whenDurable();
  expect(team.filesWith(SECRET)).not.toEqual([]);

  const [deleteDocument, deleteTeam] = documented("Deleting");
  for (const line of [deleteDocument, deleteTeam])
    expect(await team.run(line.replace(" --yes", ""))).toMatchObject({
      code: 3,
      stderr: expect.stringContaining("Add --yes"),
    });
  expect(await refusal(team.admin.deleteDocument("Plan"))).toMatch(/^admin\/no-document/);
  expect((await team.run(deleteDocument)).json.goneAtMs).toBeGreaterThan(Date.now() + 3_600_000);
  expect((await team.admin.deleteDocument("plan", { now: true })).goneAtMs).toBeLessThanOrEqual(Date.now());
  expect(team.filesWith(SECRET)).toEqual([]);
  expect(await refusal(page.type(SECRET).whenDurable())).toMatch(/^provider\/lane-closed/);
  expect(await refusal(restoreDocument(team.admin, "plan"))).toMatch(/^admin\/refused.*deleted/);
  await author.close();
  expect(await team.newcomerText("other")).toBe(OTHER);
  expect([team.filesWith(SECRET).length, team.filesWith(OTHER).length > 0]).toEqual([0, true]);

  await team.admin.closeStream();
  expect(await refusal(team.admin.deleteDocument("other"))).toMatch(/^admin\/stream-closed.*deleteStream/);
  expect(await team.run(deleteTeam)).toMatchObject({ code: 0, json: { deleted: "team" } });
  expect(team.filesWith(OTHER)).toEqual([]);
  expect(existsSync(join(programs.folder, "data/streams", team.admin.streamId))).toBe(false);
  expect(await refusal(deleteStream({ ...team.owner, name: "Team" }))).toMatch(/^admin\/no-stream/);
  expect(await refusal(createStream(team.owner))).toMatch(/deleted/);
});

test("a quarantined stream is listed, skipped by a backup, and deleted", async ({ programs }) => {
  const team = await startOwned(programs, { class: "standard" }, ["--backups", "backups"]);
  const broken = await createStream({ ...team.owner, name: "broken" });
  const member = await team.join("member");
  await put(member, "a record to delete");
  await member.close();
  await team.host.end("SIGTERM");
  const folder = join(programs.folder, "data/streams", broken.streamId);
  for (const name of readdirSync(folder)) writeFileSync(join(folder, name), "damaged");
  await team.host.start();

  expect(await refusal(openStream({ ...team.owner, name: "broken" }))).toMatch(/^admin\/stream-quarantined/);
  expect((await team.run("stream usage broken")).json).toMatchObject({ status: "quarantined" });
  const { code, json } = await team.run("stream backup");
  expect([code, json.skipped, existsSync(resolve(programs.folder, json.folder))]).toEqual([1, [broken.streamId], true]);
  const stranger = { node: team.host.url, token: "f".repeat(32), streamId: broken.streamId };
  expect(await refusal(deleteStream(stranger))).toMatch(/^admin\/operator-token/);
  expect((await team.run("stream delete broken --yes")).code).toBe(0);
  expect((await team.run("stream usage")).json).toMatchObject([{ streamId: team.admin.streamId, status: "active" }]);

  expect(await refusal(team.admin.deleteDocument("plan"))).toMatch(/a fast stream/);
  expect(team.filesWith("a record to delete")).not.toEqual([]);
  await team.admin.deleteStream();
  expect([team.filesWith("a record to delete"), await listStreams(team.owner)]).toEqual([[], []]);
});

test("a command confirms in a sentence at a terminal, unless it is asked for JSON", async ({ programs }) => {
  const team = await startOwned(programs);
  const env = { REMUDA_URL: team.host.url, NODE_OPTIONS: "--import=data:text/javascript,process.stdout.isTTY=true" };
  const run = async (...args) => (await programs.run([...REMUDA, "stream", ...args], env)).stdout;
  expect(await run("add-member", "team", "bob")).toBe('The stream "team" now admits "bob".\n');
  expect(JSON.parse(await run("remove-member", "team", "bob", "--json")).members).toMatchObject([{ isRemoved: true }]);
  expect(await run("usage", "team")).toMatch(/^The stream \w{64} is active, and takes [\d.]+ MiB on disk\.\n/);
  const [, folder] = /^The keys and the state are copied to "(.+)"\.\n$/.exec(await run("backup-owner", "copies"));
  expect(await run("verify-backup", folder)).toMatch(/^Files checked: \d+\.\n$/);
  expect(await run("recover", "team", "--dry-run")).toMatch(/^A recovery would copy 0 records \(0 proven\)/);
  expect(await run("delete", "team", "--yes")).toBe('The stream "team" is deleted.\n');
});
