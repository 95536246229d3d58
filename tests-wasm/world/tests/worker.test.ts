/** A page's calls to its worker, and a worker that breaks. */
import { collect, demo, outcome, startDemo } from "../support/demo-user.js";
import { expect, test } from "../support/test.js";
import { callsTo, throwInWorker } from "../support/workers.js";
import type { World } from "../support/world.js";

async function start(world: World, options = {}) {
  const [{ provider, open }, tab] = [startDemo(world), world.device().open()];
  const user = await open(tab, options);
  await user.connected();
  return { ...user, provider, tab };
}

for (const fault of ["never answers", "does not load"])
  test(`an application's worker that ${fault} ends the start`, async (world) => {
    let isTerminated = false;
    const worker = {
      onerror: null,
      postMessage: () => fault === "does not load" && world.timer(5).then(() => worker.onerror({ message: "404" })),
      terminate: () => (isTerminated = true),
    };
    expect([await outcome(start(world, { worker: () => worker })), isTerminated]).toEqual(["client/no-worker", true]);
  });

test("after a trap, stored appends continue, and one that may be stored is given back", async (world) => {
  const { tab, append, client } = await start(world);
  const stored = await append("stored");
  const unsure = outcome(append("unsure"));
  throwInWorker(tab);
  expect([await unsure, client.status.connection]).toEqual(["client/trap", "waiting"]);
  expect((await stored.durable).durable).toBe(true);
});

test("each restart waits longer, and a closed client has none", async (world) => {
  const { tab, client, connected } = await start(world);
  const waits: number[] = [];
  for (let round = 0; round < 4; round++) {
    await connected();
    throwInWorker(tab);
    await world.sleep(10);
    waits.push(Math.round((client.status.retryAtMs - world.now) / 50) * 50);
  }
  await client.close();
  await world.sleep(10_000);
  expect([waits, tab.workers]).toEqual([[250, 500, 1_000, 2_000], []]);
});

test("an uncaught error that is no trap is reported, and the worker continues", async (world) => {
  const { tab, failures, put } = await start(world);
  const [worker] = tab.workers;
  throwInWorker(tab, new TypeError("odd"));
  await put("text");
  expect([failures, worker.isEnded]).toEqual([["client/unexpected"], false]);
});

test("the page signs and renews, their errors are reported, and the next worker has the new grant", async (world) => {
  const { tab, options, provider, client: first, lane } = await start(world, { grant: { verbs: ["CONSUME"] } });
  expect(await outcome(first.renew())).toBe("client/invalid-argument");
  await first.close();
  const holderKey = Buffer.from((await tab.imports.remuda.holderKey()).publicKey).toString("hex");
  const grants = [Uint8Array.from(Buffer.from((await demo(provider, "grant", { holderKey })).grant, "hex"))];
  const locked = await tab.imports.remuda.connect({ ...options, signer: () => Promise.reject(new Error("locked")) });
  await world.eventually(() => expect(locked.status.halted?.code).toBe("session/signing-failed"));
  const client = await tab.imports.remuda.connect({
    ...options,
    renewGrant: async () => grants.pop() ?? Promise.reject(new Error("signed out")),
    async signer(digest) {
      return new Uint8Array(await tab.realm.scope.crypto.subtle.sign("Ed25519", options.signer, digest));
    },
  });
  await client.renew();
  await expect(client.renew()).rejects.toThrow("signed out");
  throwInWorker(tab);
  await world.sleep(10);
  expect(await outcome((await client.append({ lane: lane(0), payload: "text" })).durable)).toBe("ok");
});

test("lanes are listed page by page, with their status", async (world) => {
  const { client, lane } = await start(world, { grant: { verbs: ["LANE_ADMIN"] } });
  await client.closeLane(lane(1));
  const lanes = await collect(client.lanes({ pageSize: 3 }));
  expect([lanes.length, lanes.filter(({ status }) => status === "closed")]).toMatchObject([8, [{ lane: lane(1) }]]);
  expect(await outcome(client.closeLane("no"))).toBe("client/invalid-argument");
});

test("both promises of a ticket reject with a refusal, and with the end of the client", async (world) => {
  const { client, append } = await start(world);
  const outcomes = ({ provisional, durable }) => Promise.all([provisional, durable].map(outcome));
  const refused = await client.append({ lane: "11".repeat(32), payload: "text" });
  expect([refused.state, ...(await outcomes(refused))]).toEqual([
    "queued",
    ...Array(2).fill("provider/lane-not-found"),
  ]);
  const waiting = await append("waiting");
  await Promise.all([client.close(), client.close()]);
  expect([...(await outcomes(waiting)), await outcome(append("late"))]).toEqual(Array(3).fill("client/closed"));
});

test("a burst of appends takes two messages, and may reuse its buffer", async (world) => {
  const { tab, client, lane, outbox } = await start(world);
  tab.device.link.cut();
  const [messages, payload] = [callsTo(tab, "append"), new Uint8Array(1)];
  const [{ scope }, replies] = [tab.workers[0], []];
  const { postMessage } = scope;
  scope.postMessage = (data): void => {
    if ([data.message].flat()[0].type === "result") replies.push(data);
    postMessage(data);
  };
  const numbers = [...Array(50).keys()];
  await Promise.all(numbers.map((number) => client.append({ lane: lane(0), payload: payload.fill(number) })));
  expect(messages.map(({ length }) => length)).toEqual([1, 49]);
  expect(replies.length).toBeLessThan(5);
  expect((await outbox()).map((entry) => entry.payload[0])).toEqual(numbers);
});

test("a record that cannot be cloned fails alone", async (world) => {
  const { tab, client, lane, outbox } = await start(world);
  tab.device.link.cut();
  const records = ["a", "b", "c", "d"].map((payload) => ({ lane: lane(0), payload }));
  Object.assign(records[2], { callback: () => undefined });
  const outcomes = await Promise.all(records.map((record) => outcome(client.append(record))));
  expect(outcomes).toEqual(["ok", "ok", "client/invalid-argument", "ok"]);
  expect((await outbox()).map(({ text }) => text)).toEqual(["a", "b", "d"]);
});

test("a call with an aborted signal throws its reason, and leaves no subscription", async (world) => {
  const { client, lane, subscribe } = await start(world);
  const options = { signal: AbortSignal.abort(new Error("enough")) };
  const calls = [
    client.append({ lane: lane(0), payload: "text" }, options),
    client.outbox(options).next(),
    client.dismiss(1n, options),
    client.addDataKey({ generation: 1n, key: new Uint8Array(32) }, options),
    client.createLane({}, options),
    subscribe().read(0n, 1, options),
    subscribe().hydrate({ receipt: new Uint8Array(), snapshots: [], authorizedKeys: [] }, options),
    ...["key", "boundary", "acceptGap", "record"].map((name) => subscribe()[name](options)),
  ];
  expect(await Promise.all(calls.map(outcome))).toEqual(calls.map(() => "Error: enough"));
  await world.sleep(1_000);
  expect(client.status.subscriptions).toEqual([]);
});
