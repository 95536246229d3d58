/** An application keeps its editor mounted, and gives the same `Y.Doc` to the client of a successor stream. */
import { join } from "node:path";
import { follow, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const KIND = { encrypted: true, authors: true };

interface Setting {
  /** Whether the first stream has authors. Its successor always has. */
  authors: boolean;
  isStored: boolean;
  gc?: boolean;
}

/** Alice has saved "one salary two" from an editor with an undo manager. */
async function startEditor(world: World, { authors, isStored, gc = true }: Setting) {
  const team = await startTeam(world, { ...KIND, authors });
  const { Y, yjs } = team.node.imports;
  const doc = new Y.Doc({ gc });
  const text = doc.getText();
  const undoManager = new Y.UndoManager(text, { captureTimeout: 0 });
  const options = isStored ? { storage: { path: join(world.folder, "alice") } } : {};
  const editor = {
    team,
    text,
    undoManager,
    page: new yjs.RemudaProvider(await team.join("alice", options), "page", doc),
    async migrate(): Promise<void> {
      const { createStream, migrateStream } = team.server.imports.admin;
      const to = await createStream({ ...team.owner, ...KIND, name: "next" });
      await migrateStream({ from: team.admin, to, redirect: () => (team.admin = to) });
    },
    async reconnect(user = "alice"): Promise<void> {
      editor.page.destroy();
      await editor.page.remuda.close({ discard: true });
      editor.page = new yjs.RemudaProvider(team.join(user, options), "page", doc);
    },
    /** The editor has saved this text, and a newcomer reads it. */
    async expectText(expected: string): Promise<void> {
      await world.sleep(20_000);
      expect([text.toJSON(), editor.page.pendingDurable, editor.page.error]).toEqual([expected, 0, null]);
      const newcomer = team.open(await team.join("newcomer"));
      await newcomer.whenSynced;
      expect(newcomer.text).toBe(expected);
    },
  };
  await editor.page.whenSynced;
  for (const word of ["one ", "salary ", "two"]) {
    text.insert(text.length, word);
    await editor.page.whenDurable();
  }
  return editor;
}

for (const isStored of [false, true]) {
  const storage = isStored ? "disk" : "memory";

  for (const authors of [false, true]) {
    test(`text that an undo manager keeps is not sent again; ${storage}, authors: ${authors}`, async (world) => {
      const editor = await startEditor(world, { authors, isStored });
      editor.text.delete(4, 7);
      await editor.page.whenArchived();
      await editor.migrate();
      editor.text.insert(editor.text.length, " three");
      await editor.reconnect();
      await editor.expectText("one two three");

      const { server, owner, admin } = editor.team;
      const last = await server.imports.admin.createStream({ ...owner, ...KIND, name: "last" });
      const [from, to] = [await admin.connect(), await last.connect()];
      const { lane } = await server.imports.admin.moveDocument({ from, to, document: "page" });
      const { texts } = follow(to, lane, { from: "start" });
      await world.eventually(() => expect(texts.join()).toContain("three"));
      expect(texts.join()).not.toContain("salary");
    });
  }

  test(`the editor can still undo a deletion from before the migration; ${storage}`, async (world) => {
    const editor = await startEditor(world, { authors: false, isStored });
    editor.text.delete(4, 7);
    await editor.page.whenDurable();
    await editor.migrate();
    await editor.reconnect();
    await editor.expectText("one two");
    editor.undoManager.undo();
    await editor.expectText("one salary two");
  });

  test(`text that another member has deleted meanwhile stays deleted; ${storage}`, async (world) => {
    const editor = await startEditor(world, { authors: false, isStored });
    editor.page.disconnect();
    const bob = editor.team.open(await editor.team.join("bob"));
    await bob.whenSynced;
    bob.doc.getText().delete(4, 7);
    await bob.whenDurable();
    await editor.migrate();
    await editor.reconnect();
    await editor.expectText("one two");
  });

  test(`a document with gc: false gets no second copy of its text; ${storage}`, async (world) => {
    const editor = await startEditor(world, { authors: false, isStored, gc: false });
    editor.text.delete(4, 7);
    await editor.page.whenDurable();
    await editor.migrate();
    await editor.reconnect();
    await editor.expectText("one two");
  });

  test(`edits that another tab has sent arrive once; ${storage}`, async (world) => {
    const editor = await startEditor(world, { authors: false, isStored, gc: false });
    editor.page.disconnect();
    editor.text.insert(editor.text.length, " draft three");
    editor.text.delete(14, 6);
    const { Y } = editor.team.node.imports;
    const tab = editor.team.open(await editor.team.join("alice"));
    Y.applyUpdate(tab.doc, Y.encodeStateAsUpdate(editor.page.doc));
    await tab.whenDurable();
    await editor.migrate();
    await editor.reconnect();
    await editor.expectText("one salary two three");
  });
}

test("a document that continues under another user gets no second copy of its text", async (world) => {
  const editor = await startEditor(world, { authors: true, isStored: false, gc: false });
  editor.text.delete(4, 7);
  await editor.page.whenDurable();
  await editor.reconnect("bob");
  await editor.expectText("one two");
});
