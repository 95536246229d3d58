/** A read between two old positions downloads that range, and not the later messages. */
import type { Remuda } from "remuda";
import { collect } from "../support/demo-user.js";
import { put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const COUNT = 200;
const numbers = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);

/** The first 20 messages have a batch each. */
async function start(world: World, kind: "fast" | "standard") {
  const team = await startTeam(world, { class: kind, encrypted: true, authors: true });
  const ben = await team.join("ben");
  for (const number of numbers(0, 19)) await put(ben, String(number));
  await put(ben, "0", "other");
  for (let first = 20; first < COUNT; first += 20)
    await Promise.all(numbers(first, first + 19).map((number) => put(ben, String(number))));
  const positionsIn = async (lane: string): Promise<string[]> =>
    (await collect(await ben.messages(lane, { through: "now" }))).map(({ position }) => position);
  const positions = await positionsIn("chat");
  const read = async (remuda: Remuda, first: number, last: number, options = {}) =>
    collect(await remuda.messages("chat", { after: positions[first - 1], through: positions[last], ...options }));
  const values = async (...args: Parameters<typeof read>) => (await read(...args)).map(({ data }) => data);
  return { team, positions, positionsIn, read, values };
}

const visit = (device: ReturnType<Team["device"]>): Promise<Remuda> => device.open().imports.remuda.connect("/access");

const storedItems = async (remuda: Remuda): Promise<number> =>
  (await remuda.usage()).subscriptions.reduce((sum, { items }) => sum + Number(items), 0);

/** Lets `answer` replace each page of a range read. */
function changePages(world: World, team: Team, answer: (query: Buffer, page: Buffer) => Buffer): void {
  world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      if (request.method !== "POST" || !/\/range(\?|$)/.test(request.url)) return server.fetch(request, from);
      const query = Buffer.from(await request.clone().arrayBuffer());
      const response = await server.fetch(request, from);
      return new Response(answer(query, Buffer.from(await response.arrayBuffer())), response);
    },
  }));
}

/** A query ends with its start, `until` and `max_bytes`. Returns the first two if it asks for the last two records. */
function firstOfStretch(query: Buffer): string | undefined {
  const range = query.subarray(-26, -4).toString("hex");
  return range.startsWith("040000000201") ? range : undefined;
}

for (const kind of ["fast", "standard"] as const) {
  test(`an old message of a ${kind} stream costs about as much as a recent one`, async (world) => {
    const { team, positions, read } = await start(world, kind);
    const cost = async (at: number): Promise<number> => {
      const device = team.device(`reader-${at}`);
      const remuda = await visit(device);
      expect(await read(remuda, at, at)).toMatchObject([{ data: at, author: "ben", position: positions[at] }]);
      expect(await storedItems(remuda)).toBeLessThanOrEqual(20);
      return device.link.bytes.down;
    };
    const recent = await cost(COUNT - 2);
    for (const at of [1, 10, 40, 50]) expect(await cost(at)).toBeLessThan(3 * recent);
  });

  test(`an old range of a ${kind} stream is whole in every tab, and waits through an outage`, async (world) => {
    const { team, positions, positionsIn, values } = await start(world, kind);
    const device = team.device("ada");
    const [leader, follower] = [await visit(device), await visit(device)];
    expect(await values(leader, 1, 150)).toEqual(numbers(1, 150));
    expect(await values(follower, 15, 45)).toEqual(numbers(15, 45));
    const lists = (await follower.messages("chat", { after: positions[4], through: positions[7] })).list();
    expect((await collect(lists)).at(-1).map(({ data }) => data)).toEqual([5, 6, 7]);
    expect(await storedItems(leader)).toBeLessThanOrEqual(20);

    device.setOnline(false);
    const waiting = values(follower, 3, 4);
    await world.sleep(10_000);
    device.setOnline(true);
    expect(await waiting).toEqual([3, 4]);

    const [foreign] = await positionsIn("other");
    expect(await values(leader, 18, 0, { through: foreign })).toEqual([18, 19]);
    device.setOnline(false);
    expect(await values(follower, 30, 31), "a stored range needs no connection").toEqual([30, 31]);
  });

  test(`an old message of a ${kind} stream stays erased if the provider serves it again`, async (world) => {
    const { team, positions, values } = await start(world, kind);
    const pages = new Map<string, Buffer>();
    changePages(world, team, (query, page) => {
      const range = firstOfStretch(query);
      if (range && !pages.has(range)) pages.set(range, page);
      return pages.get(range) ?? page;
    });
    const remuda = await visit(team.device("ada"));
    expect(await values(remuda, 5, 5)).toEqual([5]);
    expect(pages.size).toBe(1);
    await team.admin.erase([positions[5], positions[8]]);
    await collect(await remuda.messages("chat", { from: { last: 1 }, through: "now" }));
    const skipped = [];
    const onSkip = ({ reason }) => void skipped.push(reason);
    expect([await values(remuda, 5, 5, { onSkip }), await values(remuda, 7, 9, { onSkip })]).toEqual([[], [7, 9]]);
    expect(skipped).toEqual(["erased", "erased"]);
  });

  test(`a changed old message of a ${kind} stream is refused`, async (world) => {
    const { team, positions, values } = await start(world, kind);
    const id = Buffer.from(positions[5].slice(-8), "hex");
    changePages(world, team, (query, page) => {
      if (!firstOfStretch(query)) return page;
      for (let at = page.indexOf(id); at >= 0; at = page.indexOf(id, at + 1)) page[at + 8] ^= 1;
      return page;
    });
    expect(await refusal(values(await visit(team.device("ada")), 5, 5))).toMatch(/^(verify|decode)\//);
  });
}
