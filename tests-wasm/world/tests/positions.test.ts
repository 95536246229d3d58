/** A record keeps its position through any number of copies, and the access answer stays small. */
import type { RecordItem, Remuda } from "remuda";
import { collect } from "../support/demo-user.js";
import { type Portal, startPortal } from "../support/portal.js";
import { expect, test } from "../support/test.js";

/** The base point of Ed25519. */
const HOLDER_KEY = `58${"66".repeat(31)}`;
const FOREVER = { config: { retentionMs: Infinity } };

/** The position of each message, by its text. */
async function read(client: Remuda, options = {}): Promise<Map<unknown, string>> {
  const positions = new Map<unknown, string>();
  for await (const { data, position } of await client.messages("chat", { through: "now", ...options }))
    positions.set(data, position);
  return positions;
}

async function readAnew(portal: Portal, tenant: string, options = {}): Promise<Map<unknown, string>> {
  await using client = await portal.join(tenant);
  return await read(client, options);
}

/** Each new lane's event lies between two messages, and so ends a run. */
async function writeBetweenLanes(portal: Portal, count: number): Promise<void> {
  const stream = await portal.streams.get("acme");
  for (let first = 0; first < count; first += 200) {
    await using client = await stream.connect();
    const chat = await client.messages("chat");
    for (let number = first; number < Math.min(first + 200, count); number++) {
      await (await chat.append(number)).provisional;
      await client.createLane();
    }
  }
}

async function isUnread(portal: Portal, tenant: string, position: string): Promise<boolean> {
  return (await portal.unread([{ tenant, lane: "chat", position }]))[0].isUnread;
}

for (const kind of ["fast", "standard"] as const) {
  test(`the oldest message of a ${kind} tenant with 530 lanes keeps its position`, async (world) => {
    const portal = startPortal(world, { class: kind, ...FOREVER });
    await writeBetweenLanes(portal, 530);
    const before = await readAnew(portal, "acme");
    const { stream } = await portal.recover("acme");
    expect(await readAnew(portal, "acme")).toEqual(before);
    const later = await readAnew(portal, "acme", { after: before.get(1) });
    expect([...later.keys()]).toEqual([...before.keys()].slice(2));
    // A client of 0.8.0 cannot unpack the maps. Its positions have zeros and the copy's place.
    await using owner = await stream.connect();
    const copies = await collect(await owner.messages("chat", { through: "now" }));
    const { brokerEpoch = 0n, sequence, messageId } = copies[527].record as RecordItem;
    const place = [brokerEpoch, sequence].map((number) => number.toString(16).padStart(16, "0")).join("");
    const after = "0".repeat(12) + place + messageId.slice(0, 8);
    expect([...(await readAnew(portal, "acme", { after })).keys()]).toEqual([528, 529]);
    expect(await isUnread(portal, "acme", before.get(0))).toBe(true);
    expect(await isUnread(portal, "acme", before.get(529))).toBe(false);
    await stream.erase(before.get(0));
    expect((await readAnew(portal, "acme")).has(0)).toBe(false);
    const answer = await stream.access({ user: "bob", holderKey: HOLDER_KEY });
    expect(JSON.stringify(answer.redirection).length).toBeLessThan(3_000);
  });

  test(`positions of a ${kind} tenant outlast five recoveries and a migration`, async (world) => {
    const portal = startPortal(world, { class: kind, ...FOREVER });
    await portal.say("acme", "handled");
    let cursor: string | null = null;
    const runBot = async (): Promise<unknown[]> => {
      const seen = [];
      for await (const message of portal.admin.streamSet(portal.owner).messages({ cursor })) {
        seen.push(message.data);
        cursor = message.cursor;
      }
      return seen;
    };
    expect(await runBot()).toEqual(["handled"]);
    const given = new Map<unknown, string>();
    const texts = ["a", "b", "c", "d", "e"];
    for (const text of texts) {
      await portal.say("acme", text);
      for (const [data, position] of await readAnew(portal, "acme")) given.set(data, given.get(data) ?? position);
      await portal.recover("acme");
    }
    const to = await portal.admin.createStream({ ...portal.owner, name: "moved" });
    await portal.admin.migrateStream({ from: await portal.streams.get("acme"), to, redirect() {} });

    expect(await readAnew(portal, "moved")).toEqual(given);
    expect([...(await readAnew(portal, "moved", { after: given.get("handled") })).keys()]).toEqual(texts);
    expect(await runBot()).toEqual(texts);
    expect(await isUnread(portal, "moved", given.get("d"))).toBe(true);
    expect(await isUnread(portal, "moved", given.get("e"))).toBe(false);
    await to.erase(given.get("handled"));
    expect([...(await readAnew(portal, "moved")).keys()]).toEqual(texts);
  });
}

test("a device fetches long maps once, resumes without a gap, and has them offline", async (world) => {
  const portal = startPortal(world, { class: "standard", ...FOREVER });
  const answers: { bytes: number; wantsPlaces: boolean }[] = [];
  const handler = portal.admin.accessHandler({
    authorize: () => ({ user: "ben" }),
    stream: () => portal.streams.get("acme"),
  });
  const url = "http://127.0.0.1:4000/access";
  portal.server.serve(new URL(url).origin, async (request) => {
    const { wantsPlaces = false } = await request.clone().json();
    const response = await handler(request);
    answers.push({ bytes: (await response.clone().text()).length, wantsPlaces });
    return response;
  });
  {
    await using writer = await portal.join("acme");
    const chat = await writer.messages("chat");
    const tickets = await Promise.all(Array.from({ length: 256 }, (_, number) => chat.append(number)));
    await tickets.at(-1).durable;
  }
  let tab = world.device().open();
  const connect = (): Promise<Remuda> => tab.imports.remuda.connect(url, { token: "ben" });
  const first = await connect();
  const before = await read(first);
  const after = (await (await first.messages("chat")).subscription.boundary()).lastItem;
  await first.close();
  for (let count = 0; count < 6; count++) await portal.recover("acme");
  await portal.say("acme", "new");

  const skipped = [];
  for (const _ of ["first visit", "second visit"]) {
    tab = await tab.reload();
    const client = await connect();
    expect([...(await read(client, { after, onSkip: (skip) => skipped.push(skip) })).keys()]).toEqual(["new"]);
    expect([...(await read(client))].slice(0, -1)).toEqual([...before]);
  }
  expect(skipped).toEqual([]);
  expect(answers.filter(({ wantsPlaces }) => wantsPlaces)).toHaveLength(1);
  const sizes = answers.filter(({ wantsPlaces }) => !wantsPlaces).map(({ bytes }) => bytes);
  expect(Math.max(...sizes) - sizes[0]).toBeLessThan(2_000);

  tab.device.setOnline(false);
  tab = await tab.reload();
  const stored = await (await connect()).messages("chat");
  expect((await stored[Symbol.asyncIterator]().next()).value.position).toBe(before.get(0));
});

test("a state without a record of the stream gets long maps back from the provider", async (world) => {
  const portal = startPortal(world, FOREVER);
  await writeBetweenLanes(portal, 200);
  const { stream } = await portal.recover("acme");
  const { redirection } = await stream.state.load();
  const state = new (portal.owner.state.constructor as new () => typeof portal.owner.state)();
  const blank = await portal.admin.openStream({ ...portal.owner, state, streamId: stream.streamId });
  await blank.owner.predecessors();
  expect((await blank.state.load()).redirection).toEqual(redirection);
});

test("a position that a map of 0.8.0 has left without an origin stays valid", async (world) => {
  const portal = startPortal(world, FOREVER);
  await writeBetweenLanes(portal, 4);
  const { stream } = await portal.recover("acme");
  await stream.state.change(({ redirection }) => {
    const [map] = redirection.places.maps;
    map.runs.splice(0, 3);
    map.known = map.runs[0]
      .slice(0, 2)
      .map((number) => number.toString(16).padStart(16, "0"))
      .join("");
  });
  const given = await readAnew(portal, "acme");
  expect(given.get(1)).toMatch(/^0{12}/);
  await portal.say("acme", "moves the copies", "other");
  await portal.recover("acme");
  const { stream: last } = await portal.recover("acme");
  expect(await readAnew(portal, "acme")).toEqual(given);
  expect([...(await readAnew(portal, "acme", { after: given.get(1) })).keys()]).toEqual([2, 3]);
  await portal.say("acme", "new");
  expect([...(await readAnew(portal, "acme", { after: given.get(3) })).keys()]).toEqual(["new"]);
  await last.erase(given.get(1));
  expect([...(await readAnew(portal, "acme")).keys()]).toEqual([0, 2, 3, "new"]);
});
