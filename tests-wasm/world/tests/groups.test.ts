/** Consumer groups in a page. */
import { CONSUMER, outcome, STANDARD, startDemo, textOf } from "../support/demo-user.js";
import { expect, test } from "../support/test.js";

const REASON = "99".repeat(32);
const TERMS = { visibilityTimeoutMs: 120_000n, maxVisibilityMs: 600_000n, maxInFlight: 10, maxAttempts: 50 };

async function join(world, { open }, tab, options = {}) {
  const user = await open(tab, { grant: CONSUMER, schemes: ["http"], ...options });
  const [name, deliveries, states] = [{ lane: user.lane(0), group: "88".repeat(32) }, [], []];
  const { client } = user;
  client.addEventListener("delivery-state", ({ detail }) => states.push(`${detail.sequence} ${detail.action}`));
  client.addEventListener("undecryptable", ({ detail }) =>
    states.push(`${detail.sequence} undecryptable ${detail.sealed} ${detail.decided}`),
  );
  client.addEventListener("failure", ({ detail }) => states.push(detail.failure.code));
  await user.connected();
  /** The text and attempt of each delivery. */
  const delivered = () => deliveries.map(({ record }) => `${textOf(record.payload)} ${record.attempt}`);
  return {
    ...user,
    name,
    deliveries,
    states,
    delivered,
    create: () => client.createGroup({ ...name, ...TERMS }),
    receives: (...expected) => world.eventually(() => expect(delivered()).toEqual(expected)),
    async consume() {
      for await (const delivery of client.group(name)) deliveries.push(delivery);
    },
  };
}

test("records of a group are settled by a page, and what is not comes to the next one", async (world) => {
  const [stream, tab] = [startDemo(world, ...STANDARD), world.device().open()];
  const first = await join(world, stream, tab);
  expect((await first.create()).config.maxInFlight).toBe(10);
  void first.consume();
  for (const text of ["done", "again", "never", "held"]) await first.put(text);
  await first.receives("done 1", "again 1", "never 1", "held 1");
  const [done, again, never, held] = first.deliveries;
  await held.extend(300_000n);
  expect(held.leaseExpiresAtMs).toBeGreaterThan(held.record.leaseExpiresAtMs);
  const states = [await done.ack(), await again.nack(), await never.reject(REASON)];
  expect(states.map(({ action }) => action)).toEqual(["ack", "nack", "reject"]);
  expect(await outcome(done.ack())).toBe("group/lease-over");
  const { sequence, cycle } = states[2];
  expect((await first.client.redrive({ ...first.name, sequence, cycle })).action).toBe("redrive");
  expect([done.signal.aborted, held.signal.aborted]).toEqual([true, false]);
  await world.eventually(() => expect(first.delivered().slice(4).sort()).toEqual(["again 2", "never 1"]));
  await Promise.all(first.deliveries.slice(4).map((delivery) => delivery.ack()));

  // The next page has the database of the first, and resumes after the last receipt.
  await first.client.close();
  const reloaded = await tab.reload();
  stream.provider.restart();
  const next = await join(world, stream, reloaded);
  void next.consume();
  await next.put("new");
  await next.receives("new 1");
  await next.deliveries[0].ack();
  expect(next.states).toEqual(["4 ack"]);
  await world.sleep(Number(held.leaseExpiresAtMs) - world.now - 1_000);
  expect(next.delivered()).toEqual(["new 1"]);
  await next.receives("new 1", "held 2");
  await next.client.deleteGroup(next.name);
});

test("dead letters are read by a page that consumes nothing, kept, and brought back", async (world) => {
  const [stream, device] = [startDemo(world, ...STANDARD), world.device()];
  const worker = await join(world, stream, device.open());
  await worker.create();
  void worker.consume();
  for (const text of ["done", "never"]) await worker.put(text);
  await worker.receives("done 1", "never 1");
  await worker.deliveries[1].reject(REASON);
  await worker.deliveries[0].ack();

  const reader = await join(world, stream, device.open(), { database: "reader" });
  const redriveNext = async (after) => {
    for await (const letter of reader.client.deadLetters({ ...reader.name, after })) {
      const { item, record } = letter;
      expect(record).toMatchObject({ action: "reject", attempt: 1, reason: REASON, assurance: "group-receipt" });
      expect((await letter.redrive()).successor).not.toBe(record.cycle);
      return [item, textOf(record.payload)];
    }
  };
  expect(await redriveNext(0n)).toEqual([1n, "never"]);
  // The consumer gets the record again and rejects it again, which makes the next dead letter.
  await worker.receives("done 1", "never 1", "never 1");
  await worker.deliveries[2].reject(REASON);
  expect(await redriveNext(1n)).toEqual([2n, "never"]);
  await worker.receives("done 1", "never 1", "never 1", "never 1");
});

test("what a page cannot open is given back or rejected, and told, and never handed out", async (world) => {
  const [stream, device] = [startDemo(world, ...STANDARD, "--encrypted"), world.device()];
  const key = (byte) => ({ generation: 0n, key: new Uint8Array(32).fill(byte) });
  const writer = await join(world, stream, device.open(), { dataKeys: [key(5)] });
  await writer.create();
  await writer.put("sealed");
  await writer.client.close();
  for (const [database, dataKeys, code, decision] of [
    ["without", [], "encryption/no-key", "nack"],
    ["another", [key(6)], "verify/aead", "reject"],
  ]) {
    const other = await join(world, stream, device.open(), { database, dataKeys });
    void other.consume();
    await world.eventually(() =>
      expect(other.states).toEqual([`0 undecryptable ${code} ${decision}`, `0 ${decision}`]),
    );
    expect(other.delivered()).toEqual([]);
    await other.client.close();
  }
});
