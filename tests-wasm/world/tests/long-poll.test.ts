/** Long-poll on a default stream: its round trips, and its order under faults. */
import { framesOf } from "../generator/ledger.js";
import { failuresOf, startSite } from "../support/default-site.js";
import { Refusal } from "../support/network.js";
import { follow, openDocument, put } from "../support/team.js";
import { expect, test } from "../support/test.js";
import { APP, type World } from "../support/world.js";

const TRIP_MS = 200;
const SEEDS = process.env.REMUDA_FULL ? 40 : 3;
const CLASSES = ["fast", "standard"] as const;

const numbered = (count: number, prefix = "record") => Array.from({ length: count }, (_, at) => `${prefix} ${at}`);
const isBatch = (body: Buffer): boolean => framesOf(body).length > 1;

async function start(world: World, kind: (typeof CLASSES)[number] = "fast") {
  const site = startSite(world);
  await site.serve("team", { class: kind });
  site.node.link.latencyMs = [TRIP_MS / 2, TRIP_MS / 2];
  const client = await site.node.imports.remuda.connect(APP, { token: "ada", transport: "long-poll" });
  return {
    site,
    client,
    /** The time of `work` in round trips. The provider's wait for a checkpoint counts too. */
    async trips(work: () => Promise<unknown>): Promise<number> {
      const startMs = world.now;
      await work();
      return (world.now - startMs) / TRIP_MS;
    },
    putAll: (texts: string[]) => Promise.all(texts.map((text) => put(client, text))),
    /** Puts a proxy in front of the client's long-poll requests. `pass` sends one on. */
    proxy: (handle: (body: Buffer, pass: () => Promise<Response>) => Promise<Response>) =>
      world.network.wrap(site.provider.url, (server) => ({
        async fetch(request, from) {
          if (!request.url.endsWith("/cbqs")) return server.fetch(request, from);
          const body = Buffer.from(await request.arrayBuffer());
          return handle(body, () => server.fetch(new Request(request.url, { method: "POST", body }), from));
        },
      })),
    /** Expects a new device to find exactly these records in the provider's log. */
    async expectLog(texts: string[]): Promise<void> {
      await put(client, "last");
      const reader = follow(await world.process().imports.remuda.connect(APP, { token: "bob" }), "chat", {
        from: "start",
      });
      await world.eventually(() => expect(reader.texts.at(-1)).toBe("last"));
      expect(reader.texts).toEqual([...texts, "last"]);
    },
  };
}

for (const kind of CLASSES) {
  for (const [count, bytes, most] of [
    [100, 80, 6],
    [100, 10_000, 10],
  ])
    test(`${count} ordered appends of ${bytes} bytes take at most ${most} round trips (${kind})`, async (world) => {
      const { client, trips, putAll, expectLog } = await start(world, kind);
      await put(client, "first");
      const texts = numbered(count).map((text) => text.padEnd(bytes));
      expect(await trips(() => putAll(texts))).toBeLessThanOrEqual(most);
      await expectLog(["first", ...texts]);
    });

  for (const stored of [0, 20])
    test(`unanswered appends are encrypted again together, after ${stored} stored ones (${kind})`, async (world) => {
      const { site, client, trips, proxy, putAll, expectLog } = await start(world, kind);
      await put(client, "first");
      const [early, late] = [numbered(stored, "early"), numbered(60, "late")];
      let isPassing = true;
      const calm = proxy(async (_, pass) => {
        if (isPassing) await pass();
        throw new Refusal();
      });
      const arriving = putAll(early);
      await world.sleep(3 * TRIP_MS);
      isPassing = false;
      const waiting = late.map((text) => put(client, text));
      await world.sleep(5_000);
      await site.stream.revokeGrants({ onOpenPlace() {} });
      calm();
      // The back-off decides when the first one arrives.
      await Promise.all([arriving, waiting[0]]);
      expect(await trips(() => Promise.all(waiting))).toBeLessThanOrEqual(8);
      await expectLog(["first", ...early, ...late]);
    });

  for (let seed = 0; seed < SEEDS; seed++)
    test(`lost, repeated and late requests store each append once, in order (${kind}, ${seed})`, async (world) => {
      const { client, proxy, expectLog } = await start(world, kind);
      await put(client, "first");
      const random = world.random.fork("faults");
      const lose = () => Promise.reject(new Refusal());
      const faults = [
        lose,
        (pass) => pass().then(lose),
        (pass) => pass().then(pass),
        (pass) => Promise.all([pass(), pass()]).then(random.pick.bind(random)),
        // It arrives after the requests that replace it.
        (pass) => {
          void world.timer(random.between(0, 2_000)).then(pass);
          return lose();
        },
      ];
      let faultyBatches = 0;
      const calm = proxy((body, pass) => {
        if (!random.chance(isBatch(body) ? 0.6 : 0.1)) return pass();
        faultyBatches += Number(isBatch(body));
        return random.pick(faults)(pass);
      });
      const [texts, tickets] = [[], []];
      while (faultyBatches < 5 && texts.length < 150) {
        for (const text of numbered(random.between(2, 12), `burst ${texts.length}`)) {
          texts.push(text);
          tickets.push(put(client, text));
        }
        await world.sleep(random.between(0, 1_500));
      }
      calm();
      expect(faultyBatches).toBeGreaterThan(0);
      await Promise.all(tickets);
      await world.sleep(2_000);
      await expectLog(["first", ...texts]);
    });

  for (let seed = 0; seed < SEEDS; seed++)
    test(`a writer drains promptly after kills, cuts and revocations (${kind}, ${seed})`, async (world) => {
      const { site, client, trips, expectLog } = await start(world, kind);
      follow(client);
      // Only a fast stream has documents.
      const page = kind === "fast" ? openDocument(site.node.imports, client) : undefined;
      await put(client, "first");
      const random = world.random.fork("faults");
      const revoke = () => site.stream.revokeGrants({ onOpenPlace() {} });
      const troubles = [
        async () => {
          site.provider.kill();
          await world.sleep(random.between(0, 8_000));
          site.provider.start();
        },
        async () => {
          site.node.link.cut();
          await world.sleep(random.between(0, 8_000));
          site.node.link.restore();
        },
        revoke,
      ];
      const [texts, tickets] = [[], []];
      let isWriting = true;
      const writing = (async () => {
        while (isWriting) {
          texts.push(`record ${texts.length}`);
          tickets.push(put(client, texts.at(-1)));
          page?.type("x");
          await world.sleep(random.between(300, 900));
        }
      })();
      for (let count = 0; count < 6; count++) {
        await world.sleep(random.between(0, 3_000));
        await random.pick(troubles)();
      }
      isWriting = false;
      await writing;
      // The back-off of an outage decides when the client returns, as on a WebSocket.
      await world.eventually(() => expect(client.status.connection).toBe("open"), 31_000);
      const saved = () => world.eventually(() => expect(page?.pendingDurable).toBeFalsy());
      expect(await trips(() => Promise.all(tickets).then(saved))).toBeLessThanOrEqual(40);
      await expectLog(["first", ...texts]);
    });
}

test("an append waits for a void one although the poll has not noticed the restart", async (world) => {
  const { site, client, proxy, expectLog } = await start(world);
  await put(client, "first");
  await world.sleep(1_000);
  site.node.link.stall(3_600_000);
  // The held poll hangs in a proxy, which also keeps its connection open.
  for (const connection of world.network.connections({ link: site.node.link })) connection.forget();
  const calm = proxy(async (_, pass) => {
    calm();
    const response = await pass();
    const answer = new Response(await response.arrayBuffer(), response);
    site.provider.kill();
    site.provider.start();
    return answer;
  });
  // The answer must outlive the restart too.
  const open = world.network.open.bind(world.network);
  world.network.open = (...args) => {
    const connection = open(...args);
    connection.forget();
    return connection;
  };
  const lost = await client.append({ lane: "chat", payload: "void" });
  await world.eventually(() => expect(lost.state).toBe("provisional"));
  await Promise.all([lost.durable, put(client, "next")]);
  await expectLog(["first", "void", "next"]);
});

test("a poll that a proxy repeats while it is held loses no record, and accuses nobody", async (world) => {
  const { client, proxy } = await start(world);
  const writer = await world.process().imports.remuda.connect(APP, { token: "bob" });
  const reader = follow(client, "chat", { from: "start" });
  await put(writer, "first");
  await world.sleep(5_000);
  const failures = failuresOf(client);
  const calm = proxy(async (_, pass) => {
    void pass();
    await world.timer(1);
    const repeated = await pass();
    if (repeated.ok && (await repeated.clone().text()).includes("in flight")) calm();
    return repeated;
  });
  await world.eventually(() => expect(failures).toContain("provider/long-poll-busy"));
  const texts = numbered(3);
  for (const text of texts) await put(writer, text);
  await world.eventually(() => expect(reader.texts).toEqual(["first", ...texts]));
  expect(failures).toEqual(["provider/long-poll-busy"]);
});

for (const isVisible of [true, false])
  test(`appends pass a proxy whose ${isVisible ? "" : "hidden "}size limit is below their batch`, async (world) => {
    const { client, proxy, putAll, expectLog } = await start(world);
    await put(client, "first");
    const failures = failuresOf(client);
    proxy(async (body, pass) => {
      if (body.length < 8_000) return pass();
      return isVisible ? new Response("too large", { status: 413 }) : Promise.reject(new Refusal());
    });
    const texts = numbered(60);
    await putAll(texts);
    if (isVisible) expect(failures).toEqual([]);
    await expectLog(["first", ...texts]);
  });

test("40 chats open in a few round trips, and each then gets its message in one", async (world) => {
  const { client, trips } = await start(world);
  const writer = await world.process().imports.remuda.connect(APP, { token: "bob" });
  const lanes = numbered(40, "chat");
  await Promise.all(lanes.map((lane) => put(writer, "old", lane)));
  const readers = [];
  const allHave = (text) => world.eventually(() => expect(readers.every((it) => it.texts.includes(text))).toBe(true));
  const opening = await trips(async () => {
    readers.push(...lanes.map((lane) => follow(client, lane, { from: "start" })));
    await allHave("old");
    await Promise.all(lanes.map((lane) => put(writer, "new", lane)));
    await allHave("new");
  });
  await world.sleep(5_000);
  await put(writer, "live", lanes[7]);
  const delivery = await trips(() => world.eventually(() => expect(readers[7].texts).toContain("live")));
  expect(opening).toBeLessThanOrEqual(15);
  expect(delivery).toBeLessThanOrEqual(2);
});

test("edits of 20 documents are saved in a few round trips", async (world) => {
  const { site, client, trips } = await start(world);
  const pages = numbered(20, "page").map((room) => openDocument(site.node.imports, client, room));
  const edit = async () => {
    for (const page of pages) page.type("x");
    await world.eventually(() => expect(pages.some((page) => page.pendingDurable)).toBe(false));
  };
  await trips(() => Promise.all(pages.map((page) => page.whenSynced)));
  await trips(edit);
  await world.sleep(5_000);
  expect(await trips(edit)).toBeLessThanOrEqual(5);
});
