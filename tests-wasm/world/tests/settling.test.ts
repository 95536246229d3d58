/** Every append and every mistake ends in a result or a typed error. */
import { demo, outcome, STANDARD, startDemo, write } from "../support/demo-user.js";
import { captivePortal, holdFramesAfter } from "../support/middleboxes.js";
import { expect, test } from "../support/test.js";

test("a client that only writes gets durable tickets and stores no records", async (world) => {
  const [{ open }, tab] = [startDemo(world), world.device().open()];
  for (const name of ["ws", "http"]) {
    const { client, put, failures } = await open(tab, { name, schemes: [name] });
    for (let lane = 0; lane < 6; lane++) await put("alone", lane);
    await Promise.all([6, 7].map((lane) => put("together", lane)));
    expect([client.status.subscriptions, (await client.usage()).subscriptions, failures]).toEqual([[], [], []]);
  }
  const ticket = await (await open(tab, { grant: { verbs: ["APPEND"] } })).append("blind");
  expect([await outcome(ticket.provisional), await outcome(ticket.durable)]).toEqual(["ok", "outbox/unverified"]);
});

test("a writer that reloads before its checkpoint finds the record, and does not repeat it", async (world) => {
  const [{ provider, open }, tab] = [startDemo(world), world.device().open()];
  const release = holdFramesAfter(world, provider.url, "second");
  const before = await open(tab);
  await before.put("first");
  await before.append("second");
  await world.sleep(1_000);
  expect((await before.outbox())[1].state).toMatch(/^(sent|provisional)$/);
  const reloaded = await tab.reload();
  release();
  const after = await open(reloaded);
  expect((await after.put("third")).sequence).toBe(2n);
  expect((await after.outbox()).map(({ state }) => state)).toEqual(Array(3).fill("durable"));
});

test("every failed append retains its bytes and the provider's message until it is dismissed", async (world) => {
  const [{ open }, tab] = [startDemo(world, ...STANDARD), world.device().open()];
  const user = await open(tab, { grant: { verbs: ["REPLAY"] } });
  await Promise.allSettled(Array.from({ length: 70 }, (_, index) => user.put(`draft ${index}`, index % 8)));
  await user.client.dismiss(1);
  await world.eventually(async () => expect((await user.outbox())[0].entry).not.toBe(1n));
  await user.client.close();
  expect((await (await open(tab)).outbox()).map(({ text, failure }) => [text, failure.meaning])).toEqual(
    Array.from({ length: 69 }, (_, index) => [`draft ${index + 1}`, expect.stringContaining("the grant lacks APPEND")]),
  );
});

test("an offline append goes out under the active key, not the next one", async (world) => {
  const { provider, open } = startDemo(world, "--encrypted");
  const portal = captivePortal(world, provider.url, 503);
  const dataKeys = [0, 1].map((generation) => ({ generation, key: new Uint8Array(32).fill(generation) }));
  const user = await open(world.device().open(), { dataKeys });
  const reader = user.follow();
  await user.append("offline");
  portal.remove();
  await reader.sees("offline");
  expect(reader.items.at(-1).encryptionGeneration).toBe(0n);
});

test("records without a checkpoint are reported as a stall, which the checkpoint ends", async (world) => {
  const { provider, open } = startDemo(world);
  const release = holdFramesAfter(world, provider.url, "unproven");
  const user = await open(world.device().open());
  const reader = await user.follow().live();
  await write(provider, "unproven");
  const state = () => [user.client.status.subscriptions[0].state, user.failures, reader.texts()];
  await world.eventually(() => expect(state()).toEqual(["stalled", ["client/stalled"], []]));
  release();
  await world.eventually(() => expect(state()).toEqual(["live", ["client/stalled"], ["unproven"]]));
});

test("ordinary spellings work, and a mistake names its argument", async (world) => {
  const { provider, open } = startDemo(world, ...STANDARD);
  const tab = world.device("device", provider.url).open();
  const { holderKey, RemudaError } = tab.imports.remuda;
  const loud = (id) => `0x${id.toUpperCase()}`;
  const { streamId, context } = await demo(provider, "info");
  const user = await open(tab, { streamId: loud(streamId), context: loud(context), node: "/", endpoint: "/cbqs" });
  const lane = loud(user.lane(0));
  await user.client.append(new Proxy({ lane, payload: Uint8Array.of(104, 105), expiresAtMs: 0 }, {}));
  await user.follow([], { lanes: new Proxy([lane], {}) }).sees("hi");
  for (const [part, mistake] of [
    ["`signer`", () => open(tab, { signer: undefined })],
    ["`node`", () => open(tab, { node: undefined })],
    ["allowLoopback: true", () => open(tab, { allowLoopback: false, endpoint: undefined })],
    ["`after`", () => user.subscribe().read(-1, 1)],
    ["`through`", () => user.subscribe().prune({})],
    ["`pageSize`", () => user.client.lanes({ pageSize: 0 }).next()],
    ["`name`", () => holderKey({})],
  ]) {
    const error = await mistake().catch((thrown) => thrown);
    expect(error, part).toBeInstanceOf(RemudaError);
    expect(error.message).toContain(part);
  }
});

test("an ArrayBuffer counts as bytes, and a Set as a list", async (world) => {
  const tab = world.device().open();
  const { privateKey } = await tab.imports.remuda.holderKey();
  const signer = (digest) => tab.realm.scope.crypto.subtle.sign("Ed25519", privateKey, digest);
  const user = await startDemo(world, ...STANDARD).open(tab, { signer });
  const { buffer } = new TextEncoder().encode("buffer");
  for (const payload of [buffer, new DataView(buffer, 3)]) await user.client.append({ lane: user.lane(0), payload });
  const reader = user.follow([], { lanes: new Set([user.lane(0)]) });
  await reader.sees("fer");
  expect(reader.texts()).toEqual(["buffer", "fer"]);
});
