/** Content above the limits of a document stops no page, and is never deleted. */
import type { Remuda } from "remuda";
import { pack, unpack } from "../../../pkg/src/documents/content.js";
import { entryOf, SNAPSHOTS, UPDATES } from "../../../pkg/test/hostile-updates.js";
import { errorsOf, fill, startAuthorAndReader } from "../support/author-and-reader.js";
import { openDocument, put, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";

/** Publishes content without the writer's check of the limits, so late that a newcomer starts from it. */
async function putSnapshot(author: Remuda, lane: string, content: Uint8Array): Promise<void> {
  await fill(author);
  const { checkpoint, generation } = await author.worker.call("heads", [{ lanes: [] }]);
  const file = await author.worker.call("sealSnapshot", [lane, checkpoint.receipt, content, generation]);
  await author.worker.call("putSnapshot", [lane, file]);
}

test("a server and a page read past a snapshot and an update above the limits", async (world) => {
  const { team, author, reader, open } = await startAuthorAndReader(world);
  const { yjs, keeper } = team.node.imports;
  const [written, { document: lane }] = [open(author, "page"), await yjs.lanesOf(author, "page")];
  await written.type("Kept.").whenDurable();
  written.disconnect();
  await (await author.append({ lane, payload: entryOf(UPDATES["nested JSON"](20_000))[0] })).durable;
  await putSnapshot(author, lane, SNAPSHOTS["empty entries"](100_001));

  expect((await keeper.readDocument(team.admin, "page")).getText().toJSON()).toBe("Kept.");
  const page = open(reader, "page");
  const errors = errorsOf(page);
  await page.whenArchived();
  expect([page.text, errors]).toEqual(["Kept.", ["decode/length-over-bound", "client/not-an-update"]]);
});

test("a snapshot opens whole if each of 1,700 visits has set the same keys before it loaded", async (world) => {
  const { team, author, reader, open } = await startAuthorAndReader(world);
  const { Y, yjs, keeper } = team.node.imports;
  const [written, { document: lane }] = [open(author, "page"), await yjs.lanesOf(author, "page")];
  await written.type("Kept.").whenDurable();
  written.disconnect();
  const whole = new Y.Doc();
  whole.transact(() => {
    Y.applyUpdate(whole, Y.encodeStateAsUpdate(written.doc));
    for (let clientID = 11_700; clientID > 10_000; clientID--) {
      const visit = Object.assign(new Y.Doc(), { clientID });
      for (const key of "abcdefghij") visit.getMap("settings").set(key, true);
      Y.applyUpdate(whole, Y.encodeStateAsUpdate(visit));
    }
  });
  // Only the snapshot has the settings, as after their records have expired.
  await putSnapshot(author, lane, pack([entryOf(Y.encodeStateAsUpdate(whole))]));

  const page = open(reader, "page");
  await page.whenSynced;
  const docs = [page.doc, await keeper.readDocument(team.admin, "page")];
  expect(docs.map((doc) => doc.getMap("settings").size)).toEqual([10, 10]);
});

test("a writer learns that readers would skip its edit", async (world) => {
  const { team, author, open } = await startAuthorAndReader(world);
  const page = open(author, "page");
  team.node.imports.Y.applyUpdate(page.doc, UPDATES["nested values"](1_001));
  expect(await refusal(page.whenDurable())).toMatch(/^client\/document-too-large/);
});

const TOO_LARGE = "client/document-too-large";
const DEEP = entryOf(UPDATES["nested values"](1_500));

async function snapshotHasDeepValue(remuda: Remuda, lane: string): Promise<boolean> {
  await put(remuda, "connected");
  const { content } = await remuda.worker.call("openSnapshot", [lane, await remuda.worker.call("getSnapshot", [lane])]);
  return unpack(content).some(([payload]) => Buffer.from(payload).equals(DEEP[0]));
}

test("a page that leaves out an update keeps working, keeps saying so, and keeps its bytes", async (world) => {
  const { team, author, reader, open } = await startAuthorAndReader(world);
  const { yjs, keeper } = team.node.imports;
  const { document: lane } = await yjs.lanesOf(author, "page");
  const device = team.device("alice");
  const visit = async ({ imports }) => {
    const page = openDocument(imports, imports.remuda.connect("/access"));
    await page.whenSynced;
    return page;
  };
  const tab = device.open();
  const page = await visit(tab);
  await page.type("One.").whenDurable();
  await (await author.append({ lane, payload: DEEP[0] })).durable;
  await page.type(" Two.").whenArchived();
  await fill(author);

  const pages = [await visit(await tab.reload()), open(reader, "page")];
  for (const it of pages) {
    await it.whenSynced;
    expect([it.text, it.synced, it.completeness, it.error.code]).toEqual(["One. Two.", false, "indexed", TOO_LARGE]);
    expect(await refusal(it.whenProven())).toMatch(TOO_LARGE);
  }
  expect(await refusal(keeper.readDocument(team.admin, "page", { prove: false }))).toMatch(TOO_LARGE);

  pages[0].acceptGap();
  await pages[0].whenArchived();
  await world.eventually(() => expect(pages.map((it) => it.error ?? it.synced)).toEqual([true, true]));
  expect(`${(await keeper.readDocument(team.admin, "page")).getText()}`).toBe("One. Two.");
  expect(await snapshotHasDeepValue(author, lane)).toBe(true);
});

test("a snapshot above the limits outlasts its records, `acceptGap`, a migration and a restore", async (world) => {
  const { team, author, open } = await startAuthorAndReader(world);
  const { yjs, keeper, admin } = team.node.imports;
  const written = open(author, "page");
  await written.type("Old.").whenDurable();
  written.disconnect();
  const { document: lane } = await yjs.lanesOf(author, "page");
  await putSnapshot(author, lane, pack([DEEP]));
  await author.close();
  await world.skip(9 * 86_400_000);
  await world.sleep(120_000);

  const carol = await team.join("carol");
  const page = open(carol, "page");
  await world.eventually(() => expect(page.historyError?.code).toBe(TOO_LARGE));
  page.acceptGap();
  await page.type("New.").whenDurable();
  await world.sleep(60_000);
  expect([page.historyError?.code, await snapshotHasDeepValue(carol, lane)]).toEqual([TOO_LARGE, true]);
  await carol.close();

  const to = await admin.createStream({ ...team.owner, name: "next" });
  await admin.migrateStream({ from: team.admin, to, redirect: () => (team.admin = to) });
  const dave = await team.join("dave");
  const moved = (await yjs.lanesOf(dave, "page")).document;
  expect(await snapshotHasDeepValue(dave, moved)).toBe(true);
  await keeper.restoreDocument(to, "page");
  expect(await snapshotHasDeepValue(dave, moved)).toBe(true);
});
