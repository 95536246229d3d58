/** Documents catch up side by side. */
import { httpSnapshotStore } from "remuda/yjs";
import { gate, startDocuments, textOf } from "../support/hosted-documents.js";
import { expect, test } from "../support/programs.js";

/** Opens a document of the reader whose snapshot arrives after `finish`. */
function openSlowly({ reader, open }: Awaited<ReturnType<typeof startDocuments>>, room: string) {
  const [store, download, asked] = [httpSnapshotStore(reader), gate(), gate()];
  const get = async (lane: string) => {
    const file = await store.get(lane);
    asked.open();
    return download.opened.then(() => file);
  };
  return { slow: open(reader, room, { snapshots: { ...store, get } }), asked: asked.opened, finish: download.open };
}

for (const count of [1, 40]) {
  test(`a slow download holds up neither the ${count} opened with it nor a later document`, async ({ programs }) => {
    const team = await startDocuments(programs);
    const { author, reader, open, type, fill } = team;
    const [large, small] = [open(author, "large"), open(author, "small 0")];
    await Promise.all([type(large, "large"), type(small, "small")]);
    await large.whenArchived();
    await fill();

    const { slow, asked, finish } = openSlowly(team, "large");
    const together = Array.from({ length: count }, (_, index) => open(reader, `small ${index}`));
    await asked;
    await Promise.all(together.map(({ whenSynced }) => whenSynced));
    expect(textOf(together[0])).toBe("small");
    await type(together[0], ", answered");
    const later = open(reader, "later");
    await later.whenSynced;
    await type(later, "saved");
    await type(large, ", meanwhile");
    await expect.poll(() => textOf(small)).toBe("small, answered");
    expect(slow.synced).toBe(false);

    finish();
    await slow.whenSynced;
    await type(large, ", afterwards");
    await expect.poll(() => slow.durableDoc.getText().toJSON()).toBe("large, meanwhile, afterwards");
    expect([slow, later, ...together].filter(({ synced, error }) => !synced || error)).toEqual([]);
  });
}

test("a document that reconnects during its download is synced with the edits from before that", async ({
  programs,
}) => {
  const team = await startDocuments(programs);
  const { author, open, type, fill } = team;
  const written = open(author, "page");
  await type(written, "first");
  await written.whenArchived();
  await fill();

  const { slow, asked, finish } = openSlowly(team, "page");
  await asked;
  slow.disconnect();
  await type(written, ", second");
  const whenSynced = new Promise((resolve) => slow.once("synced", () => resolve(textOf(slow))));
  slow.connect();
  finish();
  expect(await whenSynced).toBe("first, second");
});
