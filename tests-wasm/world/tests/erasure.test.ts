/** The owner erases messages and documents. The streams are not encrypted, so a search of a disk can find the text. */
import type { Remuda } from "remuda";
import { runCommand } from "../support/command.js";
import { outcome, textOf } from "../support/demo-user.js";
import { Folder } from "../support/folder.js";
import { type OwnedTeam, startOwned } from "../support/owner.js";
import { storedText } from "../support/stored-text.js";
import { follow, put, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const SECRET = "the password is hunter2";
const CHAT = ["first", SECRET, "third"];
const confirm = () => true;

async function startChat(world: World, kind = {}, flags: string[] = []) {
  const team = await startOwned(world, { authors: true, config: { retentionMs: Infinity }, ...kind }, flags);
  const chat = await (await team.join("ada")).messages("chat");
  for (const text of CHAT) await (await chat.append(text)).durable;
  const { positions } = await read(team);
  return { team, chat, positions };
}

/** What a new device reads. */
async function read(team: OwnedTeam) {
  await using remuda = await team.join("reader");
  const [texts, positions, skipped] = [[], [], []];
  const onSkip = ({ reason }) => skipped.push(reason);
  for await (const { data, position } of await remuda.messages("chat", { through: "now", onSkip })) {
    texts.push(data);
    positions.push(position);
  }
  return { texts, positions, skipped };
}

async function openList(world: World, remuda: Remuda) {
  const lists = (await remuda.messages("chat")).list();
  let shown: unknown[] | undefined;
  const run = async () => {
    for await (const list of lists) shown = list.map(({ data }) => data);
  };
  void outcome(run());
  return (...texts: string[]) => world.eventually(() => expect(shown).toEqual(texts));
}

async function expectErased(team: OwnedTeam): Promise<void> {
  expect(await read(team)).toMatchObject({ texts: ["first", "third"], skipped: ["erased"] });
  expect(team.provider.folder.filesWith(SECRET)).toEqual([]);
}

for (const kind of ["fast", "standard"] as const) {
  test(`a message of a ${kind} stream leaves every read, the disk and each device`, async (world) => {
    const { team, positions } = await startChat(world, { class: kind });
    const [online, offline] = [team.device("ben").open(), team.device("cy").open()];
    const lists = [];
    for (const tab of [online, offline]) {
      lists.push(await openList(world, await tab.imports.remuda.connect("/access")));
      await lists.at(-1)(...CHAT);
      expect(await storedText(tab)).toContain(SECRET);
    }
    expect(team.provider.folder.filesWith(SECRET)).not.toEqual([]);
    offline.device.setOnline(false);

    const erased = await team.admin.erase(positions[1]);
    expect(erased).toMatchObject({ messages: 1, files: [], keptFiles: [] });
    expect(erased.goneAtMs).toBeLessThanOrEqual(world.now);
    await expectErased(team);
    expect((await read(team)).positions).toEqual([positions[0], positions[2]]);
    await lists[0]("first", "third");
    expect(await storedText(online)).not.toContain(SECRET);

    offline.device.setOnline(true);
    await lists[1]("first", "third");
    expect(await storedText(offline)).not.toContain(SECRET);
    const reloaded = await offline.reload();
    await (await openList(world, await reloaded.imports.remuda.connect("/access")))("first", "third");
    expect(await team.admin.erase([positions[1]])).toMatchObject({ messages: 1 });
    await expectErased(team);
  });

  test(`a reader of the last messages of a ${kind} stream pages past erased ones`, async (world) => {
    const { team, chat } = await startChat(world, { class: kind, encrypted: true });
    for (let number = 0; number < 100; number++) await chat.append(number);
    await (await chat.append("last")).durable;
    const { positions, texts } = await read(team);
    const isErased = (_: unknown, index: number) => index % 3 !== 0;
    await team.admin.erase(positions.filter(isErased));
    const kept = texts.filter((text, index) => !isErased(text, index));
    expect((await read(team)).texts).toEqual(kept);
    const preview = await (await team.join("cy")).messages("chat", { from: { last: 2 }, through: "now" });
    const latest = [];
    for await (const { data } of preview) latest.push(data);
    expect(latest).toEqual(kept.slice(-2));

    const lists = (await (await team.join("ben")).messages("chat", { from: { last: 5 } })).list();
    let shown = [];
    void outcome(
      (async () => {
        for await (const list of lists) shown = list.map(({ data }) => data);
      })(),
    );
    await world.eventually(() => expect(shown).toEqual(kept.slice(-5)));
    await lists.loadEarlier(1_000);
    await world.eventually(() => expect(shown).toEqual(kept));
  });

  test(`a read of a ${kind} stream through now gives no stored message that was erased before`, async (world) => {
    const { team, positions } = await startChat(world, { class: kind });
    const textsOf = async (remuda: Remuda) => {
      const texts = [];
      for await (const { data } of await remuda.messages("chat", { through: "now", onSkip() {} })) texts.push(data);
      return texts;
    };
    const device = team.device("ben");
    const [tab, own] = [device.open(), await team.admin.connect()];
    expect([await textsOf(await tab.imports.remuda.connect("/access")), await textsOf(own)]).toEqual([CHAT, CHAT]);
    await tab.close();
    await team.admin.erase(positions[1]);
    expect(await textsOf(own)).toEqual(["first", "third"]);
    expect(await textsOf(await device.open().imports.remuda.connect("/access"))).toEqual(["first", "third"]);
  });

  test(`an erasure in a ${kind} stream is a change, whose read reports it`, async (world) => {
    const { team, positions } = await startChat(world, { class: kind });
    const streams = team.server.imports.admin.streamSet({ ...team.owner, authors: true, class: kind });
    const bot = await team.admin.connect();
    let [cursor, after] = [null, null];
    const follow = async () => {
      const seen = [];
      const onSkip = ({ reason }) => seen.push(reason);
      for await (const page of streams.changes({ cursor })) {
        for (const { lane, position } of page.changes) {
          for await (const { data } of await bot.messages(lane, { after, through: position, onSkip })) seen.push(data);
          after = position;
        }
        cursor = page.cursor;
      }
      return seen;
    };
    expect(await follow()).toEqual(CHAT);
    for (const position of [positions[0], positions[2]]) {
      await team.admin.erase(position);
      expect([await follow(), await follow()]).toEqual([["erased"], []]);
    }
  });

  test(`an erasure in a ${kind} stream uncovers no repeat of its message`, async (world) => {
    // Only such a provider stores the repeat.
    const { team } = await startChat(world, { class: kind }, ["--no-pipelining"]);
    for (const _ of [1, 2]) {
      await using bot = await team.admin.connect();
      await (await (await bot.messages("chat")).append("twice", { messageId: "ab".repeat(32) })).durable;
    }
    const { positions, texts } = await read(team);
    expect(texts).toEqual([...CHAT, "twice"]);
    await team.admin.erase(positions[3]);
    expect((await read(team)).texts).toEqual(CHAT);
  });

  test(`a restore of a ${kind} stream's provider does not bring a message back`, async (world) => {
    const { team, positions } = await startChat(world, { class: kind });
    await world.sleep(5_000);
    const backup = team.provider.folder.copy();
    await team.admin.erase(positions[1]);
    team.provider.restart(backup);
    const { createStream, recoverStream } = team.server.imports.admin;
    await recoverStream({ ...team.owner, confirm });
    team.admin = await createStream({ ...team.owner, authors: true, class: kind });
    await expectErased(team);
    expect((await read(team)).positions).toEqual([positions[0], positions[2]]);
  });

  test(`an erasure reaches a ${kind} stream's copy and its original, before and after a migration`, async (world) => {
    const { team, positions } = await startChat(world, { class: kind });
    const { createStream, migrateStream } = team.server.imports.admin;
    const tab = team.device("ben").open();
    await (await openList(world, await tab.imports.remuda.connect("/access")))(...CHAT);
    await tab.close();
    await team.admin.erase(positions[1]);
    const to = await createStream({ ...team.owner, authors: true, class: kind, name: "next" });
    const from = team.admin;
    await migrateStream({ from, to, redirect: () => (team.admin = to) });
    await expectErased(team);
    expect(await refusal(from.erase(positions[2]))).toMatch(/^admin\/migrating.*has moved/);
    await to.erase(positions[2]);
    expect(await read(team)).toMatchObject({ texts: ["first"], positions: [positions[0]] });
    expect(team.provider.folder.filesWith('"third"')).toEqual([]);
    const returned = tab.device.open();
    await (await openList(world, await returned.imports.remuda.connect("/access")))("first");
    await world.eventually(async () => expect(await storedText(returned)).not.toMatch(/hunter2|"third"/));
  });
}

test("a provider that has lost an order gets it again before a member is admitted", async (world) => {
  const { team, positions } = await startChat(world);
  await world.sleep(5_000);
  const backup = team.provider.folder.copy();
  await team.admin.erase(positions[1]);
  team.provider.restart(backup);
  await world.sleep(60_000);
  await outcome(team.join("ben"));
  expect(team.provider.folder.filesWith(SECRET)).toEqual([]);
});

test("a lost provider gets no erased message from a device", async (world) => {
  const { team, positions } = await startChat(world);
  const tab = team.device("ben").open();
  await (await openList(world, await tab.imports.remuda.connect("/access")))(...CHAT);
  tab.device.setOnline(false);
  await team.admin.erase(positions[1]);
  team.provider.restart(new Folder());
  const { createStream, recoverStream } = team.server.imports.admin;
  await recoverStream({ ...team.owner, confirm, lost: true });
  team.admin = await createStream({ ...team.owner, authors: true });
  tab.device.setOnline(true);
  await (await tab.reload()).imports.remuda.connect("/access");
  await world.sleep(60_000);
  expect(team.provider.folder.filesWith(SECRET)).toEqual([]);
});

test("a wrong position erases nothing, and its error names it", async (world) => {
  const { team, positions } = await startChat(world);
  const other = await team.server.imports.admin.createStream({ ...team.owner, name: "other" });
  const mistyped = positions[0].slice(0, -1) + (positions[0].endsWith("0") ? "1" : "0");
  expect(await refusal(team.admin.erase([positions[1], mistyped]))).toMatch(`admin/no-message`);
  expect(await refusal(other.erase(positions[1]))).toContain(positions[1]);
  for (const wrong of ["3", 3, null, [[positions[1]]]])
    expect(await refusal(team.admin.erase(wrong))).toMatch(/^client\/invalid-argument.*positions/);
  expect((await read(team)).texts).toEqual(CHAT);
});

test("the command erases only with --yes and in the current stream, and `tail` shows it", async (world) => {
  const { team, positions } = await startChat(world, { class: "standard" });
  expect((await team.run(`stream erase team ${positions[1]} --json`)).code).not.toBe(0);
  expect((await read(team)).texts).toEqual(CHAT);
  expect(await team.run(`stream erase team ${positions[1]} --yes --json`)).toMatchObject({
    code: 0,
    json: { messages: 1 },
  });
  await expectErased(team);
  const tail = ["tail", team.url, "--token", "reader", "--lanes", "chat", "--count", "4"];
  expect(await runCommand(world, tail)).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/erased: .*erasure-order: /s),
  });

  const { streamId } = team.admin;
  await team.server.imports.admin.recoverStream({ ...team.owner, confirm });
  expect(await team.run(`stream erase ${streamId} ${positions[0]} --yes`)).toMatchObject({
    code: 3,
    stderr: expect.stringContaining("A recovery has replaced this stream"),
  });
});

test("an order with a false signature erases nothing", async (world) => {
  const { team, chat, positions } = await startChat(world, { authors: false });
  const ada = await team.join("ada");
  const orders = [];
  world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      if (!request.url.endsWith("/erase")) return server.fetch(request, from);
      orders.push(...(await request.json()).orders);
      return new Response(null, { status: 400 });
    },
  }));
  await outcome(team.admin.erase(positions[1]));
  const forged = Buffer.from(orders[0], "hex");
  forged[forged.length - 1] ^= 1;
  const shows = await openList(world, ada);
  await (await ada.append({ lane: "chat", payload: forged })).durable;
  await (await chat.append("end")).durable;
  await shows(...CHAT, "end");
});

test("the files of a message go with it, unless another member has uploaded them", async (world) => {
  const team = await startOwned(world, { authors: true, encrypted: true, config: { retentionMs: Infinity } });
  const [ada, ben] = [await team.join("ada"), await team.join("ben")];
  const { putFile, getFileBlob } = team.node.imports.files;
  const own = await putFile(ada, new TextEncoder().encode("own"), { lane: "chat" });
  const foreign = await putFile(ben, new TextEncoder().encode("foreign"), { lane: "chat" });
  await (await (await ada.messages("chat")).append({ attached: [own, foreign] })).durable;
  await (await (await (await team.admin.connect()).messages("chat")).append({ quoted: foreign })).durable;
  const { positions } = await read(team);
  expect(await team.admin.erase(positions[1], { files: true })).toMatchObject({ files: [], keptFiles: [foreign.hash] });
  expect(await team.admin.erase(positions[0])).toMatchObject({ files: [], keptFiles: [own.hash, foreign.hash] });
  expect(await team.admin.erase(positions[0], { files: true })).toMatchObject({ files: [own.hash] });
  const reader = await team.join("reader");
  expect(await refusal(getFileBlob(reader, own))).toMatch(/^client\/file-not-found.*deleted/);
  expect(await (await getFileBlob(reader, foreign)).text()).toBe("foreign");
});

test("an erased job does not run, and leaves the dead letters", async (world) => {
  const team = await startOwned(world, { class: "standard", config: { retentionMs: Infinity } });
  team.rights.admin = { role: "admin" };
  const [admin, queue] = [await team.join("admin"), { lane: "chat", group: "workers" }];
  await admin.createGroup({ ...queue, maxAttempts: 1 });
  const chat = await admin.messages("chat");
  for (const text of [SECRET, "dead"]) await (await chat.append(text)).durable;
  const stop = new AbortController();
  let failures = 0;
  const fail = () => {
    failures += 1;
    throw new Error("no");
  };
  const failing = outcome(admin.consume({ ...queue, signal: stop.signal, onError() {} }, fail));
  await world.eventually(() => expect(failures).toBe(2));
  await world.sleep(1_000);
  stop.abort();
  await failing;
  for (const text of ["hunter3", "kept"]) await (await chat.append(text)).durable;
  const { positions } = await read(team);
  await team.admin.erase([positions[0], positions[2]]);

  const done = [];
  void outcome(admin.consume(queue, ({ record }) => done.push(textOf(record.payload))));
  await world.eventually(() => expect(done).toEqual(['"kept"']));
  const { value: letter } = await admin.deadLetters(queue).next();
  expect(textOf(letter.record.payload)).toBe('"dead"');
  expect(team.provider.folder.filesWith("hunter")).toEqual([]);
});

test("a deleted document leaves the disk at once, and other lanes stay", async (world) => {
  const { team, chat } = await startChat(world);
  const author = await team.join("ada");
  await (await team.load(author, "complaint")).type("Dana has accused Eli").whenArchived();
  await (await team.load(author, "menu")).type("Soup on Monday").whenDurable();
  await (await chat.append("fourth")).durable;
  expect((await team.admin.deleteDocument("complaint")).goneAtMs).toBeLessThanOrEqual(world.now);
  expect(team.provider.folder.filesWith("accused")).toEqual([]);
  expect((await read(team)).texts).toEqual([...CHAT, "fourth"]);
  expect(await team.newcomerText("menu")).toBe("Soup on Monday");

  const viewer = await team.join("viewer");
  const { texts } = follow(viewer, "end", { lanes: "all", from: "start" });
  await put(author, "end", "end");
  await world.eventually(() => expect(texts).toContain("end"));
  expect(texts.join()).toContain("Soup");
  expect(texts.join()).not.toContain("accused");
});

for (const by of ["name", "lane"])
  test(`a document that is deleted by its ${by} leaves the streams that two recoveries have replaced`, async (world) => {
    const { team } = await startChat(world);
    const author = await team.join("ada");
    await (await team.load(author, "complaint")).type("Dana has accused Eli").whenDurable();
    await author.close();
    for (const _ of [1, 2])
      team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm })).stream;
    expect(team.provider.folder.filesWith("accused").length).toBeGreaterThan(2);
    const { document: lane } = await team.node.imports.yjs.lanesOf(await team.join("ada"), "complaint");
    await team.admin.deleteDocument(by === "name" ? "complaint" : { lane });
    expect(team.provider.folder.filesWith("accused")).toEqual([]);
  });

for (const kind of ["fast", "standard"] as const)
  test(`the sender's list of a ${kind} stream drops an erased message whose answer it had missed`, async (world) => {
    const { team } = await startChat(world, { class: kind });
    const tab = team.device("ben").open();
    const chat = await (await tab.imports.remuda.connect("/access")).messages("chat");
    await (await chat.append("own")).durable;
    team.provider.folder.onWrite = (bytes) => bytes.includes("missed") && tab.device.setOnline(false);
    await chat.append("missed");
    await world.sleep(5_000);
    await tab.close();
    team.provider.folder.onWrite = undefined;
    await team.admin.erase((await read(team)).positions[4]);
    tab.device.setOnline(true);
    const shows = await openList(world, await tab.device.open().imports.remuda.connect("/access"));
    await world.sleep(10_000);
    await shows(...CHAT, "own");
  });

const LOSSES = { "its record": "chat", "its lane": "aside", "the provider": "chat" };

for (const kind of ["fast", "standard"] as const)
  for (const [loss, lane] of Object.entries(LOSSES))
    test(`no sender appends an erased message of a ${kind} stream again after the loss of ${loss}`, async (world) => {
      const { team } = await startChat(world, { class: kind });
      const { recoverStream } = team.server.imports.admin;
      const readLane = async () => {
        await using remuda = await team.join("reader");
        const [messages, skipped] = [[], []];
        const onSkip = ({ reason }) => skipped.push(reason);
        for await (const message of await remuda.messages(lane, { through: "now", onSkip })) messages.push(message);
        return { last: messages.at(-1), skipped };
      };
      const lost = loss === "the provider";
      const backup = lost ? new Folder() : team.provider.folder.copy();
      const tab = team.device("ben").open();
      const chat = await (await tab.imports.remuda.connect("/access")).messages(lane);
      await (await chat.append("own")).durable;
      team.provider.folder.onWrite = (bytes) => bytes.includes("missed") && tab.device.setOnline(false);
      for (const text of ["missed", "unsent"]) {
        await chat.append(text);
        await world.sleep(5_000);
      }
      await tab.close();
      team.provider.folder.onWrite = undefined;
      const { last } = await readLane();
      expect(last.data).toBe("missed");
      await team.admin.erase(last.position);

      team.provider.restart(backup);
      await recoverStream({ ...team.owner, confirm, lost });
      team.admin = (await recoverStream({ ...team.owner, confirm })).stream;
      tab.device.setOnline(true);
      const returned = tab.device.open();
      await returned.imports.remuda.connect("/access");
      await world.sleep(30_000);
      expect(await readLane()).toMatchObject({ last: { data: "unsent" }, skipped: ["erased"] });
      expect(team.provider.folder.filesWith("missed")).toEqual([]);
      expect(await storedText(returned)).not.toContain("missed");
    });

for (const wasReplaced of [false, true])
  test(`a lost message of ${wasReplaced ? "a forgotten" : "the restored"} stream leaves a device`, async (world) => {
    const { team } = await startChat(world);
    const { createStream, recoverStream } = team.server.imports.admin;
    const recover = async (from: Folder) => {
      team.provider.restart(from);
      team.admin = (await recoverStream({ ...team.owner, confirm })).stream;
    };
    await world.sleep(5_000);
    const backup = team.provider.folder.copy();
    if (wasReplaced) await recover(backup.copy());
    const { position } = await (await (await (await team.join("dan")).messages("chat")).append("too late")).durable;
    const tab = team.device("ben").open();
    await (await openList(world, await tab.imports.remuda.connect("/access")))(...CHAT, "too late");
    await tab.close();
    await recover(backup);

    const other = await createStream({ ...team.owner, name: "other" });
    const foreign = await put(await other.connect(), "text");
    expect(await refusal(team.admin.erase(foreign.position))).toMatch("admin/no-message");
    const returned = tab.device.open();
    expect(await storedText(returned)).toContain("too late");
    expect(await team.admin.erase(position)).toMatchObject({ messages: 1, payloads: 0 });
    await returned.imports.remuda.connect("/access");
    await world.eventually(async () => expect(await storedText(returned)).not.toContain("too late"));
    expect((await read(team)).texts).toEqual(CHAT);
  });

test("archived erasures hold after a restore of the provider and a migration", async (world) => {
  const { team, chat } = await startChat(world);
  const { createStream, migrateStream, recoverStream } = team.server.imports.admin;
  const tickets = [];
  for (let count = 0; count < 70; count++) tickets.push(await chat.append(SECRET));
  await tickets.at(-1).durable;
  const backup = team.provider.folder.copy();
  const { texts, positions } = await read(team);
  const secrets = positions.filter((_, index) => texts[index] === SECRET);
  for (const part of [secrets.slice(0, 65), secrets.slice(65)]) await team.admin.erase(part);
  expect(await team.admin.state.load()).toMatchObject({ archived: { messages: { count: 65 } } });
  team.provider.restart(backup);
  const from = (await recoverStream({ ...team.owner, confirm })).stream;
  const to = await createStream({ ...team.owner, name: "next", encrypted: false });
  await migrateStream({ from, to, redirect: () => (team.admin = to) });
  expect((await read(team)).texts).toEqual(["first", "third"]);
  expect(team.provider.folder.filesWith(SECRET)).toEqual([]);
  expect(await to.state.load()).toMatchObject({ archived: { messages: { count: 71 } } });
});
