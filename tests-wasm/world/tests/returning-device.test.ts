/** A list of the latest messages does not download all that its device has missed. No other reader lacks any of it. */
import type { Remuda } from "remuda";
import { collect } from "../support/demo-user.js";
import { put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const KNOWN = 5;
const COUNT = 155;
const FROM = { from: { last: 3 } };
/** It makes a few messages exceed the page that decides. */
const PADDING = "x".repeat(1_000);

const numbers = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);
const valuesOf = (messages): number[] => messages.map(({ data }) => data.number);

async function follow(world: World, remuda: Remuda, options: object = FROM) {
  const lists = (await remuda.messages("chat", options)).list();
  const seen: number[][] = [];
  void (async () => {
    for await (const list of lists) seen.push(valuesOf(list));
  })();
  const shows = (wanted: number[]) => world.eventually(() => expect(seen.at(-1)).toEqual(wanted));
  return { lists, seen, shows, caughtUp: () => world.eventually(() => expect(lists.caughtUp).toBe(true)) };
}

/** Ada's device has the first messages, and is closed while Ben writes the others. */
async function start(world: World, kind: "fast" | "standard", config = {}) {
  const team = await startTeam(world, { class: kind, encrypted: true, authors: true, ...config });
  const ben = await team.join("ben");
  const write = async (first: number, last: number): Promise<void> => {
    for (let from = first; from <= last; from += 5) {
      const part = numbers(from, Math.min(last, from + 4));
      await Promise.all(part.map((number) => put(ben, JSON.stringify({ number, PADDING }))));
    }
  };
  await write(1, KNOWN);
  const device = team.device("ada");
  let tab = device.open();
  const connect = (): Promise<Remuda> => tab.imports.remuda.connect("/access");
  const first = await connect();
  const known = await collect(await first.messages("chat", { from: { last: KNOWN }, through: "now" }));
  await first.close();
  const visit = async (): Promise<Remuda> => {
    tab = await tab.reload();
    return connect();
  };
  return { team, device, known, write, visit };
}

const storedItems = async (remuda: Remuda): Promise<number> =>
  (await remuda.usage()).subscriptions.reduce((sum, { items }) => sum + Number(items), 0);

for (const kind of ["fast", "standard"] as const) {
  /** The list has the whole last batch of a fast stream. */
  const latest = (last: number): number[] => numbers(last - (kind === "fast" ? 4 : 2), last);
  const returning = async (world: World, config = {}) => {
    const started = await start(world, kind, config);
    await started.write(KNOWN + 1, COUNT);
    const comeBack = async (last = COUNT) => {
      const remuda = await started.visit();
      const list = await follow(world, remuda);
      await list.caughtUp();
      expect(list.seen.at(-1)).toEqual(latest(last));
      return { remuda, ...list };
    };
    return { ...started, comeBack };
  };

  test(`a list of a ${kind} stream leaves out the missed messages, and pages back through them`, async (world) => {
    const { device, write, comeBack } = await returning(world);
    const before = device.link.bytes.down;
    const { remuda, lists, seen, shows } = await comeBack();
    expect(device.link.bytes.down - before).toBeLessThan((COUNT * PADDING.length) / 2);
    expect(await storedItems(remuda)).toBeLessThan(25);
    expect(lists.skipped).toEqual([]);

    await write(COUNT + 1, COUNT + 1);
    expect(await lists.loadEarlier(20)).toBe(20);
    await shows(numbers(latest(COUNT)[0] - 20, COUNT + 1));
    await lists.loadEarlier(1_000);
    await shows(numbers(1, COUNT + 1));
    expect(lists.skipped).toEqual([]);
    for (const list of seen) expect(list).toEqual(list.map((_, at) => list[0] + at));
  });

  test(`an iterator of a ${kind} stream gets every message that lists have left out, once`, async (world) => {
    const { device, known, write, comeBack, visit } = await returning(world);
    await comeBack();
    await (await visit()).close();
    await write(COUNT + 1, COUNT + 50);
    const { remuda } = await comeBack(COUNT + 50);
    const after = async (item: bigint) =>
      collect(await remuda.messages("chat", { ...FROM, after: item, through: "now" }));

    const all = await after(known[1].record.item);
    expect(valuesOf(all)).toEqual(numbers(3, COUNT + 50));
    const items = all.map(({ record }) => record.item);
    expect(items.every((item, at) => at === 0 || item > items[at - 1])).toBe(true);
    const downloaded = device.link.bytes.down;
    for (const at of [2, 3, 60, COUNT - 3])
      expect(valuesOf(await after(items[at]))).toEqual(numbers(at + 4, COUNT + 50));
    expect(device.link.bytes.down - downloaded).toBeLessThan(50_000);

    const { subscription } = await remuda.messages("chat", FROM);
    const stored = await storedItems(remuda);
    const pruned = await subscription.prune({ through: items[60] });
    expect(await storedItems(remuda)).toBe(stored - pruned);
    expect(await refusal(after(known[1].record.item))).toMatch("client/items-pruned");
    expect(valuesOf(await after(items[60]))).toEqual(numbers(64, COUNT + 50));
  });

  test(`an iterator of a ${kind} stream waits at a hole until it is connected`, async (world) => {
    const { device, known, comeBack } = await returning(world);
    const { remuda } = await comeBack();
    device.setOnline(false);
    const found: number[] = [];
    const messages = await remuda.messages("chat", { ...FROM, after: known[0].record.item });
    void (async () => {
      for await (const { data } of messages) found.push(data.number);
    })();
    await world.sleep(20_000);
    expect(found).toEqual(numbers(2, Math.min(found.length + 1, KNOWN + 5)));
    device.setOnline(true);
    await world.eventually(() => expect(found).toEqual(numbers(2, COUNT)));
  });

  test(`after a recovery, no reader of a ${kind} stream lacks the messages of a hole`, async (world) => {
    const { team, known, comeBack, visit } = await returning(world);
    await (await comeBack()).remuda.close();
    team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
    const remuda = await visit();
    const { lists, caughtUp, shows } = await follow(world, remuda);
    await caughtUp();
    await lists.loadEarlier(1_000);
    await shows(numbers(1, COUNT));
    const rest = await collect(await remuda.messages("chat", { ...FROM, after: known[1].record.item, through: "now" }));
    expect(valuesOf(rest)).toEqual(numbers(3, COUNT));
  });

  test(`a list of a ${kind} stream shows a gap for missed messages that have expired`, async (world) => {
    const { write, visit } = await start(world, kind, { config: { retentionMs: 86_400_000 } });
    await write(KNOWN + 1, 80);
    await world.skip(43_200_000);
    await write(81, COUNT);
    const { lists, caughtUp, shows } = await follow(world, await visit());
    await caughtUp();
    await world.skip(64_800_000);
    await world.sleep(120_000);
    await lists.loadEarlier(1_000);
    await world.eventually(() => expect(lists.skipped.map(({ reason }) => reason)).toEqual(["gap"]));
    await shows([...numbers(1, kind === "fast" ? KNOWN + 5 : KNOWN + 1), ...numbers(81, COUNT)]);
  });

  test(`the latest messages of a ${kind} stream through "now" leave out the missed ones too`, async (world) => {
    const { visit } = await returning(world);
    const remuda = await visit();
    const found = await collect(await remuda.messages("chat", { ...FROM, through: "now" }));
    expect(valuesOf(found)).toEqual(numbers(COUNT - 2, COUNT));
    expect(await storedItems(remuda)).toBeLessThan(25);
  });

  test(`an open list of a ${kind} stream keeps every message, however many it has missed`, async (world) => {
    const { device, write, visit } = await start(world, kind);
    const { caughtUp, shows } = await follow(world, await visit());
    await caughtUp();
    device.setOnline(false);
    await write(KNOWN + 1, COUNT);
    device.setOnline(true);
    await shows(numbers(KNOWN - 2, COUNT));
  });

  test(`an order among the missed records of a ${kind} stream erases a stored message`, async (world) => {
    const { team, known, write, visit } = await start(world, kind);
    await write(KNOWN + 1, 80);
    await team.admin.erase(known[1].position);
    await write(81, COUNT);
    const remuda = await visit();
    const { lists, caughtUp, shows } = await follow(world, remuda);
    await caughtUp();
    const { subscription } = await remuda.messages("chat", FROM);
    await world.eventually(async () => {
      expect((await subscription.read(known[0].record.item, 1))[0].kind).toBe("erased");
    });
    await lists.loadEarlier(1_000);
    await shows([1, ...numbers(3, COUNT)]);
  });
}
