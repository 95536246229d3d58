/** Iterators over a subscription: their order, their reads and their ends. */
import type { Item } from "remuda";
import { demo, outcome, STANDARD, startDemo, write } from "../support/demo-user.js";
import { deleteDatabase } from "../support/storage-faults.js";
import { expect, test } from "../support/test.js";
import { callsTo } from "../support/workers.js";
import type { World } from "../support/world.js";

const DONE = { done: true, value: undefined };

/** A page that has stored `count` records, and has no open subscription. */
async function start(world: World, count: number) {
  const [{ provider, open }, tab] = [startDemo(world), world.device().open()];
  const user = await open(tab);
  const reader = await user.follow().live();
  await write(provider, "text", count);
  await world.eventually(() => expect(reader.items.length).toBe(count));
  await reader.stop();
  const openCount = (): Promise<number> => world.sleep(1_000).then(() => user.client.status.subscriptions.length);
  const iterate = (spec = {}) => user.subscribe([0], spec)[Symbol.asyncIterator]();
  return { ...user, provider, tab, openCount, iterate };
}

async function take(items: AsyncIterator<Item>, count: number): Promise<number[]> {
  return (await Promise.all(Array.from({ length: count }, () => items.next()))).map(({ value }) => Number(value.item));
}

test("each iterator has its own place, and the subscription lasts from the first `next` to the last end", async (world) => {
  const { iterate, openCount, provider, subscribe } = await start(world, 2);
  const [first, second] = [iterate(), iterate({ after: 1n })];
  expect([await subscribe([1]).boundary(), (await subscribe().boundary()).lastItem]).toEqual([null, 2n]);
  expect(await openCount()).toBe(0);
  const taken = Promise.all([take(first, 4), take(second, 1)]);
  await write(provider, "later", 2);
  expect(await taken).toEqual([[1, 2, 3, 4], [2]]);
  const waiting = first.next();
  await first.return();
  expect([await waiting, await openCount(), await take(second, 2)]).toEqual([DONE, 1, [3, 4]]);
  await second.return();
  expect(await openCount()).toBe(0);

  const reader = subscribe().readable().getReader();
  expect([(await reader.read()).value.item, await openCount()]).toEqual([1n, 1]);
  await reader.cancel();
  expect(await openCount()).toBe(0);
});

test("a slow consumer causes no reads", async (world) => {
  const { iterate, tab, provider } = await start(world, 4);
  const [reads, items] = [callsTo(tab, "readOn"), iterate()];
  await take(items, 4);
  await write(provider, "later", 5);
  await world.sleep(2_000);
  expect([reads.length, await take(items, 1), reads.length]).toEqual([1, [5], 2]);
});

test("a backlog is read one page ahead, and an empty early read hides no later item", async (world) => {
  const { iterate, tab, provider } = await start(world, 300);
  const [reads, items] = [callsTo(tab, "readOn"), iterate()];
  await take(items, 1);
  await write(provider, "later");
  await world.sleep(2_000);
  expect(reads).toHaveLength(2);
  expect((await take(items, 300)).at(-1)).toBe(301);
});

test("a signal ends an iterator with its reason, and closing the client ends it without one", async (world) => {
  const { iterate, client, openCount, tab } = await start(world, 0);
  const signal = tab.realm.scope.abortAfter(500);
  const items = iterate({ signal });
  await expect(items.next()).rejects.toThrow("timeout");
  expect([await items.next(), await openCount()]).toEqual([DONE, 0]);
  await expect(iterate({ signal }).next()).rejects.toThrow("timeout");
  const waiting = iterate().next();
  await world.sleep(500);
  await client[Symbol.asyncDispose]();
  expect([await waiting, await iterate().next(), tab.workers]).toEqual([DONE, DONE, []]);
});

test("the failure of a subscription is thrown after its last stored item", async (world) => {
  const { iterate, provider, follow } = await start(world, 1);
  const [items, reader] = [iterate(), await follow().live()];
  await demo(provider, "control/lies", { lies: ["withhold-record"], after: 0 });
  await write(provider, "withheld", 3);
  await reader.ended;
  expect(await take(items, 1)).toEqual([1]);
  await expect(items.next()).rejects.toMatchObject({ name: "RemudaError", code: "verify/lane-count", remedy: "halt" });
});

test("an iterator is told that the browser has deleted its items", async (world) => {
  const { iterate, client, tab } = await start(world, 2);
  const [items, states] = [iterate(), new Set<string>()];
  client.addEventListener("status", ({ detail }) => states.add(detail.storage));
  await take(items, 2);
  await deleteDatabase(tab, "remuda");
  expect(await outcome(items.next())).toBe("client/items-gone");
  expect([states.has("recovering"), states.has("evicted")]).toEqual([true, false]);
});

test("a recording holds its subscription open until it is stopped", async (world) => {
  const { subscribe, put, openCount } = await start(world, 1);
  const stop = await subscribe().record();
  await put("recorded");
  expect(await openCount()).toBe(1);
  const { file, isComplete } = await stop();
  expect([Buffer.from(file).includes("recorded"), isComplete, await openCount()]).toEqual([true, true, 0]);
  expect(await outcome(stop())).toBe("client/no-recording");
});

test("each snapshot has its own signature, and hydrating leaves no subscription open", async (world) => {
  const { client, options, follow, subscribe, put, lane, tab } = await start(world, 0);
  const reader = await follow([0, 1]).live();
  await put("text").then(() => reader.sees("text"));
  const { publicKey, privateKey } = await tab.imports.remuda.generateHolderKey();
  const signer = {
    publicKey: Buffer.from(publicKey).toString("hex"),
    sign: async (digest) => new Uint8Array(await tab.realm.scope.crypto.subtle.sign("Ed25519", privateKey, digest)),
  };
  const lanes = [lane(0), lane(1)].sort();
  const bytes = Uint8Array.of(7);
  const parts = lanes.map((lane) => ({ lane, bytes, reference: bytes, encryptionGeneration: 0n }));
  const publish = (by) => subscribe([0, 1]).publishSnapshots(reader.items.at(-1).item, parts, by);
  expect(await outcome(publish({ ...signer, sign: async () => new Uint8Array(63) }))).toBe("client/invalid-argument");
  const generation = { ...(await publish(signer)), authorizedKeys: [signer.publicKey] };
  await client.close();
  const other = await tab.imports.remuda.connect({ ...options, database: "other" });
  const { contents } = await other.subscribe({ lanes, verification: "scoped-proofs" }).hydrate(generation);
  await world.sleep(1_000);
  expect([contents, other.status.subscriptions]).toEqual([[bytes, bytes], []]);
});

test("a gap is accepted only behind a signed floor", async (world) => {
  const [{ provider, open }, tab] = [startDemo(world, ...STANDARD), world.device().open()];
  const { client, subscribe, follow, put, stored } = await open(tab);
  const reader = follow();
  await put("read").then(() => reader.sees("read"));
  expect(await outcome(subscribe().acceptGap())).toBe("client/no-floor");
  await reader.stop();
  await world.sleep(1_000);
  await put("expired");
  await demo(provider, "control/collect", { keepMs: 0 });
  expect(await follow().ended).toBe("provider/cursor-too-old");
  await subscribe().acceptGap();
  expect(await stored()).toEqual(["read", "gap"]);
  tab.device.link.cut();
  const waiting = outcome(subscribe([1]).acceptGap());
  await world.sleep(1_000);
  await client.close();
  expect(await waiting).toBe("client/closed");
});
