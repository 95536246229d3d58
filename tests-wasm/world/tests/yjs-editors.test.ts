/** The orders in which editors make, connect and replace providers, and snapshots that a store refuses. */
import { outcome } from "../support/demo-user.js";
import { startDocument } from "../support/document-records.js";
import type { Page } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

/** A provider with `connect: false` for a stored document. Another provider has loaded that document meanwhile. */
async function unconnected(world: World): Promise<Page> {
  const { member, page } = await startDocument(world);
  member.offline();
  await page.type("stored").whenStored();
  await member.reload();
  const held = member.open("page", { connect: false });
  await member.open().whenLoaded;
  return held;
}

for (const connects of [true, false])
  test(`a late observer gets the stored copy as a change; connects: ${connects}`, async (world) => {
    const page = await unconnected(world);
    const seen: unknown[] = [];
    page.doc.getText().observe(({ delta }) => seen.push(...delta));
    if (connects) page.connect();
    await world.eventually(() => expect(seen).toEqual([{ insert: "stored" }]));
  });

test("`connect: false` loads for `whenLoaded`", async (world) => {
  const page = await unconnected(world);
  await page.whenLoaded;
  expect([page.text, page.shouldConnect]).toEqual(["stored", false]);
});

test("`connect: false` loads and stores for an edit", async (world) => {
  const page = await unconnected(world);
  page.doc.getMap("map").set("key", 1);
  await world.eventually(() => expect([page.text, page.stored]).toEqual(["stored", true]));
});

for (const order of ["before", "after"])
  test(`a provider that is made ${order} the last one is destroyed shows its cursor`, async (world) => {
    const { member, page: last, writer } = await startDocument(world);
    await writer.sync();
    const cursor = (): unknown => writer.page.awareness.getStates().get(last.doc.clientID)?.cursor;
    for (let place = 0; place <= 50; place++) last.awareness.setLocalStateField("cursor", place);
    await world.eventually(() => expect(cursor()).toBe(50));
    if (order === "after") last.destroy();
    const next = new member.tab.imports.yjs.RemudaProvider(last.remuda, "page", last.doc);
    next.awareness.setLocalStateField("cursor", "next");
    await next.whenSynced;
    last.destroy();
    // This is too early for a renewal to bring the cursor back.
    await world.sleep(3_000);
    expect(cursor()).toBe("next");
  });

function refuseSnapshots(world: World, url: string, lane: string): { count: number; end(): void } {
  const end = world.network.wrap(url, (server) => ({
    async fetch(request, from) {
      if (!request.url.endsWith(`${lane}/put`)) return server.fetch(request, from);
      refusals.count += 1;
      return new Response("too large", { status: 413 });
    },
  }));
  const refusals = { count: 0, end };
  return refusals;
}

test("a refused snapshot is reported once, and built again only when a caller asks", async (world) => {
  const { member, page, provider } = await startDocument(world);
  await page.type("x".repeat(50_000)).whenArchived();
  const refusals = refuseSnapshots(world, provider.url, await member.lane());
  for (let round = 0; round < 12; round++) {
    page.type("large");
    await world.sleep(10_000);
  }
  expect(refusals.count).toBe(1);
  expect(await outcome(page.whenArchived())).toBe("client/snapshot-refused");
  refusals.end();
  await page.whenArchived();
  expect([member.errors, refusals.count]).toEqual([["client/snapshot-refused"], 2]);
});

test("a keeper reports a refused snapshot once, and leaves it alone in its next rounds", async (world) => {
  const { member, page, writer, provider } = await startDocument(world);
  await page.type("large").whenDurable();
  member.tab.crash();
  const refusals = refuseSnapshots(world, provider.url, await writer.lane());
  const errors: string[] = [];
  const options = { signal: writer.tab.realm.scope.abortAfter(200_000), onError: ({ code }) => errors.push(code) };
  await writer.tab.imports.keeper.keepDocuments(await writer.connection(), options);
  expect([errors, refusals.count]).toEqual([["client/snapshot-refused"], 1]);
});
