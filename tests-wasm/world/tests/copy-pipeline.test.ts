/** A copy has many requests in flight, and keeps one order across lanes through refusals, cuts and late frames. */
import { follow, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const DEFAULTS = { encrypted: true, authors: true };
const ROUND_TRIP_MS = 100;
const LANES = ["red", "green", "blue"];

const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

/** Writes each text to the next lane. The order of the stream is that of the texts. */
async function write(client, texts: string[]): Promise<void> {
  for (const lane of LANES) await put(client, "", lane);
  await Promise.all(texts.map((payload, index) => client.send({ lane: LANES[index % LANES.length], payload })));
  await put(client, "end", "red");
}

async function readAll(team): Promise<string[]> {
  const texts = [];
  await using reader = await team.join("reader");
  for await (const item of reader.subscribe({ lanes: LANES, from: "start" })) {
    if (item.record !== "application") continue;
    const text = new TextDecoder().decode(item.payload);
    if (text === "end") break;
    if (text) texts.push(text);
  }
  return texts;
}

/** Returns a function that migrates the team to one new stream. */
async function migration(team, kind, name = "next") {
  const { createStream, migrateStream } = team.server.imports.admin;
  const [from, to] = [team.admin, await createStream({ ...team.owner, ...kind, name })];
  return (options = {}) => migrateStream({ from, to, redirect: () => Object.assign(team, { admin: to }), ...options });
}

/** The serial round trips that `fill` adds to a migration. */
async function addedTrips(world, team, kind, fill): Promise<number> {
  const trips = [];
  for (const name of ["empty", "filled"]) {
    const migrate = await migration(team, kind, name);
    if (name === "filled") {
      await using alice = await team.join("alice");
      await fill(alice);
    }
    team.server.link.latencyMs = [ROUND_TRIP_MS / 2, ROUND_TRIP_MS / 2];
    const startMs = world.now;
    await migrate();
    trips.push((world.now - startMs) / ROUND_TRIP_MS);
    team.server.link.latencyMs = [1, 1];
  }
  return trips[1] - trips[0];
}

for (const streamClass of ["fast", "standard"]) {
  const kind = { ...DEFAULTS, class: streamClass };
  const texts = range(150).map((index) => `text ${index}`);

  test(`${streamClass}: records of several lanes share their round trips, in order`, async (world) => {
    const team = await startTeam(world, kind);
    expect(await addedTrips(world, team, kind, (alice) => write(alice, texts))).toBeLessThan(25);
    expect(await readAll(team)).toEqual(texts);
  });

  test(`${streamClass}: lanes and files share their round trips`, async (world) => {
    const team = await startTeam(world, kind);
    const { putFile } = team.node.imports.files;
    const fill = (alice) =>
      Promise.all(range(30).map((index) => putFile(alice, world.random.bytes(100), { lane: `lane ${index}` })));
    expect(await addedTrips(world, team, kind, fill)).toBeLessThan(30);
  });

  test(`${streamClass}: a rate limit in the middle leaves no hole`, async (world) => {
    const team = await startTeam(world, kind);
    const sized = texts.slice(0, 60).map((text, index) => text.padEnd(index % 4 ? 10 : 4_000));
    await write(await team.join("alice"), sized);
    const config = { maxMessageBytes: 8_192, maxAppendBytesPerSec: 16_384 };
    const obstacles = new Set();
    const migrate = await migration(team, { ...kind, config });
    await migrate({ onProgress: ({ obstacle }) => obstacles.add(obstacle?.split(":")[0]) });
    expect(obstacles).toContain("provider/rate-limited");
    expect(await readAll(team)).toEqual(sized);
  });

  test(`${streamClass}: frames of a cut connection that arrive late are not stored twice`, async (world) => {
    const team = await startTeam(world, kind);
    await write(await team.join("alice"), texts);
    const migrate = await migration(team, kind);
    // A proxy keeps the frames of the copy's connection, and delivers them once the copy has compared the streams again.
    const late = [];
    let phase = "before";
    world.network.wrap(team.provider.url, (server) => ({
      socket(request, client, from) {
        const peer = server.socket(request, client, from);
        let isCut = false;
        const send = (frame) => {
          if (phase === "holding" && from === team.server.link) {
            isCut = true;
            late.push(() => peer.send(frame));
            if (late.length < 20) return;
            phase = "cut";
            client.close(1006);
          } else if (!isCut) peer.send(frame);
        };
        return peer && { send, close: (code) => isCut || peer.close(code) };
      },
    }));
    const onProgress = ({ step, count }) => {
      if (step === "copy" && count === 1 && phase === "before") phase = "holding";
      if (step !== "copy" || count !== 96 || phase !== "cut" || !hasResumed()) return;
      phase = "delivered";
      for (const deliver of late) deliver();
    };
    const lanesOf = () => world.network.requests.filter(({ from, line }) => from === "server" && /^WS/.test(line));
    const before = lanesOf().length;
    const hasResumed = () => lanesOf().length > before + 3;
    await migrate({ onProgress });
    expect(phase).toBe("delivered");
    expect(await readAll(team)).toEqual(texts);
  });

  test(`${streamClass}: equal records with one id stay apart in a plain copy`, async (world) => {
    const plain = { class: streamClass };
    const team = await startTeam(world, plain);
    for (const user of ["alice", "bob"]) {
      const client = await team.join(user);
      await put(client, user, "side");
      // A standard stream forgets an id after a day.
      await (await client.append({ lane: "chat", payload: "same", messageId: "ab".repeat(32) })).durable;
      await client.close();
      await world.skip(streamClass === "standard" ? 2 * 86_400_000 : 0);
    }
    expect(await (await migration(team, plain))()).toMatchObject({ records: 4 });
    const seen = follow(await team.join("reader"), "chat", { from: "start" });
    await world.eventually(() => expect(seen.texts).toEqual(["same", "same"]));
  });

  test(`${streamClass}: a provider without pipelining gets one record at a time`, async (world) => {
    const team = await startTeam(world, kind, ["--no-pipelining"]);
    await write(await team.join("alice"), texts.slice(0, 20));
    await (await migration(team, kind))();
    expect(await readAll(team)).toEqual(texts.slice(0, 20));
  });
}

test("a copy of more lanes than one grant may create does not wait for the next minute", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  for (const user of ["alice", "bob"]) {
    await using client = await team.join(user);
    await Promise.all(range(140).map(() => client.createLane()));
  }
  const startMs = world.now;
  const { lanes } = await (await migration(team, { class: "standard" }))();
  expect([Object.keys(lanes).length > 280, world.now - startMs < 30_000]).toEqual([true, true]);
});

test("a copy waits out the pauses of a rate limit", async (world) => {
  const kind = { ...DEFAULTS, class: "standard" } as const;
  const team = await startTeam(world, kind);
  const owner = await team.admin.connect();
  for (const number of range(6)) await owner.createGroup({ lane: "jobs", group: `group${number}` });
  await owner.close();
  const migrate = await migration(team, kind);
  let requests = 0;
  world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      const isLimited = request.url.includes("/groups/") && ++requests % 4 === 0;
      return isLimited
        ? new Response("", { status: 429, headers: { "retry-after": "1" } })
        : server.fetch(request, from);
    },
  }));
  expect((await migrate()).groups.count).toBe(6);
  expect(requests).toBeGreaterThan(12);
});

test("a copy downloads its source's records once", async (world) => {
  const team = await startTeam(world, { ...DEFAULTS, config: { retentionMs: Infinity, fastBatchMaxRecords: 1 } });
  const alice = await team.join("alice");
  await team.open(alice, "page", { presence: false }).type("text").whenArchived();
  await Promise.all(range(50).map(() => alice.send({ lane: "chat", payload: world.random.bytes(10_000) })));
  await alice.close();
  const [{ streamId }, migrate] = [team.admin, await migration(team, DEFAULTS)];
  let bytes = 0;
  world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      const response = await server.fetch(request, from);
      if (request.url.includes(streamId)) bytes += (await response.clone().arrayBuffer()).byteLength;
      return response;
    },
  }));
  await migrate();
  expect(Math.floor(bytes / 500_000)).toBe(1);
});
