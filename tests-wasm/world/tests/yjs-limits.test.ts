/** Content above the limits of a document stops no reader. */
import { entryOf, SNAPSHOTS, UPDATES } from "../../../pkg/test/hostile-updates.js";
import { errorsOf, fill, startAuthorAndReader } from "../support/author-and-reader.js";
import { refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";

test("a server and a page read past a snapshot and an update above the limits", async (world) => {
  const { team, author, reader, open } = await startAuthorAndReader(world);
  const { yjs, keeper } = team.node.imports;
  const [written, { document: lane }] = [open(author, "page"), await yjs.lanesOf(author, "page")];
  await written.type("Kept.").whenDurable();
  written.disconnect();
  await (await author.append({ lane, payload: entryOf(UPDATES["nested JSON"](20_000))[0] })).durable;
  await fill(author);
  const { checkpoint, generation } = await author.worker.call("heads", [{ lanes: [] }]);
  const content = SNAPSHOTS["empty entries"](100_001);
  const file = await author.worker.call("sealSnapshot", [lane, checkpoint.receipt, content, generation]);
  await author.worker.call("putSnapshot", [lane, file]);

  expect((await keeper.readDocument(team.admin, "page")).getText().toJSON()).toBe("Kept.");
  const page = open(reader, "page");
  const errors = errorsOf(page);
  await page.whenArchived();
  expect([page.text, errors]).toEqual(["Kept.", ["decode/length-over-bound", "client/not-an-update"]]);
});

test("a writer learns that readers would skip its edit", async (world) => {
  const { team, author, open } = await startAuthorAndReader(world);
  const page = open(author, "page");
  team.node.imports.Y.applyUpdate(page.doc, UPDATES["nested values"](1_001));
  expect(await refusal(page.whenDurable())).toMatch(/^client\/document-too-large/);
});
