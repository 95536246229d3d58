/** History and paging as `pkg/docs/reference/records.md` describes them, with default options. */
import { Refusal } from "../support/network.js";
import { follow, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const DAY_MS = 86_400_000;

const texts = (items) =>
  items.filter((item) => item.record === "application").map((item) => new TextDecoder().decode(item.payload));
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => `${from + index}`);

async function write(client, payloads: string[]) {
  const tickets = await Promise.all(payloads.map((payload) => client.append({ lane: "chat", payload })));
  await Promise.all(tickets.map((ticket) => ticket.durable));
}

/** The items through the record `last`. */
async function through(subscription, last: string) {
  const items = [];
  for await (const item of subscription) if (items.push(item) && texts([item])[0] === last) break;
  return items;
}

async function restartTwice({ provider }) {
  await provider.stop();
  provider.start();
  provider.restart();
}

for (const kind of ["fast", "standard"]) {
  test(`a newcomer opens a ${kind} chat at its latest records, and pages to its start`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const writer = await team.join("writer");
    await write(writer, range(0, 20));
    await write(writer, range(20, 40));
    await restartTwice(team);
    await write(writer, range(40, 60));

    const reader = await team.join("reader");
    const chat = reader.subscribe({ lanes: ["chat"], from: { last: 10 } });
    expect(texts(await through(chat, "59"))).toEqual(range(50, 60));
    expect(await chat.caughtUp()).toBe(true);
    const pages = await Promise.all([chat.loadEarlier(15), chat.loadEarlier(15)]);
    expect(pages.map(texts)).toEqual([range(35, 50), range(20, 35)]);
    const rest = await chat.loadEarlier(100);
    expect(texts(rest)).toEqual(range(0, 20));
    expect(await chat.loadEarlier(1)).toEqual([]);
    const numbers = [...rest, ...pages[1], ...pages[0]].map(({ item }) => item);
    expect(numbers).toEqual([...new Set(numbers)].sort((one, other) => Number(one - other)));

    const [start, now] = ["start", "now"].map((from) => reader.subscribe({ lanes: ["chat"], from }));
    const live = through(now, "60");
    await now.caughtUp();
    await put(writer, "60");
    expect(texts(await live)).toEqual(["60"]);
    expect(texts(await through(start, "60"))).toEqual(range(0, 61));
    expect(texts(await now.loadEarlier(2))).toEqual(["58", "59"]);
    expect(await refusal(through(reader.subscribe({ lanes: ["chat"], from: { last: 0 } }), ""))).toContain("`from`");
  });

  test(`onGap continues a ${kind} reader, and a newcomer starts at the floor`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const [writer, reader] = await Promise.all([team.join("writer"), team.join("reader")]);
    const seen = through(reader.subscribe({ lanes: ["chat"] }), "seen");
    await reader.subscribe({ lanes: ["chat"] }).caughtUp();
    await put(writer, "seen");
    const after = (await seen).at(-1).item;
    await put(writer, "expired");
    await world.skip((kind === "fast" ? 1 : 7) * DAY_MS);
    await world.eventually(async () => expect((await team.admin.usage()).recordBytes).toBe(0));
    await put(writer, "kept");
    await restartTwice(team);

    const message = await refusal(through(reader.subscribe({ lanes: ["chat"], after }), "kept"));
    expect(message).toMatch(/^provider\/cursor-too-old: Records expired/);
    const newcomer = (await team.join("newcomer")).subscribe({ lanes: ["chat"], from: "start" });
    for (const subscription of [reader.subscribe({ lanes: ["chat"], after, onGap: "accept" }), newcomer]) {
      const items = (await through(subscription, "kept")).filter(({ kind }) => kind !== "transition");
      expect(items.map((item) => texts([item])[0] ?? item.assurance)).toEqual(["retention-anchor", "kept"]);
    }
    await newcomer.acceptGap();
  });
}

test("a reader that has seen no record gets those written across restarts", async (world) => {
  const team = await startTeam(world);
  const [writer, reader] = await Promise.all([team.join("writer"), team.join("reader")]);
  expect(await reader.subscribe({ lanes: ["chat"] }).caughtUp()).toBe(true);
  await restartTwice(team);
  await put(writer, "between");
  await restartTwice(team);
  const { texts } = follow(reader);
  await world.eventually(() => expect(texts).toEqual(["between"]));
  await put(writer, "live");
  await world.eventually(() => expect(texts).toEqual(["between", "live"]));
});

test("a page gives its stored history offline after a reload", async (world) => {
  const team = await startTeam(world);
  const [writer, device] = [await team.join("writer"), team.device("reader")];
  for (const from of [0, 10, 20]) await write(writer, range(from, from + 10));
  const open = async (counts: number[]) => {
    const tab = device.open();
    const chat = (await tab.imports.remuda.connect("/access")).subscribe({ lanes: ["chat"], from: { last: 2 } });
    const shown = [];
    for await (const item of chat) if (shown.push(item) === 2) break;
    for (const count of counts) shown.unshift(...(await chat.loadEarlier(count)));
    await tab.close();
    return texts(shown);
  };
  expect(await open([12])).toEqual(range(16, 30));
  team.provider.kill();
  expect(await open([5, 7])).toEqual(range(16, 30));
});

for (const hasRanges of [true, false]) {
  const source = hasRanges ? "in pages" : "from the session if range reads fail";
  test(`a new standard subscription takes its history ${source}`, async (world) => {
    const team = await startTeam(world, { class: "standard", encrypted: true });
    await write(await team.join("writer"), range(0, 200));
    const device = team.device("reader");
    let frames = 0;
    world.network.wrap(team.provider.url, (server) => ({
      fetch: (request, from) =>
        !hasRanges && /range/.test(request.url) ? Promise.reject(new Refusal()) : server.fetch(request, from),
      socket(request, client, from) {
        const send = (frame: Uint8Array) => {
          if (from === device.link) frames += 1;
          client.send(frame);
        };
        return server.socket(request, { ...client, send }, from);
      },
    }));
    const remuda = await device.open().imports.remuda.connect("/access");
    await world.eventually(() => expect(remuda.status.connection).toBe("open"));
    expect(texts(await through(remuda.subscribe({ lanes: ["chat"] }), "199"))).toEqual(range(0, 200));
    if (hasRanges) expect(frames).toBeLessThan(20);
    else await world.eventually(() => expect(frames).toBeGreaterThan(200));
  });
}
