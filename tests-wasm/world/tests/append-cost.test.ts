/** The waits, commits and messages that appends cost. */
import { collect } from "../support/demo-user.js";
import type { Tab } from "../support/device.js";
import type { Peer } from "../support/network.js";
import type { Provider } from "../support/provider.js";
import { follow, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import { callsTo } from "../support/workers.js";
import type { World } from "../support/world.js";

const ONE_WAY_MS = 5;
const SAFE = { encrypted: true, authors: true };

/** Counts the strict commits and the IndexedDB requests of a tab's device. */
function countStorage({ realm }: Tab) {
  const counts = { commits: 0, requests: 0 };
  const { IDBDatabase, IDBObjectStore } = realm.scope;
  const watch = (prototype: object, method: string, note: (...args: unknown[]) => void): void => {
    const original = prototype[method];
    prototype[method] = function (...args: unknown[]): unknown {
      note(...args);
      return original.apply(this, args);
    };
  };
  watch(IDBDatabase.prototype, "transaction", (_, mode) => {
    counts.commits += Number(mode === "readwrite");
  });
  for (const method of ["get", "getAll", "getAllKeys", "put", "add", "delete", "openCursor", "openKeyCursor"])
    watch(IDBObjectStore.prototype, method, () => counts.requests++);
  return counts;
}

/** A page that has written to its lane, on a steady link. */
async function openWriter(world: World, kind: object) {
  world.holdsBatches = false;
  const team = await startTeam(world, { ...SAFE, ...kind });
  const device = team.device("alice");
  device.link.latencyMs = [ONE_WAY_MS, ONE_WAY_MS];
  const tab = device.open();
  const client = await tab.imports.remuda.connect("/access");
  await put(client, "first");
  return { team, device, tab, client };
}

test("a lone message does not wait for its batch, and checkpoints are no more frequent", async (world) => {
  const { client } = await openWriter(world, {});
  await world.sleep(100);
  const startMs = world.now;
  await put(client, "lone");
  expect(world.now - startMs).toBeLessThan(4 * ONE_WAY_MS);

  const checkpoints = new Set<string>();
  const durable: Promise<unknown>[] = [];
  for (const endMs = world.now + 1_000; world.now < endMs; await world.sleep(20))
    durable.push(put(client, "busy").then(({ evidence }) => checkpoints.add(evidence)));
  await Promise.all(durable);
  expect(checkpoints.size).toBeGreaterThan(5);
  expect(checkpoints.size).toBeLessThanOrEqual(11);
});

for (const [name, kind, isRead] of [
  ["a fast lane that the page reads", {}, true],
  ["a fast lane that the page does not read", {}, false],
  ["a standard lane", { class: "standard" }, false],
] as const)
  test(`a lone append to ${name} takes two strict commits`, async (world) => {
    const { tab, client } = await openWriter(world, kind);
    if (isRead) follow(client);
    // The outbox then forgets an outcome for each new one.
    await Promise.all(Array.from({ length: 260 }, () => put(client, "earlier")));
    await world.sleep(2_000);
    const counts = countStorage(tab);
    const states: string[] = [];
    client.addEventListener("append", ({ detail }) => states.push(detail.state));
    await put(client, "lone");
    await world.sleep(2_000);
    expect([counts.commits, states]).toEqual([2, ["queued", "sent", "durable"]]);
    expect(await collect(client.outbox())).toHaveLength(256);
  });

test("an append that cannot leave at once is stored as queued, and can be taken back", async (world) => {
  const { device, client } = await openWriter(world, {});
  device.link.stall(5_000);
  const first = await client.append({ lane: "chat", payload: "in flight" });
  await world.sleep(1_500);
  const second = await client.append({ lane: "chat", payload: "behind a stall" });
  await client.dismiss(second.entry);
  await first.durable;
  await expect(second.durable).rejects.toMatchObject({ code: "outbox/withdrawn" });
});

/** Counts the WebSocket messages of the provider, in both directions. */
function countMessages(provider: Provider) {
  const counts = { up: 0, down: 0 };
  const socket = provider.socket.bind(provider);
  const counting = (peer: Peer, way: keyof typeof counts): Peer => ({
    send(message) {
      counts[way]++;
      peer.send(message);
    },
    close: (code) => peer.close(code),
  });
  provider.socket = (request, client) => counting(socket(request, counting(client, "down")), "up");
  return counts;
}

for (const offersExtensions of [true, false])
  test(`a burst is posted together, and ${offersExtensions ? "shares" : "with only CIP-39 does not share"} messages`, async (world) => {
    world.holdsBatches = false;
    const count = offersExtensions ? 500 : 40;
    const team = await startTeam(world, SAFE, offersExtensions ? [] : ["--no-pipelining"]);
    const messages = countMessages(team.provider);
    const device = team.device("alice");
    device.link.latencyMs = [ONE_WAY_MS, ONE_WAY_MS];
    const tab = device.open();
    const chat = await (await tab.imports.remuda.connect("/access")).messages("chat");
    await (await chat.append("first")).durable;
    await world.sleep(1_000);

    const [storage, posts] = [countStorage(tab), callsTo(tab, "append")];
    Object.assign(messages, { up: 0, down: 0 });
    const numbers = Array.from({ length: count }, (_, number) => number);
    const records = await Promise.all(numbers.map(async (number) => (await chat.append(number)).durable));
    expect(records.map(({ sequence }) => Number(sequence - records[0].sequence))).toEqual(numbers);
    expect(posts.map((calls) => calls.length)).toEqual([1, count - 1]);
    if (!offersExtensions) return expect(messages.up).toBeGreaterThanOrEqual(count);
    expect((messages.up + messages.down) / count).toBeLessThanOrEqual(0.2);
    // The entries of a burst share their rows.
    expect(storage.requests / count).toBeLessThanOrEqual(0.5);
  });
