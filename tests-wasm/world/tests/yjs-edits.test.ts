/** A user's edits on their way from the editor to the stream. */
import { startDemoTeam } from "../support/demo-members.js";
import { collect, outcome } from "../support/demo-user.js";
import { insertedBy, SLOW_BATCHES, startDocument, written } from "../support/document-records.js";
import { breakDocumentStore, killConnections } from "../support/storage-faults.js";
import { openDocument, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

test("a halt of the client rejects the promises of its documents", async (world) => {
  const team = await startTeam(world);
  const { imports, device } = team.device("ada").open();
  const remuda = await imports.remuda.connect("/access");
  device.link.cut(team.provider.url);
  const page = openDocument(imports, remuda).type("a");
  const waits = Promise.all([page.whenSynced, page.whenDurable()].map(outcome));
  team.decisions.ada = "forbidden";
  const code = await outcome(remuda.renew());
  expect([code, await waits]).toEqual(["client/access-denied", [code, code]]);
});

test("offline edits reach the outbox when the provider is destroyed before it has loaded", async (world) => {
  const member = startDemoTeam(world).join();
  await member.connection();
  member.offline();
  await member.reload();
  member.open().type("last words").destroy();
  const remuda = await member.connection();
  await world.eventually(async () => expect((await collect(remuda.outbox())).map(insertedBy)).toEqual(["last words"]));
});

test("edits are merged while appends are on their way, and durable when all of them are", async (world) => {
  const { member, page, log } = await startDocument(world);
  member.tab.device.link.stall(2_000);
  for (const letter of "abcdefg") await page.type(letter).whenStored();
  await page.whenDurable();
  expect([page.durableDoc.getText().toJSON(), page.pendingDurable]).toEqual(["abcdefg", 0]);
  expect(await log()).toEqual(["a", "b", "c", "d", "efg"]);
});

test("offline edits replace each other in the outbox, and are there after a reload", async (world) => {
  const { member, page } = await startDocument(world);
  member.offline();
  for (const letter of "abc") {
    page.type(letter);
    await world.sleep(1_000);
    expect((await collect(page.remuda.outbox())).map(insertedBy)).toEqual([page.text]);
  }
  expect([await member.reopen(), member.page.pendingDurable]).toEqual(["abc", 1]);
});

test("a refused edit is sent again, and is reported only if the refusal lasts", async (world) => {
  const { member, page, control } = await startDocument(world);
  await world.sleep(1_000);
  await control("refuse", { code: "provider/encryption-generation-stale" });
  await page.type("a").whenDurable();
  expect(member.errors).toEqual([]);
  await control("refuse", { code: "provider/verb-denied", times: 20 });
  expect(await outcome(page.type("b").whenDurable())).toBe("provider/verb-denied");
  expect([member.errors, page.pendingDurable]).toEqual([["provider/verb-denied"], 1]);
});

test("edits are not called stored while the storage is full, and are stored afterwards", async (world) => {
  const { member, page } = await startDocument(world);
  member.offline();
  const repair = breakDocumentStore(member.tab, "put", "QuotaExceededError");
  expect(await outcome(page.type("a").whenStored())).toBe("store/quota");
  expect([page.stored, member.errors]).toEqual([false, ["store/quota"]]);
  repair();
  await world.eventually(() => expect([page.stored, page.saveError]).toEqual([true, null]));
});

test("a database that is reopened during a write gets every waiting edit", async (world) => {
  const { member, page } = await startDocument(world);
  page.disconnect();
  for (const letter of "ab") {
    const reopened = new Promise<void>((resolve) => killConnections(member.tab, "closes", resolve));
    page.type(letter);
    // The next fault then comes during the repeated write. One that also ends its connection is reported as an error.
    await reopened;
  }
  await page.whenStored();
  expect(await member.reopen()).toBe("ab");
});

test("an edit is visible after a reload although the text before it was never verified", async (world) => {
  const { member, page, append } = await startDocument(world, ...SLOW_BATCHES);
  await append(written("theirs"));
  await member.sees("theirs");
  member.offline();
  await page.type(" mine").whenStored();
  expect([await member.reopen(), member.page.assurance]).toEqual(["theirs mine", "none"]);
});

test("the content that a document had before its provider is appended", async (world) => {
  const { writer, member } = await startDocument(world);
  const { Y, yjs } = writer.tab.imports;
  const doc = new Y.Doc();
  doc.getText().insert(0, "before");
  await new yjs.RemudaProvider(writer.connection(), "page", doc).whenDurable();
  await member.sees("before");
});

test("a document takes storage by its size, not by its number of updates", async (world) => {
  const { member, page, writer } = await startDocument(world);
  await writer.sync();
  const size = async (): Promise<number> => (await member.stored()).length;
  const before = await size();
  for (let batch = 0; batch < 60; batch++) await writer.page.type("0123456789").whenDurable();
  await member.sees(writer.page.text);
  await world.eventually(async () => expect((await size()) - before).toBeLessThan(1_500));
  page.disconnect();
  for (let key = 0; key < 1_000; key++) await page.type("x");
  await page.whenStored();
  expect((await size()) - before).toBeLessThan(20_000);
  expect(await member.reopen()).toHaveLength(1_600);
});
