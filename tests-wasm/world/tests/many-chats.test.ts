/** A quiet chat costs a message, an idle tab and the opening of another chat almost nothing. */

import { collect } from "../support/demo-user.js";
import type { Tab } from "../support/device.js";
import { startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const CHATS = 24;
const LANES = Array.from({ length: CHATS }, (_, at) => `chat${at}`);

/** Returns a function that gives the costs of a step: those of the device's database, and the posts of this tab's workers. */
function meter(tab: Tab) {
  let costs = { transactions: 0, commits: 0, rows: 0, posts: 0, subscriptions: 0 };
  const { IDBDatabase, IDBObjectStore } = tab.realm.scope;
  const [{ transaction }, { getAll }] = [IDBDatabase.prototype, IDBObjectStore.prototype];
  IDBDatabase.prototype.transaction = function (...args) {
    costs.transactions += 1;
    if (args[1] === "readwrite") costs.commits += 1;
    return transaction.apply(this, args);
  };
  IDBObjectStore.prototype.getAll = function (...args) {
    const request = getAll.apply(this, args);
    request.addEventListener("success", () => (costs.rows += request.result.length));
    return request;
  };
  for (const { scope } of tab.workers) {
    const { postMessage } = scope;
    scope.postMessage = (message) => {
      costs.posts += 1;
      const listed = [message].flat().flatMap(({ event }) => event?.status?.subscriptions ?? []);
      costs.subscriptions += listed.filter((it) => typeof it === "object").length;
      postMessage(message);
    };
  }
  return async (step: () => Promise<unknown>) => {
    costs = { transactions: 0, commits: 0, rows: 0, posts: 0, subscriptions: 0 };
    await step();
    return { ...costs };
  };
}

async function visit(world: World, tab: Tab, options = {}) {
  const remuda = await tab.imports.remuda.connect("/access", options);
  const latest = new Map<string, readonly { data: unknown; message: unknown }[]>();
  const follow = async (lane: string, options = {}) => {
    const lists = (await remuda.messages(lane, options)).list();
    void (async () => {
      for await (const list of lists) latest.set(lane, list);
    })();
    await world.eventually(() => expect(lists.caughtUp).toBe(true));
  };
  return {
    remuda,
    latest,
    measure: meter(tab),
    open: (lanes: string[], options = {}) => Promise.all(lanes.map((lane) => follow(lane, options))),
    async sees(text: string) {
      await world.eventually(() => expect(latest.get("chat0").at(-1)).toMatchObject({ data: text, outbox: null }));
      await world.sleep(2_500);
    },
  };
}

async function start(world: World, kind: "fast" | "standard" = "fast") {
  const team = await startTeam(world, { encrypted: true, authors: true, class: kind });
  const ben = await team.join("ben");
  const say = async (text: string, lane = "chat0") => (await (await ben.messages(lane)).append(text)).durable;
  await Promise.all(LANES.map((lane) => say("hello", lane)));
  return { team, say, tab: team.device("ada").open() };
}

for (const kind of ["fast", "standard"] as const) {
  test(`a message costs few transactions and posts, however many chats of a ${kind} stream are open`, async (world) => {
    const { say, tab } = await start(world, kind);
    const { remuda, open, sees, measure } = await visit(world, tab);
    const chat = await remuda.messages("chat0");
    const exchange = async (text: string) => ({
      theirs: await measure(() => say(text).then(() => sees(text))),
      own: await measure(() => chat.append(`${text}!`).then(() => sees(`${text}!`))),
    });
    await open(LANES.slice(0, 1));
    await exchange("first");
    const alone = await exchange("alone");
    await open(LANES.slice(1));
    await world.sleep(2_500);
    const { theirs, own } = await exchange("among many");
    expect(theirs.commits).toBe(1);
    expect(own.transactions).toBeLessThanOrEqual(20);
    expect(theirs.posts).toBeLessThanOrEqual(alone.theirs.posts + 2);
    expect(own.posts).toBeLessThanOrEqual(alone.own.posts + 6);
    // The quiet chats store their positions later.
    await world.sleep(30_000);
    if (kind === "fast") expect(new Set(remuda.status.subscriptions.map((it) => it.boundary.checkpoint)).size).toBe(1);
  });

  for (const options of [{}, { from: { last: 50 } }])
    test(`each chat of a ${kind} stream opens at a fixed cost, with ${JSON.stringify(options)}`, async (world) => {
      let { tab } = await start(world, kind);
      for (const device of ["new", "reloaded"]) {
        const { open, measure, latest } = await visit(world, tab);
        const requests = world.network.requests.length;
        const costs = await measure(() => open(LANES, options));
        expect(world.network.requests.length - requests, device).toBeLessThanOrEqual(10);
        expect(LANES.map((lane) => latest.get(lane).map(({ data }) => data))).toEqual(LANES.map(() => ["hello"]));
        expect(costs.transactions / CHATS, device).toBeLessThanOrEqual(2);
        expect(costs.subscriptions / CHATS, device).toBeLessThanOrEqual(10);
        expect(costs.rows / CHATS, device).toBeLessThanOrEqual(8);
        tab = await tab.reload();
      }
    });
}

test("an idle second tab reads nothing, and reads every position at once after a lost message", async (world) => {
  const { say, tab } = await start(world);
  await visit(world, tab);
  const { open, measure, sees, remuda } = await visit(world, tab.device.open());
  await open(LANES);
  await world.sleep(3_000);
  expect((await measure(() => world.sleep(5_000))).transactions).toBe(0);

  tab.device.channels.loses = ({ type }) => type === "service";
  const lost = await measure(() => say("unheard").then(() => sees("unheard")));
  expect(lost.transactions).toBeLessThan(CHATS);
  tab.device.channels.loses = null;
  await say("heard").then(() => sees("heard"));
  await world.sleep(30_000);
  const stored = await (await remuda.messages("chat1")).subscription.boundary();
  expect(remuda.status.subscriptions.map((it) => it.boundary.checkpoint)).toEqual(LANES.map(() => stored.checkpoint));
});

test("a page that listens to `batch` gets each one that has its records, in every tab", async (world) => {
  const { say, tab } = await start(world);
  const pages = [await visit(world, tab), await visit(world, tab.device.open())];
  await pages[0].open(LANES);
  await world.sleep(2_500);
  const counts = pages.map(async ({ remuda }) => {
    const keys = new Set<string>();
    const next = () => new Promise<CustomEvent>((resolve) => remuda.addEventListener("batch", resolve, { once: true }));
    while (keys.size < CHATS) keys.add((await next()).detail.key);
    return keys.size;
  });
  await Promise.all(LANES.map((lane) => say("news", lane)));
  expect(await Promise.all(counts)).toEqual([CHATS, CHATS]);
});

test("an offline append reads no earlier entry of the outbox", async (world) => {
  const { tab } = await start(world);
  const { remuda, open, measure, latest } = await visit(world, tab);
  await open(["chat0"]);
  tab.device.setOnline(false);
  const chat = await remuda.messages("chat0");
  const costs = await measure(async () => {
    for (let number = 1; number <= 60; number++) await chat.append(number).then(() => world.sleep(20));
    await world.eventually(() => expect(latest.get("chat0")).toHaveLength(61));
  });
  expect(costs.rows / 60).toBeLessThanOrEqual(4);
});

test("the certificates of a chat's authors share their transactions", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const costs = [];
  for (const [lane, authors] of Object.entries({ few: 1, many: 10 })) {
    for (let number = 0; number < authors; number++) {
      const member = await team.join(`${lane}${number}`);
      await (await (await member.messages(lane)).append("hello")).durable;
    }
    const { open, measure, latest } = await visit(world, team.device(`reader-of-${lane}`).open());
    costs.push(await measure(() => open([lane]).then(() => world.sleep(2_500))));
    expect(latest.get(lane)).toHaveLength(authors);
  }
  expect(costs[1].transactions).toBeLessThanOrEqual(costs[0].transactions + 4);
});

test("a history that was written one message at a time is stored and posted a page at a time", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const ben = await (await team.join("ben")).messages("chat0");
  const texts = Array.from({ length: 40 }, (_, at) => `message ${at}`);
  for (const text of texts) await (await ben.append(text)).durable;
  let tab = team.device("ada").open();
  for (const device of ["new", "reloaded"]) {
    const { open, measure, latest } = await visit(world, tab);
    await world.sleep(1_000);
    const costs = await measure(() => open(["chat0"]));
    expect(latest.get("chat0").map(({ data }) => data)).toEqual(texts);
    expect(costs.posts, device).toBeLessThan(texts.length);
    expect(costs.rows, device).toBeLessThan(10);
    tab = await tab.reload();
  }
});

for (const grant of ["all lanes", "named lanes"])
  for (const transport of ["web-socket", "long-poll"])
    test(`open chats go on through a restart of the provider, with ${grant} over ${transport}`, async (world) => {
      const { team, say, tab } = await start(world);
      if (grant === "named lanes") team.rights.ada = { lanes: LANES };
      const { remuda, open, latest } = await visit(world, tab, { transport });
      const shows = (lane: string, ...texts: string[]) =>
        world.eventually(() => expect(latest.get(lane).map(({ data }) => data)).toEqual(texts));
      await open(LANES.slice(0, 12));
      await say("one", "chat3").then(() => shows("chat3", "hello", "one"));
      await open(LANES.slice(12), { from: { last: 1 } });
      await team.provider.stop();
      team.provider.start();
      await say("two", "chat20").then(() => shows("chat20", "hello", "two"));
      await (await (await remuda.messages("chat3")).append("three")).durable;
      await shows("chat3", "hello", "one", "three");
      expect(new Set(remuda.status.subscriptions.map(({ state }) => state))).toEqual(new Set(["live"]));
    });

test("a batch of another lane costs many open chats no more bytes than a few", async (world) => {
  const { say, tab } = await start(world);
  const { open } = await visit(world, tab);
  const cost = async (): Promise<number> => {
    await world.sleep(2_000);
    const before = tab.device.link.bytes.down;
    await say("news", "elsewhere").then(() => world.sleep(2_000));
    return tab.device.link.bytes.down - before;
  };
  await open(LANES.slice(0, 1));
  await cost();
  const one = await cost();
  await open(LANES.slice(1));
  expect(await cost()).toBeLessThanOrEqual(3 * one);
});

test("many chats open with a provider that serves one page for each request", async (world) => {
  const { team, tab } = await start(world);
  world.network.wrap(team.provider.url, (server) => ({
    fetch: async (request, from) =>
      request.url.endsWith("/ranges") ? new Response("no route", { status: 404 }) : server.fetch(request, from),
  }));
  const { open, latest } = await visit(world, tab);
  await open(LANES);
  expect(LANES.map((lane) => latest.get(lane).length)).toEqual(LANES.map(() => 1));
  expect(world.network.requests.filter(({ line }) => line.endsWith("/ranges"))).toHaveLength(1);
});

test("many chats open with a provider that is too slow for several pages in one request", async (world) => {
  const { team, tab } = await start(world);
  world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      if (request.url.endsWith("/ranges")) await world.sleep(60_000);
      return server.fetch(request, from);
    },
  }));
  const { open, latest } = await visit(world, tab);
  const opened = open(LANES);
  await world.sleep(21_000);
  await opened;
  expect(LANES.map((lane) => latest.get(lane).length)).toEqual(LANES.map(() => 1));
});

test("a read of a quiet chat through a later position of another chat ends", async (world) => {
  const { say, tab } = await start(world);
  const { remuda, open, sees } = await visit(world, tab);
  await open(LANES);
  await say("news").then(() => sees("news"));
  const { position } = (await collect(await remuda.messages("chat0", { through: "now" }))).at(-1);
  const read = await collect(await remuda.messages("chat1", { through: position }));
  expect(read.map(({ data }) => data)).toEqual(["hello"]);
});

test("closing the client stores the positions of its quiet chats", async (world) => {
  const { say, tab } = await start(world);
  const { remuda, open, sees } = await visit(world, tab);
  await open(LANES);
  await say("news").then(() => sees("news"));
  await remuda.close();
  tab.device.setOnline(false);
  const later = await visit(world, tab.device.open());
  const boundaries = await Promise.all(
    LANES.map(async (lane) => (await later.remuda.messages(lane)).subscription.boundary()),
  );
  expect(new Set(boundaries.map(({ checkpoint }) => checkpoint)).size).toBe(1);
});

test("more chats of a standard stream are open than a session has subscriptions", async (world) => {
  const { team, say, tab } = await start(world, "standard");
  const { open, latest, remuda } = await visit(world, tab);
  const shows = (lane: string, ...texts: string[]) =>
    world.eventually(() => expect(latest.get(lane).map(({ data }) => data)).toEqual(texts));
  await open(LANES.concat(Array.from({ length: 240 }, (_, at) => `empty${at}`)));
  await say("one", "empty239").then(() => shows("empty239", "one"));
  team.provider.restart();
  await say("two", "chat20").then(() => shows("chat20", "hello", "two"));
  await world.eventually(() => expect(remuda.status.subscriptions.filter(({ state }) => state !== "live")).toEqual([]));
});
