/** An open list stays right by itself, and many of them render together. */
import type { Remuda } from "remuda";
import { say } from "../support/chat-members.js";
import { collect, outcome } from "../support/demo-user.js";
import type { Tab } from "../support/device.js";
import { renderHook } from "../support/react.js";
import { deleteDatabase, killConnections } from "../support/storage-faults.js";
import { startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const KIND = { encrypted: true, authors: true };

async function follow(world: World, remuda: Remuda, options = {}) {
  const chat = await remuda.messages("chat", options);
  const lists = chat.list();
  let latest = [];
  const run = async (): Promise<void> => {
    for await (const list of lists) latest = list;
  };
  const shows = (...values: unknown[]) =>
    world.eventually(() => expect([latest.map(({ data }) => data), lists.caughtUp]).toEqual([values, true]));
  return { chat, lists, shows, entries: () => latest, ended: outcome(run()) };
}

const connect = (tab: Tab): Promise<Remuda> => tab.imports.remuda.connect("/access");

async function eraseLatest(team: Team): Promise<void> {
  const messages = await collect(await (await team.join("ben")).messages("chat", { through: "now" }));
  await team.admin.erase([messages.at(-1).position]);
}

for (const kind of ["fast", "standard"] as const) {
  test(`the open lists of a ${kind} stream show the same messages after an eviction, and go on`, async (world) => {
    const team = await startTeam(world, { ...KIND, class: kind });
    await say(team, "ben", 1, 2, 3, 4);
    const tab = team.device("ada").open();
    const remuda = await connect(tab);
    const whole = await follow(world, remuda);
    const latest = await follow(world, remuda, { from: { last: 1 } });
    const hooks = renderHook(tab, ({ useItems, useMessages }) => ({
      messages: useMessages(remuda, "chat").messages.map(({ data }) => data),
      items: useItems(remuda, { lanes: ["chat"], from: { last: 4 } }).items.length,
    }));
    await Promise.all([whole.shows(1, 2, 3, 4), latest.shows(4)]);
    const numbered = await follow(world, remuda, { after: 3 });
    await latest.lists.loadEarlier(1);
    await Promise.all([latest.shows(3, 4), numbered.shows(4)]);
    await world.eventually(() => expect(hooks.latest().items).toBe(4));

    tab.device.setOnline(false);
    await deleteDatabase(tab, "remuda");
    await say(team, "ben", 5, 6);
    await world.sleep(5_000);
    expect(hooks.latest().messages).toEqual([1, 2, 3, 4]);
    tab.device.setOnline(true);
    await world.sleep(5_000);
    await whole.chat.append(7);
    await Promise.all([whole.shows(1, 2, 3, 4, 5, 6, 7), latest.shows(3, 4, 5, 6, 7)]);
    await world.eventually(() => expect(hooks.latest()).toEqual({ messages: [1, 2, 3, 4, 5, 6, 7], items: 7 }));
    expect(await numbered.ended).toBe("client/items-gone");
  });

  for (const earlier of [[], [1]])
    test(`an empty list from now, after ${earlier.length} messages of a ${kind} stream, misses none in an eviction`, async (world) => {
      const team = await startTeam(world, { ...KIND, class: kind });
      await say(team, "ben", ...earlier);
      const tab = team.device("ada").open();
      const page = await follow(world, await connect(tab), { from: "now" });
      const evict = async (...meanwhile: number[]): Promise<void> => {
        tab.device.setOnline(false);
        await deleteDatabase(tab, "remuda");
        await say(team, "ben", ...meanwhile);
        await world.sleep(5_000);
        tab.device.setOnline(true);
        await world.sleep(5_000);
      };
      await page.shows();
      await evict().then(() => page.shows());
      await evict(2, 3).then(() => page.shows(2, 3));
      await evict(4).then(() => page.shows(2, 3, 4));
      await say(team, "ben", 5).then(() => page.shows(2, 3, 4, 5));
    });

  test(`a list of the latest messages of a ${kind} stream makes up for an erased one`, async (world) => {
    const team = await startTeam(world, { ...KIND, class: kind });
    await say(team, "ben", 1, 2, 3, 4);
    const tab = team.device("ada").open();
    const remuda = await connect(tab);
    const page = await follow(world, remuda, { from: { last: 2 } });
    const hook = renderHook(tab, ({ useMessages }) => useMessages(remuda, "chat", { limit: 2 }));
    const shown = () => hook.latest().messages.map(({ data }) => data);
    await page.shows(3, 4);
    await world.eventually(() => expect([shown(), hook.latest().caughtUp]).toEqual([[3, 4], true]));
    await eraseLatest(team);
    await page.shows(2, 3);
    await world.eventually(() => expect(shown()).toEqual([2, 3]));
  });
}

async function evictAll(tab: Tab): Promise<void> {
  for (const { name } of await tab.realm.scope.indexedDB.databases()) await deleteDatabase(tab, name);
}

test("after an eviction of all databases, a second tab catches up and a reload starts offline", async (world) => {
  const team = await startTeam(world, KIND);
  await say(team, "ben", 1);
  const tab = team.device("ada").open();
  const page = await follow(world, await connect(tab));
  await page.shows(1);
  await evictAll(tab);
  await say(team, "ben", 2);
  await world.sleep(5_000);
  await page.shows(1, 2);

  const other = tab.device.open();
  await (await follow(world, await connect(other))).shows(1, 2);
  await other.close();
  tab.device.setOnline(false);
  const offline = await follow(world, await connect(await tab.reload()));
  await world.eventually(() => expect(offline.entries().map(({ data }) => data)).toEqual([1, 2]));
});

test("an eviction that comes with a sign-out leaves no offline start", async (world) => {
  const team = await startTeam(world, KIND);
  await say(team, "ben", 1);
  const tab = team.device("ada").open();
  await (await follow(world, await connect(tab))).shows(1);
  team.decisions.ada = null;
  await evictAll(tab);
  await world.sleep(5_000);
  tab.device.setOnline(false);
  expect(await outcome(connect(await tab.reload()))).toBe("client/access-unreachable");
});

test("offline, stored messages make up for the erased ones among the latest", async (world) => {
  const team = await startTeam(world, KIND);
  await say(team, "ben", 1, 2, 3, 4);
  const tab = team.device("ada").open();
  const page = await follow(world, await connect(tab), { from: { last: 2 } });
  await page.shows(3, 4);
  await eraseLatest(team).then(() => page.shows(2, 3));
  await eraseLatest(team).then(() => page.shows(1, 2));
  tab.device.setOnline(false);
  const offline = await follow(world, await connect(await tab.reload()), { from: { last: 2 } });
  await world.eventually(() => expect(offline.entries().map(({ data }) => data)).toEqual([1, 2]));
});

test("offline, a range ends with its stored messages and their edits, and without unsent ones", async (world) => {
  const team = await startTeam(world, KIND);
  await say(team, "ben", 1, 2, 3, 4);
  const ben = await follow(world, await team.join("ben"));
  await ben.shows(1, 2, 3, 4);
  const [after, , through] = ben.entries().map(({ message }) => message.position);
  await (await ben.chat.edit(ben.entries()[1], 20)).durable;
  const tab = team.device("ada").open();
  await (await follow(world, await connect(tab), { after })).shows(20, 3, 4);
  tab.device.setOnline(false);
  const remuda = await connect(await tab.reload());
  await (await remuda.messages("chat")).append(5);
  const range = await follow(world, remuda, { after, through });
  await range.ended;
  expect(range.entries().map(({ data }) => data)).toEqual([20, 3]);
});

test("a list that was frozen while the browser replaced its database misses no message", async (world) => {
  const team = await startTeam(world, KIND);
  await say(team, "ben", 1);
  const tab = team.device("ada").open();
  const page = await follow(world, await connect(tab), { from: { last: 1 } });
  await page.shows(1);
  const iterator = page.chat[Symbol.asyncIterator]();
  await iterator.next();
  await tab.leave();
  await say(team, "ben", 2);
  const other = tab.device.open();
  await deleteDatabase(other, "remuda");
  // The new database has another message under the same item number.
  await (await follow(world, await connect(other), { from: { last: 1 } })).shows(2);
  tab.back();
  await page.shows(1, 2);
  expect(await outcome(iterator.next())).toBe("client/items-gone");
});

test("a list keeps its pruned messages when the database connects again", async (world) => {
  const team = await startTeam(world, KIND);
  await say(team, "ben", 1, 2);
  const tab = team.device("ada").open();
  const page = await follow(world, await connect(tab));
  await page.shows(1, 2);
  await page.chat.subscription.prune({ maxBytes: 0 });
  killConnections(tab, "closes");
  await say(team, "ben", 3);
  await page.shows(1, 2, 3);
});

test("a list from now shows no earlier message after an eviction, also if its own were erased", async (world) => {
  const team = await startTeam(world, KIND);
  await say(team, "ben", 1);
  const tab = team.device("ada").open();
  const page = await follow(world, await connect(tab), { from: "now" });
  await page.shows();
  await say(team, "ben", 2);
  await page.shows(2);
  tab.device.setOnline(false);
  await deleteDatabase(tab, "remuda");
  await eraseLatest(team);
  tab.device.setOnline(true);
  await world.sleep(10_000);
  await say(team, "ben", 3);
  await page.shows(3);
});

test("a document that opens at the limit of subscriptions is saved once others have closed", async (world) => {
  const team = await startTeam(world, KIND);
  const remuda = await team.join("ada");
  const end = new AbortController();
  for (let at = 0; at < 256; at++) void outcome(remuda.tail({ lanes: [`chat ${at}`], signal: end.signal }).next());
  await world.sleep(5_000);
  const page = team.open(remuda, "plan", { presence: false }).type("Hello");
  await world.eventually(() => expect(page.error?.code).toBe("provider/subscription-limit-exceeded"));
  end.abort();
  await world.eventually(() => expect([page.synced, page.pendingDurable, page.error]).toEqual([true, 0, null]));
});

test("the lists of many hooks render together", async (world) => {
  const team = await startTeam(world, KIND);
  const tab = team.device("ada").open();
  const remuda = await connect(tab);
  const view = renderHook(tab, ({ useMessages }) =>
    Array.from({ length: 6 }, () => useMessages(remuda, "chat", { unsent: true })),
  );
  await world.eventually(() => expect(view.latest().every(({ caughtUp }) => caughtUp)).toBe(true));
  tab.device.setOnline(false);
  await view.latest()[0].append("hello");
  await world.sleep(1_000);
  const lengths = view.results.map((hooks) => hooks.map(({ list }) => list.length).join(""));
  expect([...new Set(lengths)]).toEqual(["000000", "111111"]);
});

test("a list keeps its earlier messages through an offline restart of its worker, and shows a later edit", async (world) => {
  const team = await startTeam(world, KIND);
  await say(team, "ada", 1, 2, 3, 4);
  const tab = team.device("ada").open();
  const page = await follow(world, await connect(tab), { from: { last: 1 } });
  await page.shows(4);
  await page.lists.loadEarlier(2);
  await page.shows(2, 3, 4);
  tab.device.setOnline(false);
  killConnections(tab, "closes");
  await page.chat.append(5);
  await page.shows(2, 3, 4, 5);
  await page.chat.edit(page.entries()[0], 20);
  await page.shows(20, 3, 4, 5);
});

test("a list around a position keeps its extent when its worker restarts", async (world) => {
  const team = await startTeam(world, KIND);
  const numbers = Array.from({ length: 120 }, (_, at) => at);
  await say(team, "ben", ...numbers);
  const all = await collect(await (await team.join("ben")).messages("chat", { through: "now" }));
  const tab = team.device("ada").open();
  const page = await follow(world, await connect(tab), { around: all[40].position });
  await page.shows(...numbers.slice(15, 66));
  await Promise.all([page.lists.loadEarlier(5), page.lists.loadLater(5)]);
  killConnections(tab, "closes");
  await say(team, "ben", 120);
  await world.sleep(5_000);
  expect(await page.lists.loadLater(2)).toBe(2);
  await page.shows(...numbers.slice(10, 73));
});

test("a list reports a skipped record once, also after its worker has restarted", async (world) => {
  const team = await startTeam(world, KIND);
  await say(team, "ben", 1, "two");
  const tab = team.device("ada").open();
  const reasons = [];
  const parse = (value) => BigInt(value) && value;
  const page = await follow(world, await connect(tab), { parse, onSkip: ({ reason }) => reasons.push(reason) });
  await page.shows(1);
  killConnections(tab, "closes");
  await say(team, "ben", 3);
  await page.shows(1, 3);
  expect([reasons, page.lists.skipped.length]).toEqual([["invalid"], 1]);
});
