/** Subdocuments and many documents. */
import type * as Y from "yjs";
import { errorsOf } from "../support/author-and-reader.js";
import { startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";

function addTo({ node }: Team, parent: Y.Doc, name: string): Y.Doc {
  const doc = parent.getMap<Y.Doc>("parts").set(name, new node.imports.Y.Doc());
  doc.getText().insert(0, name);
  return doc;
}

async function load(parent: Y.Doc, name: string): Promise<Y.Doc> {
  const doc = parent.getMap<Y.Doc>("parts").get(name) as Y.Doc;
  doc.load();
  await doc.whenLoaded;
  return doc;
}

test("subdocuments are saved with their document, and a newcomer loads them", async (world) => {
  const team = await startTeam(world);
  const [ada, bob] = await Promise.all([team.join("ada"), team.join("bob")]);
  const book = team.open(ada, "book");
  await book.whenSynced;
  addTo(team, addTo(team, book.doc, "chapter"), "section");
  addTo(team, book.doc, "unloaded").destroy();
  const own = new team.node.imports.yjs.RemudaProvider(ada, "own room", addTo(team, book.doc, "own"));
  expect(book.archived).toBe(false);
  await Promise.all([book.whenArchived(), own.whenArchived()]);
  expect(book).toMatchObject({ archived: true, pendingDurable: 0, error: null });
  await ada.close();

  const copy = team.open(bob, "book");
  await copy.whenSynced;
  const chapter = await load(copy.doc, "chapter");
  const others = [await load(chapter, "section"), await load(copy.doc, "unloaded"), await load(copy.doc, "own")];
  // The subdocument that has its own provider is in that provider's room alone.
  expect([chapter, ...others].map((doc) => doc.getText().toJSON())).toEqual(["chapter", "section", "unloaded", ""]);
});

test("`whenArchived()` rejects for a subdocument that the grant does not cover", async (world) => {
  const team = await startTeam(world);
  const ada = await team.join("ada");
  const book = team.open(ada, "book");
  await book.type("title").whenDurable();
  team.rights.guest = { lanes: [(await team.node.imports.yjs.lanesOf(ada, "book")).document] };
  const guest = team.open(await team.join("guest"), "book");
  const errors = errorsOf(guest);
  addTo(team, guest.doc, "chapter");
  const refusal = { code: "provider/lane-scope-denied" };
  await expect(guest.whenArchived()).rejects.toMatchObject(refusal);
  expect(guest).toMatchObject({ archived: false, saveError: refusal });
  await world.eventually(() => expect(errors).toEqual([refusal.code]));
});

// By default a grant allows 256 new lanes a minute.
const [DOCUMENTS, RIGHTS] = process.env.REMUDA_FULL ? [600, {}] : [20, { maxLaneCreatesPerMin: 8 }];

test(`${DOCUMENTS} new documents wait for the rate limit, and raise no error`, async (world) => {
  const team = await startTeam(world);
  team.rights.ada = RIGHTS;
  const [remuda, startMs] = [await team.join("ada"), world.now];
  const errors: string[] = [];
  const saved = Array.from({ length: DOCUMENTS }, (_, number) => {
    const provider = team.open(remuda, `${number}`);
    errorsOf(provider, errors);
    return provider.type("new").whenArchived();
  });
  await Promise.all(saved);
  expect(errors).toEqual([]);
  expect(world.now - startMs).toBeGreaterThan(60_000);
});
