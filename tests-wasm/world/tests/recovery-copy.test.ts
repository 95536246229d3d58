/** A recovery or a migration moves the groups of a stream, and finishes on a stream that is full. */
import { follow, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const ALL_VERBS = ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "LANE_ADMIN", "GROUP_ADMIN", "REDRIVE"];
const JOBS = { lane: "jobs", group: "workers" };
const textOf = ({ payload }) => new TextDecoder().decode(payload);

/** The owner's state, and the provider's streams with their records and bytes. */
async function stored(team) {
  const { listStreams } = team.server.imports.admin;
  const streams = (await listStreams(team.owner)).map((it) => [it.streamId, it.status, it.recordBytes]);
  return [[...team.owner.state.rows.values()], streams, (await team.admin.read()).stream];
}

/** A dry run comes first. It must change nothing, and give the same counts. */
async function recover(team, options = {}) {
  const { recoverStream } = team.server.imports.admin;
  const before = await stored(team);
  const forecast = await recoverStream({ ...team.owner, dryRun: true });
  expect(await stored(team)).toEqual(before);
  const result = await recoverStream({ ...team.owner, confirm: () => true, ...options });
  expect({ ...result, lanes: {}, stream: undefined }).toEqual(forecast);
  team.admin = result.stream;
  return result;
}

/** Aborts a recovery during its copy, and waits until it has stopped. */
async function abortRecovery(world, team, records = 0) {
  const stop = new AbortController();
  await refusal(recover(team, { signal: stop.signal, onProgress: ({ count }) => count >= records && stop.abort() }));
  await world.eventually(async () => expect(String((await stored(team))[0])).not.toContain("copyLease"));
}

test("groups keep their settings, jobs, attempts and dead letters through two recoveries", async (world) => {
  const team = await startTeam(world, { class: "standard", encrypted: true, authors: true });
  team.rights.worker = { verbs: ALL_VERBS };
  const before = await team.join("worker");
  const created = { ...JOBS, mode: "concurrent", maxAttempts: 2, start: null };
  await put(before, "before the group", "jobs");
  const { config } = await before.createGroup(created);
  await before.updateGroup({ ...config, maxAttempts: 3 });
  await before.createGroup({ lane: "jobs", group: "retired" });
  await before.deleteGroup({ lane: "jobs", group: "retired" });
  // Each new lane shifts the sequences of the copy.
  for (const job of ["done", "rejected", "exhausted", "retried", "done too", "held"]) {
    await put(before, job, "jobs");
    await put(before, "other", `lane of ${job}`);
  }
  let left = 8;
  let reason: string;
  for await (const delivery of before.group(JOBS)) {
    const job = textOf(delivery.record);
    if (job.startsWith("done")) await delivery.ack();
    if (job === "rejected") ({ reason } = await delivery.reject("ab".repeat(32)));
    if (job === "exhausted") await delivery.nack();
    if (job === "retried") await delivery.nack(3_000n);
    if (--left === 0) break;
  }
  const waiting = Array.from({ length: 140 }, (_, index) => `waiting ${index}`);
  await Promise.all(waiting.map((job) => put(before, job, "jobs")));
  await before.close();

  const groups = { count: 1, waiting: 142, deadLetters: 2 };
  expect(await recover(team)).toMatchObject({ records: 153, groups });
  expect(await recover(team)).toMatchObject({ records: 153, groups });

  const after = await team.join("worker");
  const failures = [];
  after.addEventListener("failure", ({ detail }) => failures.push(detail.failure));
  await after.createGroup(created);
  expect((await after.readGroup(JOBS)).config.maxAttempts).toBe(3);
  expect(await refusal(after.createGroup({ lane: "jobs", group: "retired" }))).toContain("was deleted");
  const dead = [];
  for await (const letter of after.deadLetters(JOBS)) if (dead.push(letter) === 2) break;
  expect(dead.map(({ record: it }) => [textOf(it), it.action, it.attempt, it.reason])).toEqual([
    ["rejected", "reject", 1, reason],
    ["exhausted", "nack", 3, null],
  ]);
  await dead[0].redrive();
  const ran = {};
  for await (const delivery of after.group(JOBS)) {
    ran[textOf(delivery.record)] = delivery.record.attempt;
    await delivery.ack();
    if (Object.keys(ran).length === 143) break;
  }
  expect(ran).toEqual({ ...Object.fromEntries(waiting.map((job) => [job, 1])), rejected: 1, retried: 2, held: 2 });
  expect([await after.readGroup(JOBS), failures]).toMatchObject([{ waiting: 0, leased: 0, dead: 1 }, []]);
});

test("two migrations at once copy each record once", async (world) => {
  const team = await startTeam(world, { class: "fast" });
  const { createStream, migrateStream, openStream } = team.server.imports.admin;
  const alice = await team.join("alice");
  for (const text of ["a", "b", "c"]) await put(alice, text);
  const to = await createStream({ ...team.owner, name: "next", class: "fast", encrypted: true });
  const obstacles = [];
  const migrate = async () =>
    migrateStream({
      from: await openStream(team.owner),
      to,
      redirect: () => (team.admin = to),
      onProgress: ({ obstacle }) => obstacles.push(obstacle),
    });
  expect(await Promise.all([migrate(), migrate()])).toMatchObject([{ records: 3 }, { records: 3 }]);
  expect(obstacles).toContain("admin/migrating: Another call is copying the stream.");
  const { texts } = follow(await team.join("reader"), "chat", { from: "start" });
  await world.eventually(() => expect(texts).toEqual(["a", "b", "c"]));
});

test("a recovery whose successor got a stray record starts again with another", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  const { listStreams, openStream, recoverStream } = team.server.imports.admin;
  await put(await team.join("alice"), "kept");
  await abortRecovery(world, team);
  const { streamId } = (await listStreams(team.owner)).find((it) => it.streamId !== team.admin.streamId);
  const stray = await (await openStream({ ...team.owner, name: undefined, streamId })).connect();
  await put(stray, "stray");
  const again = () => recoverStream({ ...team.owner, confirm: () => true });
  expect(await refusal(again())).toContain("admin/migration-mismatch");
  const [first, second] = await Promise.all([again(), again()]);
  expect([first.records, second.records, second.stream.streamId]).toEqual([1, 1, first.stream.streamId]);
  team.admin = first.stream;
  const { texts } = follow(await team.join("reader"));
  await world.eventually(() => expect(texts).toEqual(["kept"]));
});

test("a recovery that resumes has the settings that were changed since it created its successor", async (world) => {
  const team = await startTeam(world, { class: "standard", config: { maxMessageBytes: 1_024 } });
  const { recoverStream } = team.server.imports.admin;
  const store = team.owner.state;
  // This call fails just before it locks the members out.
  const compareAndSet = (key: string, ...values) =>
    values.at(-1)?.includes('"migration"') ? Promise.reject(new Error("full")) : store.compareAndSet(key, ...values);
  await refusal(
    recoverStream({ ...team.owner, state: { get: store.get.bind(store), compareAndSet }, confirm: () => true }),
  );
  await team.admin.configure({ maxMessageBytes: 4_096, retentionMs: Infinity });
  await put(await team.join("alice"), "x".repeat(2_000));

  const { records, stream } = await recoverStream({ ...team.owner, confirm: () => true });
  const { maxMessageBytes, retentionMs } = (await stream.read()).stream.config;
  expect([records, maxMessageBytes, Number(retentionMs)]).toEqual([1, 4_096, Number.MAX_SAFE_INTEGER]);
});

test("records may expire while a recovery runs, and no finished job runs again", async (world) => {
  const config = { retentionMs: 3_600_000, idempotencyHorizonMs: 3_600_000 };
  const team = await startTeam(world, { class: "standard", config });
  const { recoverStream } = team.server.imports.admin;
  const work = async (client, count: number) => {
    const ran = [];
    for await (const delivery of client.group(JOBS)) {
      await delivery.ack();
      if (ran.push(textOf(delivery.record)) === count) return ran;
    }
  };
  team.rights.worker = { verbs: ALL_VERBS };
  const early = await team.join("worker");
  await early.createGroup({ ...JOBS, deadLetterTtlMs: 60_000n });
  for (const job of ["old", "same"]) await put(early, job, "jobs");
  await work(early, 2);
  await early.close();
  await world.skip(2_400_000);
  const late = await team.join("worker");
  for (const job of ["same", "new", "newest"]) await put(late, job, "jobs");
  await late.close();
  await abortRecovery(world, team, 3);

  await world.skip(2_400_000);
  await world.eventually(async () => expect((await recoverStream({ ...team.owner, dryRun: true })).records).toBe(3));
  const result = await recoverStream({ ...team.owner, confirm: () => true });
  expect(result).toMatchObject({ records: 5, hasGap: true, groups: { waiting: 3 } });
  team.admin = result.stream;
  expect(await work(await team.join("worker"), 3)).toEqual(["same", "new", "newest"]);
  const { texts } = follow(await team.join("reader"), "jobs");
  await world.eventually(() => expect(texts).toEqual(["old", "same", "same", "new", "newest"]));
});

test("a recovery that another overtakes leaves the other's copy in place", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  await put(await team.join("alice"), "kept");
  const confirm = async () => (await recover(team)).records === 1;
  expect(await refusal(recover(team, { confirm }))).toContain("another recovery of this stream has finished");

  // The other run finishes just after this one has read that a recovery is under way.
  await abortRecovery(world, team);
  const store = team.owner.state;
  let other: Promise<unknown>;
  const get = async (key: string) => {
    const value = await store.get(key);
    if (value?.includes("successorNonce")) other ??= recover(team);
    await other;
    return value;
  };
  expect((await recover(team, { state: { get, compareAndSet: store.compareAndSet.bind(store) } })).records).toBe(1);
  expect(await other).toMatchObject({ records: 1 });
  const { texts } = follow(await team.join("reader"));
  await world.eventually(() => expect(texts).toEqual(["kept"]));
});

for (const streamClass of ["standard", "fast"]) {
  test(`a ${streamClass} stream that its members have filled is recovered, with progress`, async (world) => {
    const team = await startTeam(world, { class: streamClass, config: { retainedBytesLimit: 1 << 20 } });
    // A member who holds nothing may write whatever fits.
    const sizes = [500_000, 250_000, 200_000, 90_000].flatMap((bytes) => [bytes / 2, bytes / 2]);
    for (const [index, bytes] of sizes.entries()) await put(await team.join(`user${index}`), world.random.bytes(bytes));
    const steps = new Map();
    const result = await recover(team, { onProgress: ({ step, count }) => steps.set(step, count) });
    expect([result.records, steps.get("copy")]).toEqual([8, 8]);
    const { texts } = follow(await team.join("reader"), "chat", { from: "start" });
    await world.eventually(() => expect(texts.length).toBe(8));
  });

  test(`a migration to a smaller ${streamClass} stream says at once that it is full`, async (world) => {
    const team = await startTeam(world, { class: streamClass });
    const { createStream, migrateStream } = team.server.imports.admin;
    const alice = await team.join("alice");
    for (let count = 0; count < 8; count++) await put(alice, world.random.bytes(200_000));
    const config = { retainedBytesLimit: 1 << 20 };
    const to = await createStream({ ...team.owner, name: "small", class: streamClass, config });
    const migrate = () => migrateStream({ from: team.admin, to, redirect: () => null });
    const dryRun = await migrateStream({ from: team.admin, to, redirect: () => null, dryRun: true });
    expect([dryRun.records, dryRun.proven, await put(alice, "still open")]).toMatchObject([8, 8, { durable: true }]);
    expect(await refusal(migrate())).toMatch(/^provider\/backpressure.*retainedBytesLimit/);
    await to.configure({ retainedBytesLimit: 4 << 20 });
    expect((await migrate()).records).toBe(9);
  });
}

test("a copy passes an unreadable record and an overdue one, and outlasts a crash of the provider", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const alice = await team.join("alice");
  const texts = Array.from({ length: 40 }, (_, index) => `text ${index}`);
  await Promise.all(texts.map((text, index) => put(alice, text, index % 2 ? "chat" : "side")));
  await alice.send({ lane: "chat", payload: "overdue", expiresAtMs: 1n });
  const { options } = alice.setup;
  const dataKeys = options.dataKeys.map(({ generation }) => ({ generation, key: world.random.bytes(32) }));
  const { context, streamId, grant, key: signer, endpoints: endpoint } = options;
  const kind = { node: team.provider.url, laneNames: true, allowLoopback: true };
  await put(
    await team.node.imports.remuda.connect({ ...kind, context, streamId, grant, signer, endpoint, dataKeys }),
    "wrong key",
  );
  const order = async (client) => {
    const found = [];
    for await (const item of client.subscribe({ lanes: ["chat", "side"], from: "start" }))
      if (item.payload && found.push([item.messageId, textOf(item), item.expiresAtMs]) === 41) return found;
  };
  const before = await order(alice);
  let crash: Promise<unknown>;
  const onProgress = ({ step, count }) => {
    if (step === "copy" && count === 20) {
      if (crash) return;
      team.provider.kill();
      crash = world.sleep(1_000).then(() => team.provider.start());
    }
  };
  expect(await recover(team, { onProgress })).toMatchObject({ records: 41, proven: 41, unreadable: 1 });
  expect(await crash).toBe(team.provider);
  expect(await order(await team.join("bob"))).toEqual(before);
});

test("the copy of a document with an unreadable record is not proven", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const alice = await team.join("alice");
  await team.open(alice, "page", { presence: false }).type("text").whenArchived();
  await put(alice, "a message");
  const { document } = await team.node.imports.yjs.lanesOf(alice, "page");
  const { context, streamId, grant, key: signer, endpoints: endpoint, dataKeys: keys } = alice.setup.options;
  const dataKeys = keys.map(({ generation }) => ({ generation, key: world.random.bytes(32) }));
  const kind = { node: team.provider.url, allowLoopback: true };
  const other = await team.node.imports.remuda.connect({
    ...kind,
    context,
    streamId,
    grant,
    signer,
    endpoint,
    dataKeys,
  });
  await put(other, "wrong key", document);
  const result = await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true });
  team.admin = result.stream;
  expect(result).toMatchObject({ proven: 1, unreadable: 1, completeness: "expired" });
  expect(result.incomplete).toEqual([result.lanes[document]]);
  expect(await team.open(await team.join("bob"), "page", { presence: false }).whenProven()).toBe("expired");
});
