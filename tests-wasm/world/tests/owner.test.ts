/** One member cannot destroy the work of others, and the owner can restore and delete it. */
import type { Remuda } from "remuda";
import { documented, type OwnedTeam, startOwned } from "../support/owner.js";
import { put, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

/** A snapshot's content with one update, as `spec/SNAPSHOTS.md` describes it. */
function contentOf(update: Uint8Array): Uint8Array {
  const header = Buffer.alloc(13);
  header.writeUint32BE(update.length + 1);
  return Buffer.concat([header, update]);
}

/** Publishes any bytes as the snapshot of "plan", as a modified client can. */
async function overwrite(world: World, team: OwnedTeam, remuda: Remuda, content: Uint8Array): Promise<void> {
  const { document: lane } = await team.node.imports.yjs.lanesOf(remuda, "plan");
  await world.eventually(() => expect(remuda.status.connection).toBe("open"));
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

test("a user without a role closes no document, and a closed one is reopened", async (world) => {
  const team = await startOwned(world);
  team.rights = { mallory: { closeLanes: true } };
  const [author, mallory] = await Promise.all([team.join("author"), team.join("mallory")]);
  const page = (await team.load(author)).type("first");
  await page.whenDurable();
  const { document: lane } = await team.node.imports.yjs.lanesOf(author, "plan");
  expect(await refusal(author.closeLane(lane))).toMatch(/^provider\/verb-denied/);

  await mallory.closeLane(lane);
  expect(await refusal(page.type(" second").whenDurable())).toMatch(/^provider\/lane-closed/);
  const [remove, restore] = documented("Restoring a document");
  expect((await team.run(remove)).code).toBe(0);
  expect(await team.run(restore)).toMatchObject({
    code: 0,
    json: { lane, reopened: [lane], appendedBytes: 0, unreadable: [], hasGap: false },
  });
  await world.eventually(() => expect([page.pendingDurable, page.saveError]).toEqual([0, null]));
  expect(await team.newcomerText()).toBe("first second");
  expect(await refusal(team.server.imports.keeper.restoreDocument(team.admin, "Plan"))).toMatch(/^admin\/no-document/);
  expect(await team.server.imports.keeper.restoreDocument(team.admin, { lane: lane.slice(0, 12) })).toMatchObject({
    lane,
    reopened: [],
  });
});

test("an overwritten, encrypted document is restored for members who loaded it empty", async (world) => {
  const team = await startOwned(world, { encrypted: true });
  const [author, mallory] = await Promise.all([team.join("author"), team.join("mallory")]);
  const { Y } = team.node.imports;
  // A base is never appended, so only the author's snapshot has it.
  const base = new Y.Doc();
  base.getText().insert(0, "a year");
  const original = await team.load(author, "plan", { base: Y.encodeStateAsUpdate(base) });
  await original.type(` of work${".".repeat(70_000)}`).whenArchived();
  const written = original.text;
  await author.close();
  await chatter(mallory);
  await overwrite(world, team, mallory, contentOf(Y.encodeStateAsUpdate(new Y.Doc())));

  const misled = await team.load(await team.join("misled"));
  await misled.whenSynced;
  expect(misled.text).toBe("");
  await misled.type("later").whenDurable();
  await team.admin.removeMember("mallory");
  const restored = await team.server.imports.keeper.restoreDocument(team.admin, "plan");
  expect(restored).toMatchObject({ reopened: [], unreadable: [], hasGap: false });
  expect(restored.appendedBytes).toBeGreaterThan(written.length);

  await world.eventually(() => expect(misled.text.replace("later", "") === written).toBe(true));
  expect(misled.text).toContain("later");
  team.rights = { newcomer: { history: false } };
  expect(await team.newcomerText()).toBe(misled.text);
  expect(await team.server.imports.keeper.restoreDocument(team.admin, "plan")).toMatchObject({
    appendedBytes: 0,
    hasGap: false,
  });
});

test("a document is restored for a member who loaded a false snapshot that its writer has replaced", async (world) => {
  const team = await startOwned(world);
  const [author, mallory] = await Promise.all([team.join("author"), team.join("mallory")]);
  const [{ Y }, { keeper }] = [team.node.imports, team.server.imports];
  const original = await team.load(author);
  await original.type("a year of work").whenArchived();
  await chatter(mallory);
  await overwrite(world, team, mallory, contentOf(Y.encodeStateAsUpdate(new Y.Doc())));
  const misled = await team.load(await team.join("misled"));
  await misled.whenSynced;
  await overwrite(world, team, mallory, contentOf(Y.encodeStateAsUpdate(original.doc)));
  expect([misled.text, await team.newcomerText()]).toEqual(["", "a year of work"]);

  await team.admin.removeMember("mallory");
  expect(await keeper.restoreDocument(team.admin, "plan")).toMatchObject({ unreadable: [], hasGap: false });
  await world.eventually(() => expect(misled.text).toBe("a year of work"));
  expect(await keeper.restoreDocument(team.admin, "plan")).toMatchObject({ appendedBytes: 0 });
});

test("a restore that exceeds the budget names the quota, and succeeds once that is raised", async (world) => {
  const team = await startOwned(world, { config: { retainedBytesLimit: 1 << 20 } });
  const [author, editor] = await Promise.all([team.join("author"), team.join("editor")]);
  const [{ Y }, { keeper }] = [team.node.imports, team.server.imports];
  const text = "word ".repeat(120_000);
  const page = await team.load(author);
  await page.type(text).whenArchived();
  const content = contentOf(Y.encodeStateAsUpdate(page.doc));
  for (const member of [author, editor, editor]) await overwrite(world, team, member, content);

  expect(await refusal(keeper.restoreDocument(team.admin, "plan"))).toMatch(/^admin\/not-stored.*quota/);
  await team.admin.configure({ retainedBytesLimit: 4 << 20 });
  expect(await keeper.restoreDocument(team.admin, "plan")).toMatchObject({ unreadable: [], hasGap: false });
  await page.type("end").whenDurable();
  expect(await team.newcomerText()).toBe(`${text}end`);
});

test("a damaged snapshot and record are named and left out, and deleted text can be read", async (world) => {
  const team = await startOwned(world);
  const [author, mallory] = await Promise.all([team.join("author"), team.join("mallory")]);
  const page = await team.load(author);
  // An edit made before the connection opens may be appended twice.
  await page.whenSynced;
  await page.type("kept, deleted").whenArchived();
  const beforeMs = world.now;
  await world.sleep(10);
  page.doc.getText().delete(4, 9);
  await page.whenDurable();
  const { document: lane } = await team.node.imports.yjs.lanesOf(author, "plan");
  await author.close();
  await (await mallory.append({ lane, payload: Uint8Array.of(0, 255, 255) })).durable;
  await chatter(mallory);
  await overwrite(world, team, mallory, new TextEncoder().encode("this is no snapshot"));

  expect(await team.server.imports.keeper.restoreDocument(team.admin, "plan")).toMatchObject({
    snapshots: 1,
    records: 2,
    unreadable: ["record", "snapshot"].map((kind) => ({ kind, code: "client/not-an-update" })),
    hasGap: false,
  });
  expect(await team.newcomerText()).toBe("kept");
  expect((await team.server.imports.keeper.readDocumentAt(team.admin, "plan", beforeMs)).doc.getText().toJSON()).toBe(
    "kept, deleted",
  );
});

for (const call of ["readDocumentAt", "restoreDocument"])
  test(`${call} succeeds although a member replaces a snapshot that it has listed`, async (world) => {
    const team = await startOwned(world);
    const page = await team.load(await team.join("author"));
    await page.whenSynced;
    await page.type("one").whenArchived();
    await page.type(" two").whenArchived();
    let listings = 0;
    world.network.wrap(team.provider.url, (server) => ({
      async fetch(request, from) {
        const response = await server.fetch(request, from);
        if (request.url.endsWith("/versions") && ++listings === 1) await page.type(" three").whenArchived();
        return response;
      },
    }));

    const { readDocumentAt, restoreDocument } = team.server.imports.keeper;
    if (call === "readDocumentAt") {
      const { doc, hasGap } = await readDocumentAt(team.admin, "plan", world.now);
      expect([doc.getText().toJSON(), hasGap]).toEqual(["one two", false]);
    } else {
      expect(await restoreDocument(team.admin, "plan")).toMatchObject({ unreadable: [], hasGap: false });
    }
    expect(listings).toBe(2);
    expect(await team.newcomerText()).toBe("one two three");
  });

test("restoreDocument succeeds although a member replaces a snapshot during every read of the records", async (world) => {
  const team = await startOwned(world);
  const page = await team.load(await team.join("author"));
  await page.whenSynced;
  await page.type("one").whenArchived();
  await page.type(" two").whenArchived();
  world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      if (from.name === "server" && request.url.endsWith("/range")) await page.type(" more").whenArchived();
      return server.fetch(request, from);
    },
  }));

  const { restoreDocument } = team.server.imports.keeper;
  expect(await restoreDocument(team.admin, "plan")).toMatchObject({ appendedBytes: 0, hasGap: false });
  expect(page.text).toContain("one two more");
  expect(await team.newcomerText()).toBe(page.text);
});

test("a document whose history has passed is not reported as whole", async (world) => {
  const team = await startOwned(world, { config: { retentionMs: 1_000 } }, ["--history-ms", "0"]);
  const [author, mallory] = await Promise.all([team.join("author"), team.join("mallory")]);
  const page = await team.load(author);
  // An earlier edit may be appended twice, and the archive keeps a repeat that follows the snapshot.
  await page.whenSynced;
  await page.type("lost").whenArchived();
  await author.close();
  await overwrite(world, team, mallory, Uint8Array.of(1, 2, 3));
  await world.eventually(async () =>
    expect(await team.admin.usage()).toMatchObject({ recordBytes: 0, archiveBytes: 0 }),
  );
  await world.eventually(async () =>
    expect((await team.server.imports.keeper.readDocumentAt(team.admin, "plan", world.now)).hasGap).toBe(true),
  );

  expect(await team.run("stream restore-document team plan")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("may be lost"),
    json: { snapshots: 0, records: 0, appendedBytes: 0, hasGap: true, unreadable: [{ kind: "snapshot" }] },
  });
  expect(await team.newcomerText(), "members can work with it again").toBe("");
});

test("a member who floods is held back on every device, and the others lose nothing", async (world) => {
  const team = await startOwned(world, { config: { retainedBytesLimit: 1 << 20 } });
  const [author, flooder, secondDevice] = await Promise.all(
    ["author", "flooder", "flooder"].map((it) => team.join(it)),
  );
  const page = (await team.load(author)).type("before");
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
  await world.eventually(() => expect(secondDevice.status.connection).toBe("open"));
  expect(await flood(secondDevice)).toBe(0);

  await page.type(" and after").whenArchived({ signal: team.node.realm.scope.abortAfter(20_000) });
  const { recordBytes, limitBytes } = await team.admin.usage();
  expect(recordBytes / limitBytes).toBeCloseTo(0.8, 1);
  await author.close();
  expect(await team.newcomerText()).toBe("before and after");
});

test("a deleted document and a deleted stream are in no file of the provider", async (world) => {
  const team = await startOwned(world);
  const { createStream, deleteStream } = team.server.imports.admin;
  const [SECRET, OTHER] = ["the text that must go", "the text that stays"];
  const author = await team.join("author");
  const page = (await team.load(author)).type(SECRET);
  await page.whenArchived();
  await page.type(`, and again ${SECRET}`).whenDurable();
  await (await team.load(author, "other")).type(OTHER).whenDurable();
  expect(team.provider.folder.filesWith(SECRET)).not.toEqual([]);

  const [deleteDocument, deleteTeam] = documented("Deleting");
  for (const line of [deleteDocument, deleteTeam])
    expect(await team.run(line.replace(" --yes", ""))).toMatchObject({
      code: 3,
      stderr: expect.stringContaining("Add --yes"),
    });
  expect(await refusal(team.admin.deleteDocument("Plan"))).toMatch(/^admin\/no-document/);
  expect((await team.run(deleteDocument)).json.goneAtMs).toBeLessThanOrEqual(world.now);
  expect(team.provider.folder.filesWith(SECRET)).toEqual([]);
  expect(await refusal(page.type(SECRET).whenDurable())).toMatch(/^provider\/lane-closed/);
  expect(await refusal(team.server.imports.keeper.restoreDocument(team.admin, "plan"))).toMatch(
    /^admin\/refused.*deleted/,
  );
  await author.close({ discard: true });
  expect(await team.newcomerText("other")).toBe(OTHER);
  expect([team.provider.folder.filesWith(SECRET).length, team.provider.folder.filesWith(OTHER).length > 0]).toEqual([
    0,
    true,
  ]);

  expect(team.provider.folder.list("streams")).toEqual([team.admin.streamId]);
  await team.admin.closeStream();
  expect(await refusal(team.admin.deleteDocument("other"))).toMatch(/^admin\/stream-closed.*deleteStream/);
  expect(await team.run(deleteTeam)).toMatchObject({ code: 0, json: { deleted: "team" } });
  expect(team.provider.folder.filesWith(OTHER)).toEqual([]);
  expect(team.provider.folder.list("streams")).toEqual([]);
  expect(await refusal(deleteStream({ ...team.owner, name: "Team" }))).toMatch(/^admin\/no-stream/);
  expect(await refusal(createStream(team.owner))).toMatch(/deleted/);
});
