/** Unsent messages in their list, reads between positions, and the signals of readers. */
import type { Remuda } from "remuda";
import { collect, outcome } from "../support/demo-user.js";
import type { Tab } from "../support/device.js";
import { renderHook } from "../support/react.js";
import { put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const KIND = { encrypted: true, authors: true };
const describe = (list): string => list.map(({ author, data, state }) => `${author} ${data} ${state}`).join();

async function visit(world: World, tab: Tab, options = {}) {
  const remuda = await tab.imports.remuda.connect("/access");
  const chat = await remuda.messages("chat", options);
  const [lists, seen] = [chat.list(), []];
  const run = async (): Promise<void> => {
    for await (const list of lists) seen.push(list);
  };
  const shows = (...lines: string[]) => world.eventually(() => expect(describe(seen.at(-1))).toBe(lines.join()));
  return { tab, remuda, chat, lists, seen, shows, ended: outcome(run()) };
}

for (const kind of ["fast", "standard"] as const) {
  test(`unsent messages of a ${kind} stream are listed once at every moment, under one key`, async (world) => {
    const team = await startTeam(world, { ...KIND, class: kind });
    let page = await visit(world, team.device("ada").open());
    await page.shows();
    page.tab.device.setOnline(false);
    await page.remuda.append({ lane: "other", payload: "0" });
    for (const number of [1, 2]) {
      await page.chat.append(number);
      page = await visit(world, await page.tab.reload());
    }
    const { messageId } = await page.chat.append(3);
    await page.shows("ada 1 unsent", "ada 2 unsent", "ada 3 unsent");
    const own = (list) => list.filter(({ author }) => author === "ada").map(({ key }) => key);
    const keys = own(page.seen.splice(0).at(-1));
    await (await (await team.join("ben")).append({ lane: "chat", payload: "9", messageId })).durable;
    page.tab.device.setOnline(true);
    await page.shows("ben 9 confirmed", "ada 1 confirmed", "ada 2 confirmed", "ada 3 confirmed");
    await world.eventually(() => expect(page.seen.at(-1).every(({ message }) => message)).toBe(true));
    for (const list of page.seen)
      expect([own(list), new Set(list.map(({ key }) => key)).size]).toEqual([keys, list.length]);
  });

  test(`a server reads a ${kind} lane between two positions of \`changes()\`, also after a recovery`, async (world) => {
    const team = await startTeam(world, { encrypted: true, class: kind });
    const { streamSet, recoverStream } = team.server.imports.admin;
    const streams = streamSet({ ...team.owner, encrypted: true, class: kind });
    let count = 0;
    const write = async (length: number, padding = 0): Promise<string> => {
      const writer = await team.join("ada");
      await Promise.all(Array.from({ length }, () => put(writer, `${count++}${" ".repeat(padding)}`)));
      await put(writer, "not JSON").then(() => writer.close());
      await world.sleep(3_000);
      const pages = await collect(streams.changes({ names: () => ["chat"] }));
      return pages.flatMap(({ changes }) => changes).findLast(({ name }) => name === "chat").position;
    };
    const read = async (remuda: Remuda, after: string, through: string) =>
      (await collect(await remuda.messages("chat", { after, through }))).map(({ data }) => data);
    const range = (from: number, to: number): number[] => [...Array(to).keys()].slice(from);
    await write(10, 50_000);
    const [first, second, third] = [await write(40), await write(30), await write(2)];
    const [{ bytes }, server] = [team.server.link, await team.admin.connect()];
    const before = bytes.down;
    expect(await read(server, first, second)).toEqual(range(50, 80));
    expect(bytes.down - before).toBeLessThan(200_000);
    expect([await read(server, second, third), await read(server, third, third)]).toEqual([[80, 81], []]);
    expect(await read(server, third, await write(1))).toEqual([82]);
    expect(await read(server, null, first)).toEqual(range(0, 50));
    team.admin = (await recoverStream({ ...team.owner, confirm: () => true })).stream;
    expect(await read(await team.admin.connect(), second, await write(1))).toEqual(range(80, 84));
  });

  test(`a reader of a ${kind} stream whose position has expired is told of the gap`, async (world) => {
    const team = await startTeam(world, { class: kind, config: { retentionMs: 3_600_000 } });
    const ada = await team.join("ada");
    for (const text of ["1", "2"]) await put(ada, text);
    const { position } = (await (await ada.messages("chat"))[Symbol.asyncIterator]().next()).value;
    await ada.close();
    await world.skip(3 * 3_600_000);
    await world.sleep(120_000);
    await put(await team.join("ada"), "3");
    const [server, skipped] = [await team.admin.connect(), []];
    const chat = await server.messages("chat", { after: position, onSkip: ({ reason }) => skipped.push(reason) });
    const reader = chat[Symbol.asyncIterator]();
    expect([(await reader.next()).value.data, skipped]).toEqual([3, ["gap"]]);
    const waiting = reader.next();
    await world.sleep(100);
    await reader.return();
    expect((await waiting).done).toBe(true);
    for (const options of [{ after: "x" }, { through: 1 }, { after: position, from: "now" }])
      expect(await outcome(server.messages("chat", options as never))).toBe("client/invalid-argument");
  });
}

test("a list pages back, shows a refusal until it is dismissed, and is emptied by a sign-out", async (world) => {
  const team = await startTeam(world, KIND);
  const ben = await team.join("ben");
  for (const text of ["1", "2"]) await put(ben, text);
  team.rights.ada = { role: "viewer" };
  const { chat, lists, shows, seen, remuda, tab, ended } = await visit(world, team.device("ada").open(), {
    from: { last: 1 },
  });
  await chat.append(3);
  await shows("ben 2 confirmed", "ada 3 failed");
  const { entry, failure } = seen.at(-1)[1].outbox;
  await remuda.dismiss(entry);
  expect([failure.code, await lists.loadEarlier()]).toEqual(["provider/verb-denied", 1]);
  await shows("ben 1 confirmed", "ben 2 confirmed");
  await tab.imports.remuda.signOut();
  expect([await ended, seen.at(-1)]).toEqual(["client/signed-out", []]);
});

test("`useMessages` lists unsent messages, but no withdrawn one", async (world) => {
  const tab = (await startTeam(world, KIND)).device("ada").open();
  const remuda = await tab.imports.remuda.connect("/access");
  const view = renderHook(tab, ({ useMessages }) => useMessages(remuda, "chat", { unsent: true }));
  const shows = (text: string) => world.eventually(() => expect(describe(view.latest().list)).toBe(text));
  tab.device.setOnline(false);
  await shows("");
  const [{ entry }] = await Promise.all([1, 2].map((number) => view.latest().append(number)));
  await shows("ada 1 unsent,ada 2 unsent");
  await remuda.dismiss(entry);
  await shows("ada 2 unsent");
  tab.device.setOnline(true);
  await shows("ada 2 confirmed");
});

for (const party of ["endpoint", "provider", "worker"])
  test(`every reader ends by its signal while the ${party} is silent, and loses no message`, async (world) => {
    const team = await startTeam(world, KIND);
    const tab = team.device("ada").open();
    const [remuda, ben] = [await tab.imports.remuda.connect("/access"), await team.join("ben")];
    for (const text of ["1", "2", "3"]) await put(ben, text);
    const silence = world.timer(8_000);
    // The page needs the endpoint for Ben's certificate.
    if (party === "endpoint") team.delay = silence;
    else if (party === "provider") tab.device.link.latencyMs = [4_000, 4_000];
    else tab.workers[0].pause();
    const [startMs, options] = [world.now, { signal: tab.realm.scope.abortAfter(1_000) }];
    const paged = await remuda.messages("chat", { from: { last: 1 } });
    const chat = await remuda.messages("chat", options);
    const lanes = { lanes: ["chat"], ...options };
    const [aborted, patient] = [paged.loadEarlier(1, options), paged.loadEarlier(1)];
    await Promise.allSettled([
      ...[chat, chat.list(), chat.subscription, remuda.tail(lanes), remuda.live(lanes)].map(collect),
      ...["caughtUp", "acceptGap", "record"].map((name) => chat.subscription[name](options)),
      ...[paged, paged.subscription].map((source) => source.loadEarlier(1, options)),
      aborted,
    ]);
    expect(world.now - startMs).toBeLessThan(1_100);
    expect(await refusal(aborted)).toMatch(/timeout/);
    await silence;
    tab.device.link.latencyMs = [1, 20];
    tab.workers[0].resume();
    expect([...(await patient), ...(await paged.loadEarlier(1))].map(({ data }) => data)).toEqual([2, 1]);
  });
