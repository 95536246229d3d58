/** Concurrent edits of one document in one process. */
import { startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

test("edits run in the order of their calls, past one that fails and one that gives up", async (world) => {
  const { node, admin, owner } = await startTeam(world);
  const { editDocument } = node.imports.keeper;
  const count = (doc): number => doc.getMap().set("count", (doc.getMap().get("count") ?? 0) + 1);
  const [other, impatient] = [await node.imports.admin.openStream(owner), new AbortController()];
  const calls = Promise.allSettled([
    editDocument(admin, "plan", (doc) => world.sleep(5_000).then(() => count(doc))),
    editDocument(admin, "plan", count, { signal: impatient.signal }),
    editDocument(admin, "plan", () => Promise.reject("failed")),
    editDocument(admin, "plan", count),
  ]);
  expect(await Promise.race([calls, editDocument(admin, "notes", count)])).toBe(1);
  impatient.abort("gave up");
  expect(await editDocument(other, "plan", count)).toBe(3);
  expect((await calls).map((it) => ("value" in it ? it.value : it.reason))).toEqual([1, "gave up", "failed", 2]);
});

test("an edit that waits for another edit of its document ends", async (world) => {
  const { node, admin } = await startTeam(world);
  const { editDocument } = node.imports.keeper;
  expect(await editDocument(admin, "plan", () => editDocument(admin, "plan", () => "inner"))).toBe("inner");
});
