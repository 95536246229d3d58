/** Subdocuments and many documents, in Node.js on the self-hosted provider. */
import type { Remuda } from "remuda";
import { lanesOf, RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { FULL } from "../../support/machine.mjs";
import { startHosted } from "../support/hosted.js";
import { expect, type Programs, test } from "../support/programs.js";

function open(programs: Programs, remuda: Remuda, room: string, doc = new Y.Doc()): RemudaProvider {
  programs.cleanups.push(() => doc.destroy());
  return new RemudaProvider(remuda, room, doc);
}

function addTo(parent: Y.Doc, name: string): Y.Doc {
  const doc = parent.getMap<Y.Doc>("parts").set(name, new Y.Doc());
  doc.getText().insert(0, name);
  return doc;
}

async function load(parent: Y.Doc, name: string): Promise<Y.Doc> {
  const doc = parent.getMap<Y.Doc>("parts").get(name) as Y.Doc;
  doc.load();
  await doc.whenLoaded;
  return doc;
}

test("subdocuments are saved with their document, and a newcomer loads them", async ({ programs }) => {
  const team = await startHosted(programs);
  const [ada, bob] = await Promise.all([team.join("ada"), team.join("bob")]);
  const book = open(programs, ada, "book");
  await book.whenSynced;
  addTo(addTo(book.doc, "chapter"), "section");
  addTo(book.doc, "unloaded").destroy();
  const own = open(programs, ada, "own room", addTo(book.doc, "own"));
  expect(book.archived).toBe(false);
  await Promise.all([book.whenArchived(), own.whenArchived()]);
  expect(book).toMatchObject({ archived: true, pendingDurable: 0, error: null });
  await ada.close();

  const copy = open(programs, bob, "book");
  await copy.whenSynced;
  const chapter = await load(copy.doc, "chapter");
  const others = [await load(chapter, "section"), await load(copy.doc, "unloaded"), await load(copy.doc, "own")];
  // The subdocument that has its own provider is in that provider's room alone.
  expect([chapter, ...others].map((doc) => doc.getText().toJSON())).toEqual(["chapter", "section", "unloaded", ""]);
});

test("`whenArchived()` rejects for a subdocument that the grant does not cover", async ({ programs }) => {
  const team = await startHosted(programs);
  const ada = await team.join("ada");
  const book = open(programs, ada, "book");
  book.doc.getText().insert(0, "title");
  await book.whenDurable();
  team.rights.guest = { lanes: [(await lanesOf(ada, "book")).document] };
  const guest = open(programs, await team.join("guest"), "book");
  const errors: string[] = [];
  guest.on("connection-error", ({ code }) => errors.push(code));
  addTo(guest.doc, "chapter");
  const refusal = { code: "provider/lane-scope-denied" };
  await expect(guest.whenArchived()).rejects.toMatchObject(refusal);
  expect(guest).toMatchObject({ archived: false, saveError: refusal });
  await expect.poll(() => errors).toEqual([refusal.code]);
});

test("600 new documents wait for the rate limit, and raise no error", async ({ programs }) => {
  test.skip(!FULL, "The provider admits 256 new lanes a minute.");
  test.setTimeout(360_000);
  const remuda = await (await startHosted(programs)).join("ada");
  const errors: string[] = [];
  const saved = Array.from({ length: 600 }, (_, number) => {
    const provider = open(programs, remuda, `${number}`);
    provider.on("connection-error", ({ code }) => errors.push(code));
    provider.doc.getText().insert(0, "new");
    return provider.whenArchived();
  });
  await Promise.all(saved);
  expect(errors).toEqual([]);
});
