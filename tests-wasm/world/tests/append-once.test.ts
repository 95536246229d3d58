/** A repeated `messageId` of one member and lane is stored once (`spec/RETRIES.md`). */
import { createHash } from "node:crypto";
import type { Remuda } from "remuda";
import { collect } from "../support/demo-user.js";
import { type Portal, startPortal } from "../support/portal.js";
import { put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const ID = "ab".repeat(32);
const HOUR_MS = 3_600_000;
const FOREVER = { retentionMs: Infinity };
const SAFE = { encrypted: true, authors: true, config: FOREVER };
const CONFLICT = /^provider\/idempotency-conflict/;

const say = async (remuda: Remuda, text: string, messageId = ID, lane = "chat") =>
  (await (await remuda.messages(lane)).append(text, { messageId })).durable;

/** Appends with a new client, as a process does that has just started. */
async function sayOnce(opening: Promise<Remuda>, text: string, messageId = ID, lane = "chat") {
  await using remuda = await opening;
  return await say(remuda, text, messageId, lane);
}

/** The lane's records, with those that `messages()` hides. */
async function stored(opening: Promise<Remuda>, lane = "chat"): Promise<string[]> {
  await using remuda = await opening;
  const subscription = remuda.subscribe({ lanes: [lane], from: "start", onGap: "accept" });
  await subscription.caughtUp();
  const items = await subscription.read(0, 1 << 24);
  const records = items.filter(({ record }) => record === "application");
  return records.map(({ payload }) => JSON.parse(new TextDecoder().decode(payload)));
}

const log = (team: Team, lane = "chat") => stored(team.join("reader"), lane);

type Change = (frame: Buffer) => Buffer | null;

/** Changes the frames of new WebSockets. Null drops a frame. */
function changeFrames(world: World, url: string, { up = (it) => it, down = (it) => it }: Record<string, Change>) {
  const changing = (peer, change: Change) => ({
    ...peer,
    send(frame: Uint8Array) {
      const changed = change(Buffer.from(frame));
      if (changed) peer.send(new Uint8Array(changed));
    },
  });
  return world.network.wrap(url, (server) => ({
    socket(request, client, from) {
      const provider = server.socket(request, changing(client, down), from);
      return provider && changing(provider, up);
    },
  }));
}

/** The refusal of a repeat ends with an epoch, a sequence and one byte. */
function pointAt(world: World, team: Team, sequence: () => bigint) {
  const down: Change = (frame) => {
    if (frame.includes("has this message id")) frame.writeBigUInt64BE(sequence(), frame.length - 9);
    return frame;
  };
  return changeFrames(world, team.provider.url, { down });
}

const replacing = (text: string, other: string) => (frame: Buffer) => {
  if (frame.includes(text)) frame.write(other, frame.indexOf(text));
  return frame;
};

for (const kind of ["fast", "standard"] as const) {
  for (const [name, options] of Object.entries({ plain: { config: FOREVER }, "with authors": SAFE })) {
    const story = (title: string, run: (team: Team, world: World) => Promise<void>): void =>
      test(`${kind}, ${name}: ${title}`, async (world) =>
        run(await startTeam(world, { ...options, class: kind }), world));

    story("every client of a member gets the first record", async (team, world) => {
      const first = await sayOnce(team.join("bot"), "paged");
      await put(await team.join("ben"), '"between"');
      const device = team.device("bot");
      const clients = [
        () => team.join("bot"),
        () => team.join("bot", { transport: "long-poll" }),
        () => device.open().imports.remuda.connect("/access"),
        () => device.open().imports.remuda.connect("/access"),
      ];
      for (const open of clients) expect(await say(await open(), "paged")).toEqual(first);
      team.provider.restart();
      await team.admin.revokeGrants();
      await world.skip(23 * HOUR_MS);
      expect(await sayOnce(team.join("bot"), "paged")).toEqual(first);
      expect(await log(team)).toEqual(["paged", "between"]);
    });

    story("the owner's clients are one member", async (team) => {
      const first = await sayOnce(team.admin.connect(), "paged");
      expect(await sayOnce(team.admin.connect(), "paged")).toEqual(first);
      expect(await log(team)).toEqual(["paged"]);
    });

    story("another member or lane makes a new record, and other content fails", async (team) => {
      await sayOnce(team.join("eve"), "paged");
      await sayOnce(team.admin.connect(), "paged");
      const bot = await team.join("bot");
      for (const lane of ["chat", "side"]) await say(bot, "paged", ID, lane);
      expect(await refusal(say(bot, "other"))).toMatch(CONFLICT);
      expect(await refusal(sayOnce(team.join("bot"), "other"))).toMatch(CONFLICT);
      await put(bot, '"next"');
      expect([await log(team), await log(team, "side")]).toEqual([["paged", "paged", "paged", "next"], ["paged"]]);
    });

    story("repeats race each other, between ordered appends", async (team) => {
      const bots = [await team.join("bot"), await team.join("bot")];
      const ids = Array.from({ length: 20 }, (_, index) => `${index}`.padStart(64, "0"));
      const run = async (bot: Remuda) => {
        const tickets = [];
        for (const [index, messageId] of ids.entries())
          tickets.push(...[1, 2].map(() => bot.append({ lane: "chat", payload: `${index}`, messageId })));
        return Promise.all(tickets.map(async (ticket) => (await (await ticket).durable).sequence));
      };
      const [one, other] = await Promise.all(bots.map(run));
      expect([other, new Set(one).size]).toEqual([one, ids.length]);
      expect(await log(team)).toEqual([...ids.keys()]);
    });

    story("a generated id may be repeated too, also an old one in another lane", async (team, world) => {
      const ticket = await (await (await team.join("bot")).messages("chat")).append("paged");
      const first = await ticket.durable;
      expect(await sayOnce(team.join("bot"), "paged", ticket.messageId)).toEqual(first);
      await world.skip(23 * HOUR_MS);
      await sayOnce(team.join("bot"), "early", ticket.messageId, "early");
      await world.skip(2 * HOUR_MS);
      for (const lane of ["early", "late", "late"]) await sayOnce(team.join("bot"), lane, ticket.messageId, lane);
      expect([await log(team), await log(team, "early"), await log(team, "late")]).toEqual([
        ["paged"],
        ["early"],
        ["late"],
      ]);
    });

    story("a provider that names another record drops no message", async (team, world) => {
      await sayOnce(team.join("bot"), "old");
      const { sequence } = await sayOnce(team.join("bot"), "new", "cd".repeat(32));
      for (const claimed of [sequence, sequence + 100n]) {
        const undo = pointAt(world, team, () => claimed);
        expect((await sayOnce(team.join("bot"), "new")).sequence).toBeGreaterThan(sequence);
        undo();
      }
      expect(await log(team)).toEqual(["old", "new", "new", "new"]);
    });

    story("a recovery keeps the ids, and none suppresses another member's message", async (team) => {
      await sayOnce(team.admin.connect(), "paged");
      await sayOnce(team.join("eve"), "taken", "cd".repeat(32));
      const { openStream, recoverStream } = team.server.imports.admin;
      await recoverStream({ ...team.owner, confirm: () => true });
      team.admin = await openStream(team.owner);
      for (const _ of [1, 2]) {
        await sayOnce(team.admin.connect(), "paged");
        await sayOnce(team.admin.connect(), "mine", "cd".repeat(32));
      }
      expect(await log(team)).toEqual(["paged", "taken", "mine"]);
    });
  }

  const start = (world: World, flags: string[] = []) => startTeam(world, { ...SAFE, class: kind }, flags);

  test(`${kind}: another member's equal record makes no append durable`, async (world) => {
    const team = await start(world);
    await sayOnce(team.join("bot"), "old");
    const { sequence } = await sayOnce(team.join("eve"), "new");
    pointAt(world, team, () => sequence);
    await sayOnce(team.join("bot"), "new");
    const messages = await collect(await (await team.join("ada")).messages("chat", { through: "now" }));
    expect(messages.map(({ author, data }) => `${author} ${data}`)).toEqual(["bot old", "eve new", "bot new"]);
  });

  test(`${kind}: a repeat is durable only once its original is verified`, async (world) => {
    const team = await startTeam(world, { class: kind });
    await sayOnce(team.join("bot"), "old");
    let answer: "forged" | "refused" | "honest" = "forged";
    world.network.wrap(team.provider.url, (server) => ({
      async fetch(request, from) {
        if (!request.url.includes("/range") || answer === "honest") return server.fetch(request, from);
        if (answer === "refused") return new Response(null, { status: 503 });
        const response = await server.fetch(request, from);
        return new Response(replacing('"old"', '"new"')(Buffer.from(await response.arrayBuffer())), response);
      },
    }));
    const bot = await team.join("bot");
    const append = (payload: string) => bot.append({ lane: "chat", payload, messageId: ID });
    expect(await refusal((await append('"new"')).durable)).toMatch(/^outbox\/unverified.*Cause: (verify|decode)\//s);
    answer = "refused";
    const ticket = await append('"old"');
    await world.sleep(30_000);
    expect(ticket.state).toBe("sent");
    answer = "honest";
    await ticket.durable;
    expect(await log(team)).toEqual(["old"]);
  });

  test(`${kind}: a client that cannot read stores no repeat, and does not call it saved`, async (world) => {
    const team = await start(world);
    await sayOnce(team.join("bot"), "paged");
    const bot = await team.join("bot");
    await put(bot, '"open"');
    expect(await refusal(bot.send({ lane: "chat", payload: '"paged"', messageId: ID }))).toMatch(CONFLICT);
    team.rights.bot = { verbs: ["APPEND"] };
    const ticket = await (await team.join("bot")).append({ lane: "chat", payload: '"paged"', messageId: ID });
    expect(await refusal(ticket.durable)).toMatch(/^outbox\/unverified/);
    expect(await log(team)).toEqual(["paged", "open"]);
  });

  test(`${kind}: a repeat does not undo an erasure`, async (world) => {
    const team = await start(world);
    const first = await sayOnce(team.join("bot"), "secret");
    const [{ position }] = await collect(await (await team.join("ada")).messages("chat", { through: "now" }));
    await team.admin.erase(position);
    expect(await sayOnce(team.join("bot"), "secret")).toEqual(first);
    expect(await log(team)).toEqual([]);
  });

  test(`${kind}: an id is new again once the provider has forgotten it`, async (world) => {
    const team = await start(world);
    await sayOnce(team.join("bot"), "first");
    for (const _ of [1, 2, 3]) {
      await world.skip(25 * HOUR_MS);
      await world.sleep(120_000);
    }
    for (const _ of [1, 2]) await sayOnce(team.join("bot"), "second");
    expect(await log(team)).toEqual(["first", "second"]);
  });

  test(`${kind}: a provider without the extension stores a repeat, and readers hide it`, async (world) => {
    const team = await start(world, ["--no-pipelining"]);
    for (const _ of [1, 2]) await sayOnce(team.join("bot"), "paged");
    const messages = await collect(await (await team.join("ada")).messages("chat", { through: "now" }));
    expect([await log(team), messages.length]).toEqual([["paged", "paged"], 1]);
  });

  for (const isFirstMarked of [false, true])
    test(`${kind}: a retry is recognised when only its ${isFirstMarked ? "first" : "second"} attempt has the mark`, async (world) => {
      const team = await start(world);
      let [isMarked, isDeaf] = [isFirstMarked, false];
      changeFrames(world, team.provider.url, {
        up: (frame) => (isMarked ? frame : replacing("pipelineonce", "pipelinenone")(frame)),
        down: (frame) => (isDeaf ? null : replacing("pipelinenone", "pipelineonce")(frame)),
      });
      const bot = await team.join("bot");
      await put(bot, '"open"');
      isDeaf = true;
      const saying = say(bot, "paged");
      await world.sleep(2_000);
      [isMarked, isDeaf] = [!isFirstMarked, false];
      for (const connection of world.network.connections({ url: team.provider.url })) connection.reset();
      await saying;
      expect(await log(team)).toEqual(["open", "paged"]);
    });
}

test("a repeat of a provisional record outlasts a crash of the provider", async (world) => {
  const team = await startTeam(world, { ...SAFE, config: { ...FOREVER, fastBatchMaxMs: 1_000 } });
  const bots = [await team.join("bot"), await team.join("bot")];
  for (const bot of bots) await put(bot, '"open"', "side");
  const ticket = await (await bots[0].messages("chat")).append("paged", { messageId: ID });
  await ticket.provisional;
  const repeat = await say(bots[1], "paged");
  team.provider.kill();
  team.provider.start();
  expect([await ticket.durable, await log(team)]).toEqual([repeat, ["paged"]]);
});

test("a void record is no original", async (world) => {
  const team = await startTeam(world, { ...SAFE, config: { ...FOREVER, fastBatchMaxMs: 1_000 } });
  const bot = await team.join("bot");
  await (await (await bot.messages("chat")).append("lost", { messageId: ID })).provisional;
  team.provider.kill();
  await bot.close({ discard: true });
  team.provider.start();
  await sayOnce(team.join("bot"), "paged");
  expect(await log(team)).toEqual(["paged"]);
});

type Step = "queued" | "sent" | "durable";

/** The bot of `pkg/docs/build/jobs.md`. Its process is killed at a step of its second answer. */
async function runBot(world: World, portal: Portal, killedAt?: Step): Promise<void> {
  const process = world.process("bot");
  const options = { cursor: portal.cursor, names: () => ["questions"], parse: String };
  const messages = process.imports.admin.streamSet(portal.owner).messages(options)[Symbol.asyncIterator]();
  let count = 0;
  // A killed process cannot end an iteration, as `for await` would.
  for (let next = await messages.next(); !next.done; next = await messages.next()) {
    const { name, data, record, remuda, cursor } = next.value;
    if (name !== "questions") continue;
    const messageId = createHash("sha256").update(`answer ${record.messageId}`).digest("hex");
    const ticket = await (await remuda.messages("answers")).append(`You said: ${data}`, { messageId });
    const step = ++count === 2 ? killedAt : undefined;
    if (step !== "queued") await (step === "sent" ? ticket.provisional : ticket.durable);
    if (step) return process.kill();
    portal.cursor = cursor;
  }
  expect(killedAt).toBeUndefined();
}

for (const kind of [SAFE, { class: "standard" as const }])
  test(`the guide's bot answers once through kills, a restore and a migration: ${JSON.stringify(kind)}`, async (world) => {
    const portal = startPortal(world, kind);
    const tenants = ["a", "b", "c"];
    const asked: string[] = [];
    const ask = async (text: string): Promise<void> => {
      for (const tenant of tenants) await portal.say(tenant, text, "questions");
      asked.push(`You said: ${text}`);
    };
    const expectAnswered = async (): Promise<void> => {
      await runBot(world, portal);
      for (const tenant of tenants) expect(await stored(portal.join(tenant), "answers"), tenant).toEqual(asked);
    };
    for (const step of ["queued", "sent", "durable"] as const) {
      await ask(step);
      await runBot(world, portal, step);
    }
    await expectAnswered();

    // The backup has an answer that the cursor lacks.
    await ask("restored");
    await runBot(world, portal, "durable");
    portal.provider.restart(portal.provider.folder.copy());
    for (const tenant of tenants) await portal.recover(tenant);
    portal.streams = portal.admin.streamSet(portal.owner);
    await expectAnswered();

    await ask("migrated");
    await runBot(world, portal, "durable");
    for (const [index, tenant] of tenants.entries()) {
      tenants[index] = `${tenant}2`;
      const to = await portal.admin.createStream({ ...portal.owner, name: tenants[index] });
      await portal.admin.migrateStream({ from: await portal.streams.get(tenant), to, redirect() {} });
    }
    await expectAnswered();

    // Even a lost cursor repeats no answer.
    portal.cursor = null;
    await expectAnswered();
  });
