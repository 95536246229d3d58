/** A work queue through `connect(url)`, with the default settings. */
import type { Delivery, Remuda } from "remuda";
import { refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const GROUP = { lane: "jobs", group: "workers" };
const VERBS = ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "GROUP_ADMIN", "REDRIVE", "LANE_ADMIN"];

const textOf = ({ record }) => new TextDecoder().decode(record.payload);

async function startQueue(world: World, jobs: number, settings = {}) {
  const team = await startTeam(world, { class: "standard" });
  team.rights.operator = { verbs: VERBS };
  const operator = await team.join("operator");
  await operator.createGroup({ ...GROUP, ...settings });
  const add = async (payload: string, lane = "jobs") => (await operator.append({ lane, payload })).durable;
  await Promise.all(Array.from({ length: jobs }, (_, index) => add(`${index}`)));
  const depth = async () => {
    const { waiting, leased, dead } = await operator.readGroup(GROUP);
    return { waiting, leased, dead };
  };
  return { team, operator, add, depth };
}

test("each worker leases only what it asks for, and leaving costs no attempt", async (world) => {
  const { team, depth } = await startQueue(world, 10);
  const workers = await Promise.all(["a", "b", "c"].map((user) => team.join(user)));
  const [a, b] = workers.slice(0, 2).map((worker) => worker.group(GROUP));
  const taken = [await a.next(), await b.next(), await a.next()].map(({ value }) => value);
  expect(await depth()).toEqual({ waiting: 7, leased: 3, dead: 0 });
  await Promise.all(taken.map((delivery) => delivery.ack()));

  const attempts = [];
  while (attempts.length < 4) {
    for await (const delivery of workers[2].group(GROUP)) {
      attempts.push((await delivery.ack()).attempt);
      break;
    }
  }
  expect([attempts, await depth()]).toEqual([[1, 1, 1, 1], { waiting: 3, leased: 0, dead: 0 }]);
  await workers[2].group({ ...GROUP, prefetch: 1 }).next();
  await world.eventually(async () => expect(await depth()).toEqual({ waiting: 1, leased: 2, dead: 0 }));
});

test("a default group fits a short retention, and still exists after that has changed", async (world) => {
  const team = await startTeam(world, { class: "standard", config: { retentionMs: 3_600_000 } });
  team.rights.operator = { verbs: VERBS };
  const operator = await team.join("operator");
  const tooLong = { ...GROUP, deadLetterTtlMs: 86_400_000n };
  expect(await refusal(operator.createGroup(tooLong))).toMatch(/group-config/);
  expect((await operator.createGroup(GROUP)).config.deadLetterTtlMs).toBe(3_600_000n);
  await team.admin.configure({ retentionMs: 7_200_000 });
  const later = await team.join("operator");
  expect((await later.createGroup(GROUP)).config.deadLetterTtlMs).toBe(3_600_000n);
  expect(await refusal(later.createGroup({ ...GROUP, deadLetterTtlMs: 1_000n }))).toMatch(/idempotency-conflict/);
});

test("a request that was given up leases nothing", async (world) => {
  const { team, add, depth } = await startQueue(world, 1);
  const worker = await team.join("a");
  const { value: held } = await worker.group(GROUP).next();
  const impatient = worker.group({ ...GROUP, signal: team.node.realm.scope.abortAfter(1_000) });
  expect(await refusal(impatient.next())).toMatch(/timeout/);
  await held.extend(30_000n);
  await add("late");
  await held.ack();
  expect(await depth()).toEqual({ waiting: 1, leased: 0, dead: 0 });
});

test("handlers run concurrently, outlast their leases, and are retried or rejected", async (world) => {
  const { team, operator, depth } = await startQueue(world, 6);
  const [runs, errors, end] = [[], [], new AbortController()];
  const leaseMs = Number((await operator.readGroup(GROUP)).config.visibilityTimeoutMs);
  let [running, most] = [0, 0];
  async function handler(delivery: Delivery) {
    const run = `${textOf(delivery)}/${delivery.record.attempt}`;
    runs.push(run);
    if (run === "4/1") throw new Error("try again");
    if (run === "5/1") return delivery.reject("no such user: Zoë, who left long ago");
    most = Math.max(most, ++running);
    await world.sleep(run === "0/1" ? 2 * leaseMs : 500);
    running -= 1;
  }
  const options = { ...GROUP, concurrency: 3, signal: end.signal, onError: ({ message }) => errors.push(message) };
  const consuming = refusal((await team.join("a")).consume(options, handler));
  await world.eventually(() => expect(runs).toContain("4/2"));
  end.abort(new Error("shutdown"));
  expect([await consuming, running, most, errors]).toEqual(["shutdown", 0, 3, ["try again"]]);
  expect(runs.sort()).toEqual(["0/1", "1/1", "2/1", "3/1", "4/1", "4/2", "5/1"]);
  expect(await depth()).toEqual({ waiting: 0, leased: 0, dead: 1 });
  expect((await operator.deadLetters(GROUP).next()).value.reasonText).toBe("no such user: Zoë, who left lon");
  expect(await refusal(operator.consume({ ...GROUP, concurrency: 0 }, handler))).toMatch(/`concurrency` must be/);
});

test("a busy group leaves the grant's leases to another group", async (world) => {
  const { team, operator, add } = await startQueue(world, 5);
  const mail = { lane: "mail", group: "senders" };
  await operator.createGroup(mail);
  team.rights.a = { maxInFlight: 2 };
  const worker = await team.join("a");
  await worker.group(GROUP).next();
  await add("hello", "mail");
  expect(textOf((await worker.group(mail).next()).value)).toBe("hello");
});

test("createGroup is safe at every start, and updates keep the other settings", async (world) => {
  const { team, depth } = await startQueue(world, 0, { maxInFlight: 8 });
  const failures = [];
  async function start(settings: object): Promise<number> {
    const service: Remuda = await team.join("operator");
    service.addEventListener("failure", ({ detail }) => failures.push(detail.failure.code));
    const { config } = await service.createGroup({ ...GROUP, maxInFlight: 8, ...settings });
    await service.close();
    return config.maxAttempts;
  }
  team.provider.kill();
  team.provider.start();
  expect(await start({})).toBe(10);
  await world.eventually(async () => expect(await refusal(depth())).toBe("accepted"));
  await team.admin.revokeGrants();
  expect(await depth(), "an idle client renews its grant").toEqual({ waiting: 0, leased: 0, dead: 0 });
  expect(await start({})).toBe(10);
  const operator = await team.join("operator");
  expect((await operator.updateGroup({ ...GROUP, maxAttempts: 3 })).config).toMatchObject({ maxInFlight: 8 });
  expect([await start({}), await start({ maxAttempts: 3 }), failures]).toEqual([3, 3, []]);
  expect(await refusal(start({ maxAttempts: 4 }))).toMatch(/^provider\/idempotency-conflict.*update/);

  const missing = { lane: "jobs", group: "nobody" };
  expect(await operator.readGroup(missing)).toBeNull();
  expect(await refusal(operator.updateGroup({ ...missing, maxAttempts: 3 }))).toMatch(/^provider\/group-not-found/);
  team.rights.outsider = { lanes: ["chat"] };
  expect(await refusal((await team.join("outsider")).readGroup(GROUP))).toMatch(/does not cover lane/);
});

test("over long-poll, a request does not wait for a held poll", async (world) => {
  const { team, depth } = await startQueue(world, 6);
  const { context, streamId, nodes, grant, key } = (await team.join("a")).setup.options;
  const endpoint = `${team.provider.url}/streams/${streamId}/cbqs`;
  const options = { context, streamId, node: nodes, endpoint, grant, signer: key };
  const worker = await team.node.imports.remuda.connect({ ...options, allowLoopback: true, laneNames: true });
  // The provider holds a poll for longer than this.
  const deliveries = worker.group({ ...GROUP, signal: team.node.realm.scope.abortAfter(15_000) });
  const taken = [];
  for (const pauseMs of [0, 0, 500, 500]) {
    await world.sleep(pauseMs);
    taken.push((await deliveries.next()).value);
    if (pauseMs === 0) await taken.at(-1).ack();
  }
  expect(taken.map(({ record }) => record.attempt)).toEqual([1, 1, 1, 1]);
  expect([worker.status.transport, await depth()]).toEqual(["long-poll", { waiting: 2, leased: 2, dead: 0 }]);
});

test("dead letters end with the refusal of their group, and accuse nobody", async (world) => {
  const { team, operator } = await startQueue(world, 1);
  await (await operator.group(GROUP).next()).value.reject("dead");
  // The answer to the first subscription, which is the group's, becomes error 3908: the grant lacks a verb.
  // The group's receipts then follow the answer to the second.
  world.network.wrap(team.provider.url, (server) => ({
    socket(request, client, from) {
      let opened = 0;
      const receipts: Uint8Array[] = [];
      const send = (bytes: Uint8Array): void => {
        const frame = Buffer.from(bytes);
        const isOpened = frame[1] === 3 && frame.readUInt16BE(34) === 11;
        if (isOpened) opened += 1;
        if (opened !== 1) for (const next of [bytes, ...receipts.splice(0)]) client.send(next);
        else if (!isOpened) receipts.push(bytes);
        else
          client.send(
            Buffer.concat([Buffer.of(1, 7, 1), frame.subarray(2, 34), Buffer.of(0, 15, 68), Buffer.alloc(8)]),
          );
      };
      return server.socket(request, { ...client, send }, from);
    },
  }));
  const reader = await team.join("reader");
  // The client renews its grant before it reports a refusal. The letter arrives meanwhile.
  team.delay = world.timer(3_000);
  expect(await refusal(reader.deadLetters(GROUP).next())).toMatch(/^provider\/verb-denied/);
});

test("the bookkeeping of finished jobs goes after a day, and an unfinished job and a returning worker go on", async (world) => {
  const team = await startTeam(world, { class: "standard", config: { retentionMs: Infinity } });
  team.rights.operator = { verbs: VERBS };
  const [operator, device] = [await team.join("operator"), team.device("worker")];
  await operator.createGroup(GROUP);
  const add = async (payload: string) => (await operator.append({ lane: "jobs", payload })).durable;
  const work = async (count: number): Promise<string[]> => {
    const tab = device.open();
    const texts: string[] = [];
    for await (const delivery of (await tab.imports.remuda.connect("/access")).group(GROUP)) {
      await delivery.ack();
      if (texts.push(textOf(delivery)) === count) break;
    }
    await tab.close();
    return texts;
  };
  await add("the first");
  await work(1);
  for (let job = 0; job < 40; job++) await add(`${job}`);
  let done = 0;
  for await (const delivery of operator.group(GROUP)) {
    await delivery.ack();
    if (++done === 40) break;
  }
  await add("unfinished");
  const before = (await team.admin.usage()).bookkeepingBytes;
  await world.skip(3 * 86_400_000);
  await world.eventually(async () => expect((await team.admin.usage()).bookkeepingBytes).toBeLessThan(before / 10));
  expect(await work(1)).toEqual(["unfinished"]);
  expect(await operator.readGroup(GROUP)).toMatchObject({ waiting: 0, leased: 0, dead: 0 });
});
