/** A reader knows when it has everything: `through: "now"`, `caughtUp` of a list, and the heads of named documents. */
import type { MessagesOptions, Remuda } from "remuda";
import { collect } from "../support/demo-user.js";
import { put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

async function readNow(remuda: Remuda, options: MessagesOptions<number> = {}, lane = "chat"): Promise<number[]> {
  const messages = await collect(await remuda.messages<number>(lane, { ...options, through: "now" }));
  return messages.map(({ data }) => data);
}

/** The length of the first list that is caught up. */
async function loadedLength(remuda: Remuda, options: MessagesOptions<number> = {}): Promise<number> {
  const lists = (await remuda.messages("chat", options)).list();
  for await (const list of lists) if (lists.caughtUp) return list.length;
  throw new Error("The list ended before it had caught up.");
}

for (const kind of process.env.REMUDA_FULL ? (["fast", "standard"] as const) : (["fast"] as const)) {
  test(`a read of a ${kind} lane through now ends, from every start`, async (world) => {
    const team = await startTeam(world, { class: kind, encrypted: true, authors: true });
    const ada = await team.join("ada");
    const device = team.device("ben");
    let ben = await device.open().imports.remuda.connect("/access");
    expect([await readNow(ben), await readNow(ben, { from: { last: 2 } })]).toEqual([[], []]);
    for (const payload of ["1", "2", "3"]) await put(ada, payload);
    await put(ada, "9", "other");
    const [first, , last] = await collect(await ben.messages("chat", { through: "now" }));
    const check = async (): Promise<void> => {
      expect(await readNow(ben)).toEqual([1, 2, 3]);
      expect(await readNow(ben, { prove: false })).toEqual([1, 2, 3]);
      expect(await readNow(await team.join("new"), { from: { last: 2 } })).toEqual([2, 3]);
      for (const after of [first.position, first.record.item]) expect(await readNow(ben, { after })).toEqual([2, 3]);
      for (const after of [last.position, last.record.item]) expect(await readNow(ben, { after })).toEqual([]);
      for (const from of ["start", { last: 2 }] as const) expect(await readNow(ben, { from }, "unused")).toEqual([]);
    };
    await check();
    team.provider.restart();
    await check();
    await ben.close();
    team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
    ben = await device.open().imports.remuda.connect("/access");
    await check();
    expect(await refusal(readNow(ben, { from: "now" }))).toMatch(/invalid-argument/);
  });

  test(`the latest messages of a ${kind} lane through now do not depend on earlier reads`, async (world) => {
    const team = await startTeam(world, { class: kind, encrypted: true, authors: true });
    const ada = await team.join("ada");
    const ben = await team.join("ben");
    for (const payload of "1234") await put(ada, payload);
    expect(await readNow(ben, { from: { last: 1 } })).toEqual([4]);
    for (const payload of "56") await put(ada, payload);
    expect(await readNow(ben, { from: { last: 1 } })).toEqual([6]);

    const chat = await ben.messages("chat", { from: { last: 4 }, through: "now" });
    const pages = await Promise.all([chat.loadEarlier(1), collect(chat), collect(chat)]);
    expect(pages.map((page) => page.map(({ data }) => data).join(""))).toEqual(["2", "3456", "3456"]);
    expect(await readNow(ben, { from: { last: 50 } })).toEqual([1, 2, 3, 4, 5, 6]);

    const cy = await team.join("cy");
    const together = await Promise.all([1, 3].map((last) => readNow(cy, { from: { last } })));
    expect(together).toEqual([[6], [4, 5, 6]]);
  });

  test(`a read of a ${kind} lane through now waits for an open subscription that lags`, async (world) => {
    const team = await startTeam(world, { class: kind });
    let delayMs = 0;
    world.network.wrap(team.provider.url, (server) => ({
      socket(request, client, from) {
        const send = (frame: Uint8Array): void => void world.timer(delayMs).then(() => client.send(frame));
        return server.socket(request, from === team.server.link ? { ...client, send } : client, from);
      },
    }));
    const ada = await team.join("ada");
    const server = await team.admin.connect();
    const chat = await server.messages("chat");
    void collect(chat);
    await chat.subscription.caughtUp();
    delayMs = 3_000;
    await put(ada, "1");
    expect(await readNow(server)).toEqual([1]);
    await put(ada, "2");
    expect(await readNow(server)).toEqual([1, 2]);
  });

  test(`a read of a ${kind} lane through now ends while others write, and after everything has expired`, async (world) => {
    const team = await startTeam(world, { class: kind, config: { retentionMs: 3_600_000 } });
    const ada = await team.join("ada");
    await put(ada, "0");
    let count = 0;
    for await (const _message of await ada.messages("chat", { through: "now" })) {
      await put(ada, `${++count}`);
      await world.sleep(500);
      expect(count).toBeLessThan(5);
    }
    await ada.close();
    await world.skip(3 * 3_600_000);
    await world.sleep(120_000);
    const server = await team.admin.connect();
    const skipped: string[] = [];
    expect(await readNow(server, { onSkip: ({ reason }) => skipped.push(reason) })).toEqual([]);
    expect(skipped).toEqual(["gap"]);
    expect(await readNow(server, { from: { last: 5 } })).toEqual([]);
  });

  test(`a list of a ${kind} lane is caught up only once it has every message`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const tab = team.device("ben").open();
    const ben = await tab.imports.remuda.connect("/access");
    expect(await loadedLength(ben)).toBe(0);
    const ada = await team.join("ada");
    await Promise.all(Array.from({ length: 300 }, (_, at) => put(ada, `${at}`)));
    expect(await loadedLength(ben, { through: "now" })).toBe(300);
    expect(await loadedLength(ben)).toBe(300);
    expect(await loadedLength(ben, { from: { last: 5 } })).toBe(5);

    tab.device.setOnline(false);
    await put(ada, "300");
    const offline = await (await tab.reload()).imports.remuda.connect("/access");
    const loaded = Promise.all([loadedLength(offline), readNow(offline).then(({ length }) => length)]);
    await world.sleep(10_000);
    tab.device.setOnline(true);
    expect(await loaded).toEqual([301, 301]);
  });
}

test("catching up yields a list, even an unchanged one", async (world) => {
  const team = await startTeam(world);
  const tab = team.device("ada").open();
  await put(await tab.imports.remuda.connect("/access"), "0", "other");
  tab.device.setOnline(false);
  const remuda = await (await tab.reload()).imports.remuda.connect("/access");
  const lists = (await remuda.messages("chat")).list();
  expect((await lists.next()).value).toEqual([]);
  tab.device.setOnline(true);
  expect([(await lists.next()).value, lists.caughtUp]).toEqual([[], true]);
});

test("documentHeads takes names, also directly after a revocation", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const { documentHeads, lanesOf } = team.node.imports.yjs;
  const ada = await team.join("ada");
  await team.open(ada, "plan").type("text").whenDurable();
  const { document } = await lanesOf(ada, "plan");
  for (const waitMs of [0, 5, 50, 500]) {
    await team.admin.revokeGrants();
    await world.sleep(waitMs);
    const [byName, byId, unused] = await documentHeads(ada, ["plan", document, "unused"]);
    expect(byName).toEqual(byId);
    expect([byName.last === null, unused.last]).toEqual([false, null]);
  }
  const names = Array.from({ length: 300 }, (_, at) => `page ${at}`);
  expect(await documentHeads(ada, names)).toHaveLength(300);
  expect(await refusal(documentHeads(ada, [document.slice(1)]))).toMatch(/invalid-argument/);
});
