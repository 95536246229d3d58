/** A script deletes a document with a state that the servers do not share. A later copy of the stream leaves it out. */
import { startPortal } from "../support/portal.js";
import { MemoryState, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

async function deleteElsewhere(world: World, age: string) {
  const site = startPortal(world, { authors: true });
  await site.type("acme", "plan", "must go");
  await site.type("acme", "notes", "must stay");
  const state = new MemoryState();
  if (age === "a copied") state.rows = new Map(site.owner.state.rows);
  await (await site.admin.openStream({ ...site.owner, name: "acme", state })).deleteDocument("plan");
  return site;
}

for (const age of ["an empty", "a copied"]) {
  test(`a migration leaves out a document that was deleted with ${age} state`, async (world) => {
    const site = await deleteElsewhere(world, age);
    const next = world.provider();
    const from = await site.streams.get("acme");
    const to = await site.admin.createStream({ ...site.owner, node: next.url, name: "acme" });
    await site.admin.migrateStream({ from, to, redirect: () => {} });
    site.streams = site.admin.streamSet({ ...site.owner, node: next.url });

    expect(next.folder.filesWith("must go")).toEqual([]);
    expect(await site.text("acme", "notes")).toBe("must stay");
    expect(await refusal(site.type("acme", "plan", "again"))).toMatch(/^admin\/no-document.*deleted/);
  });

  test(`a recovery leaves out a document that was deleted with ${age} state`, async (world) => {
    const site = await deleteElsewhere(world, age);
    expect(await site.recover("acme")).toMatchObject({ documents: 1, records: 1, hasGap: false });
    site.streams = site.admin.streamSet(site.owner);

    expect(await site.text("acme", "notes")).toBe("must stay");
    expect(await refusal(site.type("acme", "plan", "again"))).toMatch(/^admin\/no-document.*deleted/);
  });
}

test("the target of a migration with its own `copy` inherits a deletion that was made elsewhere", async (world) => {
  const site = await deleteElsewhere(world, "an empty");
  const { url: node } = world.provider();
  const from = await site.streams.get("acme");
  const to = await site.admin.createStream({ ...site.owner, node, name: "acme" });
  await site.admin.migrateStream({ from, to, redirect: () => {}, copy: async () => {} });
  site.streams = site.admin.streamSet({ ...site.owner, node });
  expect(await refusal(site.type("acme", "plan", "again"))).toMatch(/^admin\/no-document.*deleted/);
});

test("a dry run counts no record of a document that was deleted elsewhere, and leaves the state unchanged", async (world) => {
  const site = await deleteElsewhere(world, "an empty");
  const from = await site.streams.get("acme");
  const to = await site.admin.createStream({ ...site.owner, node: world.provider().url, name: "acme" });
  const rows = new Map(site.owner.state.rows);
  const forecast = await site.admin.migrateStream({ from, to, redirect: () => {}, dryRun: true });
  expect(forecast).toMatchObject({ documents: 1, records: 1 });
  expect(site.owner.state.rows).toEqual(rows);
});

test("a document whose lane a member has closed is still copied", async (world) => {
  const site = await deleteElsewhere(world, "an empty");
  site.rights["alice@acme"] = { role: "admin" };
  await using client = await site.join("acme");
  await client.closeLane((await site.node.imports.yjs.lanesOf(client, "notes")).document);
  await site.recover("acme");
  site.streams = site.admin.streamSet(site.owner);
  expect(await site.text("acme", "notes")).toBe("must stay");
});
