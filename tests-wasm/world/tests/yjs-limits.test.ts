/** Content above the limits of a document stops no reader. */
import type { Remuda } from "remuda";
import { pack } from "../../../pkg/src/documents/content.js";
import { entryOf, SNAPSHOTS, UPDATES } from "../../../pkg/test/hostile-updates.js";
import { errorsOf, fill, startAuthorAndReader } from "../support/author-and-reader.js";
import { refusal } from "../support/team.js";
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
