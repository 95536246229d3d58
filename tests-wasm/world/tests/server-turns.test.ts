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

const increment = (doc): number => doc.getMap().set("count", (doc.getMap().get("count") ?? 0) + 1);

async function start(world) {
  const { node, admin } = await startTeam(world);
  const signal = node.realm.scope.abortAfter(20_000);
  return (name, change) => node.imports.keeper.editDocument(admin, name, change, { signal });
}

test("nested edits of the outer edit's document run at once and in turn, before an independent one", async (world) => {
  const edit = await start(world);
  const outer = edit("plan", async () => {
    await world.sleep(1_000);
    return Promise.all([edit("plan", increment), edit("plan", increment).catch(String)]);
  });
  expect(await Promise.all([outer, edit("plan", increment)])).toEqual([[1, 2], 3]);
});

for (const size of [2, 3])
  test(`${size} edits that each wait for the next one's document all end`, async (world) => {
    const edit = await start(world);
    const calls = Array.from({ length: size }, (_, at) =>
      edit(`board ${at}`, () => world.sleep(1_000).then(() => edit(`board ${(at + 1) % size}`, increment))),
    );
    expect(await Promise.all(calls)).toEqual(Array(size).fill(1));
  });

test("nested edits of independent calls run in turn", async (world) => {
  const edit = await start(world);
  const counts = await Promise.all(["a", "b", "c"].map((name) => edit(name, () => edit("total", increment))));
  expect(counts.sort()).toEqual([1, 2, 3]);
});

test("an edit that the outer one does not await sees that one's result", async (world) => {
  const edit = await start(world);
  let inner: Promise<number>;
  await edit("plan", async (doc) => {
    inner = edit("plan", increment).catch(String);
    await world.sleep(1_000);
    increment(doc);
  });
  expect(await inner).toBe(2);
});

test("an edit that hangs does not block its document for ever", async (world) => {
  const { node, admin } = await startTeam(world);
  void node.imports.keeper.editDocument(admin, "plan", () => new Promise(() => {}));
  expect(await node.imports.keeper.editDocument(admin, "plan", increment)).toBe(1);
});
