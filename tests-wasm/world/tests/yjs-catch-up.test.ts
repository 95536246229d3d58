/** Documents catch up side by side. */
import { fill, gate, startAuthorAndReader } from "../support/author-and-reader.js";
import { expect, test } from "../support/test.js";

/** Opens a document of the reader whose snapshot arrives after `finish`. */
function openSlowly({ team, reader, open }, room: string) {
  const [store, download, asked] = [team.node.imports.yjs.httpSnapshotStore(reader), gate(), gate()];
  const get = async (lane: string) => {
    const file = await store.get(lane);
    asked.open();
    return download.opened.then(() => file);
  };
  return { slow: open(reader, room, { snapshots: { ...store, get } }), asked: asked.opened, finish: download.open };
}

for (const count of [1, 40]) {
  test(`a slow download holds up neither the ${count} opened with it nor a later document`, async (world) => {
    const documents = await startAuthorAndReader(world);
    const { author, reader, open } = documents;
    const [large, small] = [open(author, "large"), open(author, "small 0")];
    await Promise.all([large.type("large").whenDurable(), small.type("small").whenDurable()]);
    await large.whenArchived();
    await fill(author);

    const { slow, asked, finish } = openSlowly(documents, "large");
    const together = Array.from({ length: count }, (_, index) => open(reader, `small ${index}`));
    await asked;
    await Promise.all(together.map(({ whenSynced }) => whenSynced));
    expect(together[0].text).toBe("small");
    await together[0].type(", answered").whenDurable();
    const later = open(reader, "later");
    await later.whenSynced;
    await later.type("saved").whenDurable();
    await large.type(", meanwhile").whenDurable();
    await world.eventually(() => expect(small.text).toBe("small, answered"));
    expect(slow.synced).toBe(false);

    finish();
    await slow.whenSynced;
    await large.type(", afterwards").whenDurable();
    await world.eventually(() => expect(slow.durableDoc.getText().toJSON()).toBe("large, meanwhile, afterwards"));
    expect([slow, later, ...together].filter(({ synced, error }) => !synced || error)).toEqual([]);
  });
}

test("a document that reconnects during its download is synced with the edits from before that", async (world) => {
  const documents = await startAuthorAndReader(world);
  const { author, open } = documents;
  const written = open(author, "page");
  await written.type("first").whenDurable();
  await written.whenArchived();
  await fill(author);

  const { slow, asked, finish } = openSlowly(documents, "page");
  await asked;
  slow.disconnect();
  await written.type(", second").whenDurable();
  const whenSynced = new Promise((resolve) => slow.once("synced", () => resolve(slow.text)));
  slow.connect();
  finish();
  expect(await whenSynced).toBe("first, second");
});
