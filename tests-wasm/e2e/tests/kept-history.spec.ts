/** Streams that keep their records, as `pkg/docs/history.md` describes them. */
import { createStream, migrateStream, recoverStream } from "remuda/admin";
import { FULL } from "../../support/machine.mjs";
import { follow, put, refusal, startHosted } from "../support/hosted.js";
import { startOwned } from "../support/owner.js";
import { expect, PRODUCTION, test } from "../support/programs.js";
import { readQuietLane } from "../support/quiet-lane.js";

const FOREVER = BigInt(Number.MAX_SAFE_INTEGER);
const KEPT = { config: { retentionMs: Infinity } };
const retentionOf = async (admin) => (await admin.read()).stream.config.retentionMs;
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index);

test("the latest 50 messages of a quiet lane cost under 200 kB, and say that they rest on claims", async ({
  programs,
}) => {
  test.setTimeout(FULL ? 600_000 : 120_000);
  const { team, feed, latest, bytes } = await readQuietLane(programs, FULL ? 10_000 : 600);
  expect(bytes).toBeGreaterThan(20_000);
  expect(bytes).toBeLessThan(200_000);
  const all = [...(await feed.loadEarlier(100)), ...latest];
  expect(all.map(({ data, author, record }) => [data, author, record.assurance])).toEqual(
    range(0, 100).map((number) => [number, "writer", "claimed"]),
  );

  const whole = [];
  for await (const { record } of await (await team.join("auditor")).messages("feed"))
    if (whole.push(record.assurance) === 100) break;
  expect(new Set(whole)).toEqual(new Set(["lane-set"]));
});

for (const kind of ["fast", "standard"] as const)
  test(`a ${kind} stream keeps its retention through a backup, a recovery and a migration`, async ({ programs }) => {
    const team = await startHosted(programs, { class: kind, ...KEPT }, ["--backups", "backups"]);
    await put(await team.join("writer"), "kept");
    const backup = await fetch(`${team.host.url}/admin/backups`, {
      method: "POST",
      headers: { authorization: `Bearer ${team.owner.token}` },
    });
    const { folder } = await backup.json();
    await team.host.end("SIGTERM");
    await programs.start([PRODUCTION, "--data", folder, "--listen", new URL(team.host.url).host]);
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
    await expect.poll(() => texts).toEqual(["kept"]);
  });

test("deleting a document never takes the kept history with it", async ({ programs }) => {
  const team = await startOwned(programs);
  expect((await team.run("stream configure team --set retentionMs=Infinity")).code).toBe(0);
  const writer = await team.join("writer");
  await put(writer, "kept");
  const page = await team.open(writer);
  page.doc.getText().insert(0, "A plan");
  await page.whenArchived();
  expect(await refusal(team.admin.deleteDocument("plan", { now: true }))).toMatch(/^admin\/refused.*retentionMs/);
  expect((await team.admin.deleteDocument("plan")).goneAtMs).toBe(Infinity);
  const { texts } = follow(await team.join("reader"), "chat", { from: "start" });
  await expect.poll(() => texts).toEqual(["kept"]);
});
