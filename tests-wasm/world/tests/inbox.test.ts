/** The last message and the unread count of each lane, with marks that follow the user. */
import { CLASSES, describeEntry, numbers, say, startDesk } from "../support/desk.js";
import { renderHook } from "../support/react.js";
import { MemoryState, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import { APP, type World } from "../support/world.js";

const LANES = ["a", "b", "c"];

const describe = (rows): string[] =>
  rows.map(({ lane, last, unread }) => `${lane} ${last ? describeEntry(last) : "-"} ${unread}`);

function watch(world: World, inbox) {
  let latest: string[] | undefined;
  void (async () => {
    for await (const rows of inbox) latest = describe(rows);
  })();
  return Object.assign(inbox, { shows: (wanted: string[]) => world.eventually(() => expect(latest).toEqual(wanted)) });
}

for (const kind of CLASSES) {
  async function start(world: World) {
    const desk = await startDesk(world, kind);
    const ben = await desk.team.join("ben");
    const positions = await say(ben, "a", "a1", "a2", "a3");
    await say(ben, "b", "b1");
    const page = (user: string) => {
      const { device, visit, inbox } = desk.browser(user);
      const open = async (lanes = LANES) => {
        const remuda = await visit();
        return Object.assign(watch(world, await inbox(remuda, lanes)), { remuda });
      };
      return { device, open };
    };
    return { ...desk, ben, positions, page };
  }

  test(`an inbox of a ${kind} stream follows messages, edits and erasures`, async (world) => {
    const { team, ben, positions, page } = await start(world);
    const inbox = await page("ada").open();
    await inbox.shows(["b b1 1", "a a3 3", "c - 0"]);
    expect(inbox.caughtUp).toBe(true);

    const [first] = await say(ben, "c", "c1");
    await inbox.shows(["c c1 1", "b b1 1", "a a3 3"]);
    const chat = await ben.messages("c");
    await chat.edit(await chat.get(first), "c2");
    await inbox.shows(["c c2 (edited) 1", "b b1 1", "a a3 3"]);
    await team.admin.erase(positions[2]);
    await team.admin.erase(first);
    await inbox.shows(["b b1 1", "a a2 2", "c - 0"]);

    await say(inbox.remuda, "a", "reply");
    await inbox.shows(["a reply 0", "b b1 1", "c - 0"]);
    inbox.remove(["b"]);
    await say(ben, "d", "d1");
    await inbox.add(["d"]);
    await inbox.shows(["d d1 1", "a reply 0", "c - 0"]);
    await world.eventually(() => expect(inbox.remuda.status.subscriptions).toEqual([]));
  });

  test(`a mark in a ${kind} stream is set offline, reaches the user's other device, and only moves forwards`, async (world) => {
    const { team, ben, positions, page } = await start(world);
    team.rights.ada = { role: "viewer" };
    const [phone, laptop, other] = [page("ada"), await page("ada").open(), await page("cy").open()];
    await (await phone.open()).shows(["b b1 1", "a a3 3", "c - 0"]);

    phone.device.setOnline(false);
    const offline = await phone.open();
    expect([describe(offline.rows), offline.caughtUp]).toEqual([["b b1 1", "a a3 3", "c - 0"], false]);
    await offline.markRead("b");
    await offline.markRead("a", positions[1]);
    expect(describe((await phone.open()).rows)[0]).toBe("b b1 0");
    await say(ben, "b", "b2");

    phone.device.setOnline(true);
    await laptop.shows(["b b2 1", "a a3 1", "c - 0"]);
    await laptop.markRead("a", positions[0]);
    await laptop.markRead("b");
    await (await phone.open()).shows(["b b2 0", "a a3 1", "c - 0"]);
    await other.shows(["b b2 2", "a a3 3", "c - 0"]);
  });

  test(`marks in a ${kind} stream survive a recovery`, async (world) => {
    const { positions, page, recover } = await start(world);
    const phone = page("ada");
    const before = await phone.open();
    await before.markRead("a", positions[0]);
    await before.shows(["b b1 1", "a a3 2", "c - 0"]);
    phone.device.setOnline(false);
    await before.markRead("b");
    await recover();

    const laptop = await page("ada").open();
    await laptop.shows(["b b1 1", "a a3 2", "c - 0"]);
    await (await page("ben").open()).shows(["b b1 0", "a a3 0", "c - 0"]);
    phone.device.setOnline(true);
    await phone.open();
    await laptop.shows(["b b1 0", "a a3 2", "c - 0"]);
    await laptop.markRead("a", positions[1]);
    await laptop.shows(["b b1 0", "a a3 1", "c - 0"]);
  });

  test(`an inbox of a ${kind} stream finds what has changed before a restart of the provider`, async (world) => {
    const { team, ben, page } = await start(world);
    const ada = page("ada");
    const first = await ada.open();
    await first.shows(["b b1 1", "a a3 3", "c - 0"]);
    await first.remuda.close();
    await say(ben, "a", ...numbers(1, 40));
    await say(ben, "c", "c1");
    await team.provider.restart();
    const second = await ada.open();
    await second.shows(["c c1 1", "a 40 43", "b b1 1"]);
    await team.provider.restart();
    await say(ben, "b", "b2");
    await second.shows(["b b2 2", "c c1 1", "a 40 43"]);
  });

  test(`expired messages of a ${kind} stream are not unread`, async (world) => {
    const { team, page } = await start(world);
    const ada = page("ada");
    const first = await ada.open();
    await first.shows(["b b1 1", "a a3 3", "c - 0"]);
    await first.remuda.close();
    await world.skip(9 * 86_400_000);
    await world.sleep(120_000);
    await say(await team.join("ben"), "a", "a4");
    await (await ada.open()).shows(["a a4 1", "b - 0", "c - 0"]);
  });
}

test("an inbox leaves out a lane until the user may read it, and refuses bad input", async (world) => {
  const { team, browser } = await startDesk(world);
  team.rights.ada = { lanes: ["a"] };
  const ben = await team.join("ben");
  for (const lane of ["a", "b"]) await say(ben, lane, `${lane}1`);
  const ada = browser("ada");
  const remuda = await ada.visit();
  const inbox = watch(world, await ada.inbox(remuda, ["a", "b"]));
  await inbox.shows(["a a1 1"]);
  team.rights.ada = { lanes: ["a", "b"] };
  await remuda.renew();
  await inbox.shows(["b b1 1", "a a1 1"]);

  expect(await refusal(ada.inbox(remuda, "a" as never))).toContain("client/invalid-argument");
  expect(await refusal(inbox.add([""]))).toContain("client/invalid-argument");
  expect(await refusal(inbox.markRead("z"))).toContain("client/invalid-argument");
  expect(await refusal(inbox.markRead("a", "latest"))).toContain("client/invalid-argument");
  expect(await refusal(inbox.markRead("a", "1".repeat(52)))).toContain("client/no-message");
});

test("`fetchUnread` can use the marks of an inbox", async (world) => {
  const [provider, server, node] = [world.provider(), world.process("server"), world.process("node")];
  const { accessHandler, generateOwnerKeys, streamSet } = server.imports.admin;
  const streams = streamSet({ node: provider.url, keys: generateOwnerKeys(), state: new MemoryState() });
  const authorize = ({ headers }) => ({ user: headers.get("authorization").slice(7) });
  const access = accessHandler({ stream: () => streams.get("acme"), authorize });
  const unread = streams.unreadHandler({ authorize });
  server.serve(APP, (request) => (request.url.endsWith("/unread") ? unread(request) : access(request)));
  const { connect, fetchUnread } = node.imports.remuda;
  const [ada, ben] = [await connect(APP, { token: "ada" }), await connect(APP, { token: "ben" })];
  for (const lane of ["a", "b"]) await say(ben, lane, "hello");
  const states = async (token: string) => {
    const marks = LANES.map((lane) => ({ tenant: "acme", lane, position: "inbox" }));
    return (await fetchUnread(`${APP}/unread`, marks, { token })).map(({ isUnread }) => isUnread);
  };
  expect([await states("ada"), await states("ben")]).toEqual([
    [true, true, false],
    [false, false, false],
  ]);

  const inbox = watch(world, await node.imports.inbox.inbox(ada, LANES));
  await inbox.shows(["b hello 1", "a hello 1", "c - 0"]);
  await inbox.markRead("a");
  const chat = await ben.messages("a");
  await (await chat.edit(inbox.rows[1].last, "edited")).durable;
  expect(await states("ada")).toEqual([false, true, false]);
});

test("the hooks follow an inbox whose lanes change, and edit a list around a message", async (world) => {
  const { team } = await startDesk(world);
  team.rights.ada = { mayErase: true };
  const tab = team.device("ada").open();
  const remuda = await tab.imports.remuda.connect("/access");
  const positions = await say(remuda, "a", ...numbers(0, 89));
  await say(await team.join("ben"), "b", "b1");
  const inbox = renderHook(tab, ({ useInbox }, lanes: string[]) => useInbox(remuda, [...lanes]), ["a"]);
  const shows = (wanted: string[]) => world.eventually(() => expect(describe(inbox.latest().rows)).toEqual(wanted));
  await shows(["a 89 0"]);
  inbox.render(["b", "c"]);
  await shows(["b b1 1", "c - 0"]);
  await inbox.latest().markRead("b");
  await shows(["b b1 0", "c - 0"]);

  const chat = renderHook(tab, ({ useMessages }) => useMessages(remuda, "a", { around: positions[0], unsent: true }));
  const lists = (wanted: unknown[]) =>
    world.eventually(() => expect(chat.latest().messages.map(({ data }) => data)).toEqual(wanted));
  await lists(numbers(0, 25));
  await chat.latest().edit(chat.latest().list[0], "first");
  await chat.latest().erase(chat.latest().list[1]);
  await lists(["first", ...numbers(2, 25)]);
  await chat.latest().loadLater(100);
  await lists(["first", ...numbers(2, 89)]);
  expect([chat.latest().hasLater, chat.latest().error]).toEqual([false, null]);
});

test("a lane that leaves the grant leaves the inbox, and has its news when it returns", async (world) => {
  const { team, browser } = await startDesk(world);
  const [ben, ada] = [await team.join("ben"), browser("ada")];
  const open = async (lanes: string[]) => {
    team.rights.ada = { lanes };
    return watch(world, await ada.inbox(await ada.visit(), ["a", "b"]));
  };
  for (const lane of ["a", "b"]) await say(ben, lane, `${lane}1`);
  await (await open(["a", "b"])).shows(["b b1 1", "a a1 1"]);
  const narrow = await open(["a"]);
  await say(ben, "b", "b2");
  await say(ben, "a", "a2");
  await narrow.shows(["a a2 2"]);
  await (await open(["a", "b"])).shows(["a a2 2", "b b2 2"]);
});

test("an offline mark shows in the user's other inboxes and tabs", async (world) => {
  const { team } = await startDesk(world);
  await say(await team.join("ben"), "a", "a1");
  const device = team.device("ada");
  const inboxes = [];
  for (const tab of [device.open(), device.open()]) {
    const remuda = await tab.imports.remuda.connect("/access");
    for (const _ of [1, 2]) inboxes.push(watch(world, await tab.imports.inbox.inbox(remuda, ["a"])));
  }
  await Promise.all(inboxes.map((inbox) => inbox.shows(["a a1 1"])));
  device.setOnline(false);
  await world.sleep(5_000);
  await inboxes[0].markRead("a");
  await Promise.all(inboxes.map((inbox) => inbox.shows(["a a1 0"])));
});

for (const closesInbox of [false, true])
  test(`a job sends its marks before ${closesInbox ? "its inbox" : "its client"} closes`, async (world) => {
    const { team, browser } = await startDesk(world);
    await say(await team.join("ben"), "a", "a1");
    const job = await team.join("ada");
    const inbox = watch(world, await team.node.imports.inbox.inbox(job, ["a"]));
    await inbox.shows(["a a1 1"]);
    await inbox.markRead("a");
    if (closesInbox) inbox.close();
    await job.close();
    const ada = browser("ada");
    await watch(world, await ada.inbox(await ada.visit(), ["a"])).shows(["a a1 0"]);
  });

test("a lane keeps its row when its last message is erased offline", async (world) => {
  const { team, browser } = await startDesk(world);
  team.rights.ada = { mayErase: true };
  await say(await team.join("ada"), "a", "a1", "a2");
  const ada = browser("ada");
  const remuda = await ada.visit();
  const inbox = watch(world, await ada.inbox(remuda, ["a"]));
  await inbox.shows(["a a2 0"]);
  const chat = await remuda.messages("a");
  ada.device.setOnline(false);
  await world.sleep(5_000);
  const erasing = chat.erase(inbox.rows[0].last);
  await inbox.shows(["a - 0"]);
  ada.device.setOnline(true);
  await erasing;
  await inbox.shows(["a a1 0"]);
});

test("a mark needs a position of its lane, and another tab sends it", async (world) => {
  const { team } = await startDesk(world);
  const ben = await team.join("ben");
  await say(ben, "a", "a1");
  const [foreign] = await say(ben, "b", "b1");
  const device = team.device("ada");
  const open = async (tab) =>
    watch(world, await tab.imports.inbox.inbox(await tab.imports.remuda.connect("/access"), ["a"]));
  const closing = device.open();
  const [staying, marking] = [await open(device.open()), await open(closing)];
  await Promise.all([staying.shows(["a a1 1"]), marking.shows(["a a1 1"])]);
  expect(await refusal(marking.markRead("a", foreign))).toContain("client/no-message");

  device.setOnline(false);
  await world.sleep(5_000);
  await marking.markRead("a");
  closing.close();
  device.setOnline(true);
  await staying.shows(["a a1 0"]);
});
