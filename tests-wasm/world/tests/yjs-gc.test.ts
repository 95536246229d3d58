/** A document that was written with `gc: false` keeps its deleted content, whoever publishes it. */
import { pack } from "../../../pkg/src/documents/content.js";
import { encode, UPDATE } from "../../../pkg/src/documents/message.js";
import { publishSnapshot } from "../support/false-snapshot.js";
import { startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

/** An author writes a text, deletes a part, and leaves before a snapshot. */
async function writeAndDelete(world: World, gc: boolean) {
  const team = await startTeam(world, { encrypted: true });
  const { Y, yjs, keeper } = team.node.imports;
  const author = new yjs.RemudaProvider(await team.join("author"), "page", new Y.Doc({ gc }));
  await author.whenSynced;
  const { document: lane } = await yjs.lanesOf(author.remuda, "page");
  author.doc.getText().insert(0, "kept, deleted");
  const [version, whole] = [Y.snapshot(author.doc), Y.encodeStateAsUpdate(author.doc)];
  await author.whenDurable();
  author.doc.getText().delete(4, 9);
  await author.whenDurable();
  await author.remuda.close();
  return {
    team,
    lane,
    whole,
    async runKeeper(): Promise<void> {
      const [end, remuda] = [new AbortController(), await team.join("keeper")];
      await keeper.keepDocuments(remuda, { signal: end.signal, onSnapshot: () => end.abort() });
      await remuda.close();
    },
    /** The text before the deletion, as a newcomer gets it from the snapshot. */
    async earlierText(): Promise<string> {
      const reader = new yjs.RemudaProvider(await team.join("reader"), "page", new Y.Doc({ gc: false }));
      await reader.whenSynced;
      await reader.remuda.close();
      return Y.createDocFromSnapshot(reader.doc, version).getText().toJSON();
    },
  };
}

for (const [gc, expected] of [
  [false, "kept, deleted"],
  [true, "kept"],
] as const)
  test(`a keeper follows the author's gc: ${gc}`, async (world) => {
    const { team, runKeeper, earlierText } = await writeAndDelete(world, gc);
    await runKeeper();
    expect(await earlierText()).toBe(expected);
    await team.admin.revokeGrants();
    await runKeeper();
    expect(await earlierText()).toBe(expected);
  });

test("a member with a default Y.Doc keeps the history, and sees no trace of the mark", async (world) => {
  const { team, earlierText } = await writeAndDelete(world, false);
  const page = team.open(await team.join("member"));
  await page.whenArchived();
  expect([await earlierText(), page.doc.gc, page.doc.toJSON()]).toEqual(["kept, deleted", false, { "": "kept" }]);
});

test("the owner's restore keeps the history", async (world) => {
  const { team, lane, earlierText } = await writeAndDelete(world, false);
  const vandal = await team.join("vandal");
  await world.sleep(1_000);
  await publishSnapshot(vandal, lane);
  await team.server.imports.keeper.restoreDocument(team.admin, "page");
  expect(await earlierText()).toBe("kept, deleted");
});

test("a snapshot of an earlier release keeps its deleted content when it is encrypted again", async (world) => {
  const { team, lane, whole, runKeeper, earlierText } = await writeAndDelete(world, true);
  const { Y } = team.node.imports;
  const unmarked = new Y.Doc({ gc: false });
  Y.applyUpdate(unmarked, whole);
  unmarked.getText().delete(4, 9);
  const content = pack([[encode(UPDATE, [], Y.encodeStateAsUpdate(unmarked)), 0]]);
  const { worker } = await team.join("earlier");
  await world.sleep(1_000);
  const { checkpoint, generation } = await worker.call("heads", [{ lanes: [] }]);
  const file = await worker.call("sealSnapshot", [lane, checkpoint.receipt, content, generation]);
  await worker.call("putSnapshot", [lane, file]);
  await team.admin.revokeGrants();
  await runKeeper();
  expect(await earlierText()).toBe("kept, deleted");
});
