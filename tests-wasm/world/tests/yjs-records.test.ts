/** How a document treats the records of others: provisional, damaged, unreadable and missing ones. */
import * as Y from "yjs";
import { ANSWERED, decode, encode, REQUEST, split, UPDATE } from "../../../pkg/src/documents/message.js";
import { READ_ONLY, startDemoTeam } from "../support/demo-members.js";
import { outcome } from "../support/demo-user.js";
import { SLOW_BATCHES, startDocument, written } from "../support/document-records.js";
import { startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

test("a stored subscription to the lane is imported, and own edits stay out of `durableDoc`", async (world) => {
  const { writer, append } = await startDocument(world);
  const { messageId } = await append(written("stored"));
  const spec = { lanes: [await writer.lane()], verification: "scoped-proofs" } as const;
  for await (const item of (await writer.connection()).subscribe(spec)) if (item.messageId === messageId) break;
  writer.offline();
  expect(await writer.reopen()).toBe("stored");
  await writer.page.type(" own").whenStored();
  expect(writer.page.durableDoc.getText().toJSON()).toBe("stored");
});

test("a record that is no update is left out and reported", async (world) => {
  const { member, page, append } = await startDocument(world);
  for (const payload of [Uint8Array.of(UPDATE, 200, 200), written("fine")]) await append(payload);
  await world.eventually(() => expect([page.text, member.errors]).toEqual(["fine", ["client/not-an-update"]]));
});

test("a batch that never reached the page is fetched", async (world) => {
  const { member, page, append } = await startDocument(world);
  const [{ scope }] = member.tab.workers;
  const { postMessage } = scope;
  scope.postMessage = (data) => [data.message].flat()[0].type === "event" || postMessage(data);
  await (await append(written("a"))).durable;
  await world.sleep(500);
  expect(page.text).toBe("");
  scope.postMessage = postMessage;
  await append(written("b"));
  await member.sees("ab");
});

test("a document is not synced while the snapshot store is down, and still exchanges edits", async (world) => {
  const { page, writer, provider, append } = await startDocument(world);
  await page.type("old").whenArchived();
  const repair = world.network.wrap(provider.url, (server) => ({
    fetch: async (request, from) =>
      request.url.includes("/snapshots/") ? new Response("down", { status: 503 }) : server.fetch(request, from),
  }));
  const late = writer.open().type("own");
  await world.eventually(() => expect(writer.errors).toEqual(["client/snapshot-store"]));
  await late.whenDurable();
  await append(written("new"));
  await world.eventually(() => expect(late.text).toContain("new"));
  expect([late.synced, late.assurance]).toEqual([false, "none"]);
  repair();
  await late.whenSynced;
  await world.eventually(() => expect([late.text, late.assurance]).toEqual([page.text, "lane-set"]));
});

test("a snapshot has nothing provisional, and may lie between the parts of a large update", async (world) => {
  const { member, page, append, expire, join } = await startDocument(world, ...SLOW_BATCHES);
  const [first, second] = split(decode(written("x".repeat(100_000))).bytes);
  await (await append(first)).durable;
  await append(written("provisional"));
  await member.sees("provisional");
  await page.whenArchived();
  expect(new TextDecoder().decode(await member.snapshot())).not.toContain("provisional");
  await member.tab.close();
  await expire();
  await (await append(second)).durable;
  expect((await join().sync()).length).toBe(100_000 + "provisional".length);
});

test("a large snapshot with later records is encrypted again at once after a key rotation", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const first = await team.join("ada");
  const page = team.open(first).type("x".repeat(300_000));
  await page.whenArchived();
  await page.type("y").whenDurable();
  await first.close();
  await team.admin.revokeGrants();
  const next = team.open(await team.join("ada"));
  await next.whenSynced;
  await world.eventually(() => expect(next.archived).toBe(true), 5_000);
});

test("no snapshot is published over an unreadable record", async (world) => {
  const { join, control } = startDemoTeam(world, "--encrypted");
  const [owner, late] = [join(), join()];
  await owner.publishKeys(0, [await owner.memberKey()]);
  await owner.open().type("sealed").whenDurable();
  await owner.reload();
  await owner.publishKeys(1, [await owner.memberKey(), await late.memberKey()]);
  const before = await owner.snapshot();
  await owner.tab.close();
  await control("chain", { operation: "activate-generation" });
  const page = late.open().type("readable");
  await page.whenDurable();
  expect(await outcome(page.whenArchived())).toBe("encryption/no-key");
  expect([await late.snapshot(), page.text, page.synced, page.assurance]).toEqual([before, "readable", false, "none"]);
});

test("after a void, a reader appends the edit of an absent author, but not one that came back", async (world) => {
  const { member, page, writer, append, join, provider, log } = await startDocument(world, ...SLOW_BATCHES);
  const seen: string[] = [];
  page.on("void", ({ transition }) => seen.push(transition));
  page.on("assurance", (assurance) => seen.push(assurance));
  const other = await join().connection();
  await world.sleep(2_000);
  await other.append({ lane: await writer.lane(), payload: written("back") });
  await append(written("lost"));
  await member.sees("backlost");
  writer.tab.crash();
  member.offline();
  provider.restart();
  await world.sleep(5_000);
  member.offline(false);
  await world.eventually(() => expect(seen).toEqual(["none", "void", "lane-set"]));
  expect(await log()).toEqual(["back", "lost"]);
});

test("a painted edit that the verified history lacks is unproven until the reader has appended it", async (world) => {
  const { member, page, append, log } = await startDocument(world);
  const seen: string[] = [];
  page.on("assurance", (assurance) => seen.push(assurance));
  const [{ scope }] = member.tab.workers;
  const { postMessage } = scope;
  scope.postMessage = (data): void => {
    if (data.message?.event?.type === "painted") data.message.event.record.payload = written("untrue");
    postMessage(data);
  };
  await append(written("true"));
  await world.eventually(() => expect(seen).toEqual(["none", "lane-set"]));
  expect(await log()).toEqual(["true", "untrue"]);
});

test("a member who arrives is asked for history that has expired", async (world) => {
  const { join, expire } = startDemoTeam(world);
  const [author, member] = [join(), join()];
  const snapshots = { get: async () => null, put: () => Promise.reject(new Error("down")) };
  await author.open("page", { snapshots }).type("gone").whenDurable();
  author.page.disconnect();
  await expire();
  member.open();
  await world.eventually(() =>
    expect([member.page.synced, member.errors]).toEqual([false, ["client/history-missing"]]),
  );
  await world.sleep(5_000);
  author.page.connect();
  await member.sees("gone");
});

test("a member who asks is sent only the content that it lacks", async (world) => {
  const { member, writer, append, log } = await startDocument(world);
  const remuda = await writer.connection();
  const { lane: awareness } = await remuda.createLane();
  const document = await writer.lane();
  await member.reload();
  await member.open({ document, awareness }).whenSynced;
  await append(written("known"));
  await member.sees("known");
  const known = Y.encodeSnapshot(Y.snapshot(member.page.doc));
  await (await append(written("lacking"))).durable;
  await world.sleep(500);
  await remuda.append({
    lane: awareness,
    payload: encode(REQUEST, [Number(`0x${document.slice(0, 8)}`), 7, 0], known),
  });
  for await (const { payload } of remuda.subscribe({ lanes: [awareness], verification: "scoped-proofs" }))
    if (payload?.[0] === ANSWERED) break;
  expect(await log()).toEqual(["known", "lacking", "lacking"]);
});

test("`status` follows the connection, and `sync-status` fires when only `synced` changes", async (world) => {
  const { page, member, join } = await startDocument(world);
  await page.type("after the snapshot").whenDurable();
  member.tab.crash();
  const reader = join(READ_ONLY).open();
  const [states, unarchived]: unknown[][] = [[], []];
  reader.on("status", ({ status }) => status === "connecting" || states.push(status));
  reader.on("sync-status", () => unarchived.push(reader.synced && !reader.archived));
  await world.eventually(() => expect([reader.wsconnected, unarchived.at(-1)]).toEqual([true, true]));
  reader.disconnect();
  await world.eventually(() => expect(states).toEqual(["connected", "disconnected"]));
});
