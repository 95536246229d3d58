/** Streams that keep their records, as `pkg/docs/reference/admin.md` describes them. */
import { startOwned } from "../support/owner.js";
import { follow, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const FOREVER = BigInt(Number.MAX_SAFE_INTEGER);
const KEPT = { config: { retentionMs: Infinity } };
const retentionOf = async (admin) => (await admin.read()).stream.config.retentionMs;
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index);

test("the latest 50 messages of a quiet lane cost under 200 kB, and are proven", async (world) => {
  const config = { retentionMs: Infinity, fastBatchMaxRecords: 1 };
  const team = await startTeam(world, { encrypted: true, authors: true, config });
  const writer = await team.join("writer");
  const written = await writer.messages<number>("feed");
  // Each record is a batch. The other batches lie evenly between the feed's 100 messages.
  const [batches, tickets] = [process.env.REMUDA_FULL ? 10_000 : 600, []];
  for (let number = 0; number < 100; number++) {
    const edits = range(1, batches / 100).map(() => writer.append({ lane: "busy", payload: "an edit" }));
    const round = await Promise.all([written.append(number), ...edits]);
    await Promise.all(round.map((ticket) => ticket.provisional));
    // The outbox holds 1,024 appends.
    if (tickets.push(...round) >= 500 || number === 99) await Promise.all(tickets.splice(0).map((it) => it.durable));
  }
  await writer.close();

  const { imports, link } = world.process("reader");
  const reader = await imports.remuda.connect(team.url, { token: "reader" });
  const [feed, latest] = [await reader.messages<number>("feed", { from: { last: 50 } }), []];
  for await (const message of feed) if (latest.push(message) === 50) break;
  await feed.subscription.caughtUp();
  const bytes = link.bytes.down;
  expect(bytes).toBeGreaterThan(20_000);
  expect(bytes).toBeLessThan(200_000);
  const all = [...(await feed.loadEarlier(100)), ...latest];
  expect(all.map(({ data, author, record }) => [data, author, record.assurance])).toEqual(
    range(0, 100).map((number) => [number, "writer", "lane-set"]),
  );
});

for (const kind of ["fast", "standard"] as const)
  test(`a ${kind} stream keeps its retention through a restore, a recovery and a migration`, async (world) => {
    const team = await startTeam(world, { class: kind, ...KEPT });
    const { createStream, migrateStream, recoverStream } = team.server.imports.admin;
    await put(await team.join("writer"), "kept");
    team.provider.restart(team.provider.folder.copy());
    expect(await retentionOf(team.admin)).toBe(FOREVER);

    // Another state stands for a provider that names a retention which the owner has not set.
    const stranger = await createStream({ ...team.owner, class: kind, state: undefined });
    await stranger.configure({ retentionMs: 3_600_000 });
    expect(await refusal(team.admin.configure({ maxLanes: 100 }))).toMatch(/^admin\/registry-mismatch.*retentionMs/);
    const { stream: from } = await recoverStream({ ...team.owner, confirm: () => true });
    expect(await retentionOf(from)).toBe(FOREVER);

    const to = await createStream({ ...team.owner, name: "moved", class: kind });
    await migrateStream({ from, to, redirect: () => (team.admin = to) });
    expect(await retentionOf(to)).toBe(FOREVER);
    const { texts } = follow(await team.join("reader"), "chat", { from: "start" });
    await world.eventually(() => expect(texts).toEqual(["kept"]));
  });

test("deleting a document never takes the kept history with it", async (world) => {
  const team = await startOwned(world);
  expect((await team.run("stream configure team --set retentionMs=Infinity")).code).toBe(0);
  const writer = await team.join("writer");
  await put(writer, "kept");
  const page = await team.load(writer);
  page.doc.getText().insert(0, "A plan");
  await page.whenArchived();
  await team.admin.deleteDocument("plan", { now: true });
  expect(team.provider.folder.filesWith("A plan")).toEqual([]);
  const { texts } = follow(await team.join("reader"), "chat", { from: "start" });
  await world.eventually(() => expect(texts).toEqual(["kept"]));
});
