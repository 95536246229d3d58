/** With its default settings, a group loses no job and no update. */
import { outcome, textOf } from "../support/demo-user.js";
import { put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const DAY_MS = 86_400_000;
const FOREVER_MS = BigInt(Number.MAX_SAFE_INTEGER);
const QUEUE = { lane: "jobs", group: "workers" };

async function start(world, retentionMs = Infinity) {
  const team = await startTeam(world, { class: "standard", config: { retentionMs } });
  team.rights.admin = { role: "admin" };
  const admin = await team.join("admin");
  const work = async (...expected) => {
    const done = [];
    void outcome(admin.consume(QUEUE, ({ record }) => done.push(textOf(record.payload))));
    await world.eventually(() => expect(done).toEqual(expected));
  };
  return { team, admin, work };
}

test("jobs from before their group run, also after a month", async (world) => {
  const { admin, work } = await start(world);
  await put(admin, "before", "jobs");
  await world.skip(30 * DAY_MS);
  await world.sleep(60_000);
  await admin.createGroup(QUEUE);
  await put(admin, "after", "jobs");
  await world.skip(30 * DAY_MS);
  await world.sleep(60_000);
  await admin.createGroup(QUEUE);
  await work("before", "after");
});

test("a new group starts at the oldest job that has not expired", async (world) => {
  const { admin, work } = await start(world, DAY_MS);
  await put(admin, "expired", "jobs");
  await world.skip(3 * DAY_MS);
  await world.sleep(600_000);
  await put(admin, "retained", "jobs");
  expect((await admin.createGroup(QUEUE)).config.start).toBeGreaterThan(0n);
  await admin.createGroup(QUEUE);
  await work("retained");
});

test("a group with the defaults of 0.7.0 opens, and loses its limits unless the caller names them", async (world) => {
  const { admin, work } = await start(world);
  const old = { ...QUEUE, start: null, recordDeadlineMs: BigInt(DAY_MS), deadLetterTtlMs: BigInt(DAY_MS) };
  await put(admin, "before", "jobs");
  await admin.createGroup(old);
  await admin.updateGroup({ ...QUEUE, maxAttempts: 3 });
  expect((await admin.createGroup(old)).config.recordDeadlineMs).toBe(old.recordDeadlineMs);
  expect((await admin.createGroup(QUEUE)).config).toMatchObject({
    start: null,
    maxAttempts: 3,
    deadLetterTtlMs: FOREVER_MS,
  });
  await put(admin, "after", "jobs");
  await world.skip(3 * DAY_MS);
  await world.sleep(60_000);
  await work("after");
});

test("a dead letter stays as long as the stream keeps its records", async (world) => {
  const { team, admin } = await start(world);
  await admin.createGroup(QUEUE);
  await put(admin, "poison", "jobs");
  const jobs = admin.group(QUEUE);
  await (await jobs.next()).value.reject("bad");
  await jobs.return();
  const wait = async (days) => {
    await world.skip(days * DAY_MS);
    await world.sleep(600_000);
  };
  await wait(40);
  const letters = admin.deadLetters(QUEUE);
  expect(textOf((await letters.next()).value.record.payload)).toBe("poison");
  await letters.return();

  await team.admin.configure({ retentionMs: 60 * DAY_MS });
  await wait(1);
  expect(await admin.readGroup(QUEUE)).toMatchObject({ dead: 1 });
  const { config } = await admin.updateGroup({ ...QUEUE, maxAttempts: 3 });
  expect(config).toMatchObject({ maxAttempts: 3, deadLetterTtlMs: BigInt(60 * DAY_MS) });
  await wait(30);
  expect(await admin.readGroup(QUEUE)).toMatchObject({ dead: 0 });
  expect((await team.admin.usage()).recordBytes).toBe(0);
});

for (const transport of ["web-socket", "long-poll"])
  test(`concurrent updates of several clients all apply over ${transport}`, async (world) => {
    const { team, admin } = await start(world);
    await admin.createGroup(QUEUE);
    const others = await Promise.all([1, 2].map(() => team.join("admin", { transport })));
    const changes = [{ maxAttempts: 3 }, { maxInFlight: 5 }, { visibilityTimeoutMs: 7_000n }, { mode: "strict-fifo" }];
    await Promise.all(changes.map((change, index) => others[index % 2].updateGroup({ ...QUEUE, ...change })));
    expect(others[0].status.transport).toBe(transport);
    expect((await admin.readGroup(QUEUE)).config).toMatchObject(Object.assign({}, ...changes));
  });
