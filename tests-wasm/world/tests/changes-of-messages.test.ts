/** A list applies edits and reactions by itself. Neither is ever a message. */
import { collect } from "../support/demo-user.js";
import { CLASSES, companionOf, describeEntry, numbers, openList, say, startDesk } from "../support/desk.js";
import { refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";

for (const kind of CLASSES) {
  test(`open lists of a ${kind} stream show edits and reactions, and loops do not`, async (world) => {
    const { team } = await startDesk(world, kind);
    for (const user of ["ada", "ben"]) team.rights[user] = { lanes: ["chat"] };
    const [ada, ben] = [await team.join("ada"), await team.join("ben")];
    const [first] = await say(ada, "chat", "helo", "bye");
    const [adas, bens] = [await openList(world, ada, "chat"), await openList(world, ben, "chat")];
    await Promise.all([adas.caughtUp(), bens.caughtUp()]);
    expect(ben.status.subscriptions).toHaveLength(1);
    const untouched = bens.entries[1];

    await adas.chat.edit(adas.entries[0], "hello");
    await bens.shows(["hello (edited)", "bye"]);
    expect(bens.entries[1]).toBe(untouched);
    await bens.chat.react(bens.entries[0], "👍");
    await adas.shows(["hello (edited) 👍ben", "bye"]);
    await adas.chat.react(adas.entries[0], "👍");
    await bens.shows(["hello (edited) 👍ben,ada", "bye"]);
    await (await bens.chat.react(bens.entries[0], "👍", { isOn: false })).durable;
    await adas.shows(["hello (edited) 👍ada", "bye"]);

    const messages = await collect(await ben.messages("chat", { through: "now" }));
    expect(messages.map(({ data }) => data)).toEqual(["helo", "bye"]);
    const changes = await collect(bens.chat.changes({ through: "now" }));
    expect(changes.map(({ kind, author, message }) => [kind, author, message])).toEqual([
      ["edit", "ada", first],
      ["reaction", "ben", first],
      ["reaction", "ada", first],
      ["reaction", "ben", first],
    ]);
    expect(await collect(bens.chat.changes({ after: changes[2].position, through: "now" }))).toHaveLength(1);
    expect(describeEntry(await bens.chat.get(first))).toBe("hello (edited) 👍ada");
  });

  test(`offline changes in a new lane of a ${kind} stream outlive a reload and a recovery`, async (world) => {
    const { team, browser, recover } = await startDesk(world, kind);
    const ada = browser("ada");
    const first = await openList(world, await ada.visit(), "new");
    await first.caughtUp();
    ada.device.setOnline(false);
    await first.chat.append("draft");
    await first.shows(["draft [unsent]"]);
    await first.chat.edit(first.entries[0], "final");
    await first.chat.react(first.entries[0], "🎉");
    await (await openList(world, await ada.visit(), "new")).shows(["final (edited) 🎉ada [unsent]"]);

    await recover();
    ada.device.setOnline(true);
    await (await openList(world, await ada.visit(), "new")).shows(["final (edited) 🎉ada"]);
    await recover();
    const bens = await openList(world, await team.join("ben"), "new");
    await bens.shows(["final (edited) 🎉ada"]);
    const changes = await collect(bens.chat.changes({ through: "now" }));
    expect(changes.map(({ message }) => message)).toEqual(Array(2).fill(bens.entries[0].message.position));
  });

  test(`a list of a ${kind} stream opens around an old message, with its later edits`, async (world) => {
    const { team, recover } = await startDesk(world, kind);
    const ada = await team.join("ada");
    const positions = await say(ada, "chat", ...numbers(0, 159));
    const adas = await ada.messages("chat");
    await (await adas.edit(await adas.get(positions[40]), "forty")).durable;
    const latest = await adas.get(positions[159]);
    for (const count of numbers(1, 70)) await adas.react(latest, "👀", { isOn: count % 2 === 1 });
    await (await adas.edit(latest, "last")).durable;
    await recover();

    const ben = await team.join("ben");
    const bens = await openList(world, ben, "chat", { around: positions[40] });
    const texts = (first: number, last: number) =>
      numbers(first, last).map((at) => ({ 40: "forty (edited)", 159: "last (edited)" })[at] ?? at);
    await bens.caughtUp();
    await bens.shows(texts(15, 65));
    expect([await bens.lists.loadEarlier(), await bens.lists.loadLater(10), bens.lists.hasLater]).toEqual([
      15,
      10,
      true,
    ]);
    await team.admin.erase(positions[41]);
    const kept = (first: number, last: number) => texts(first, last).filter((text) => text !== 41);
    await bens.shows(kept(0, 75));
    expect(await bens.chat.get(positions[41])).toBeNull();
    await bens.lists.loadLater(1_000);
    expect(bens.lists.hasLater).toBe(false);
    await bens.chat.append(160);
    await bens.shows(kept(0, 160));
  });
}

test("a reloaded list never shows the text from before an edit, also offline", async (world) => {
  const { team, browser } = await startDesk(world);
  const ben = await team.join("ben");
  const [position] = await say(ben, "chat", "old");
  const bens = await ben.messages("chat");
  await (await bens.edit(await bens.get(position), "new")).durable;
  const ada = browser("ada");
  await (await openList(world, await ada.visit(), "chat")).shows(["new (edited)"]);

  ada.device.setOnline(false);
  const offline = await openList(world, await ada.visit(), "chat");
  await offline.shows(["new (edited)"]);
  expect(offline.seen.flat()).not.toContain("old");
  expect((await offline.chat.get(position)).data).toBe("new");
});

test("`get` does not look for the positions of erased messages", async (world) => {
  const { team } = await startDesk(world);
  const positions = await say(await team.join("ben"), "chat", ...numbers(0, 99));
  const remuda = await team.join("ada");
  const chat = await remuda.messages("chat");
  const { subscribe } = remuda;
  let searches = 0;
  const erasedPositions = async () => {
    searches += 1;
    return [];
  };
  remuda.subscribe = (options) => Object.assign(subscribe.call(remuda, options), { erasedPositions });
  await chat.get(positions[0]);
  await team.admin.erase(positions.slice(40, 60));
  await world.sleep(1_000);
  expect([(await chat.get(positions[1])).data, searches]).toEqual([1, 0]);
});

test("a page of earlier messages has its edits when it appears", async (world) => {
  const { team } = await startDesk(world);
  const ada = await team.join("ada");
  const chat = await ada.messages("chat");
  const [oldest] = await say(ada, "chat", "old");
  await (await chat.edit(await chat.get(oldest), "new")).durable;
  const [, newest] = await say(ada, "chat", "middle", "latest");
  const message = await chat.get(newest);
  for (const count of numbers(1, 100)) await (await chat.react(message, "👀", { isOn: count % 2 === 1 })).durable;

  const bens = await openList(world, await team.join("ben"), "chat", { from: { last: 1 } });
  await bens.caughtUp();
  await bens.lists.loadEarlier();
  await bens.shows(["new (edited)", "middle", "latest"]);
  expect(bens.seen.flat()).not.toContain("old");
});

test("only its author edits a message, whatever another member appends", async (world) => {
  const { team } = await startDesk(world);
  team.rights.eve = { role: "viewer" };
  const [ada, ben, eve] = [await team.join("ada"), await team.join("ben"), await team.join("eve")];
  const owner = await team.admin.connect();
  const [position] = await say(ada, "chat", "mine");
  const [elsewhere] = await say(ada, "other", "elsewhere");
  await say(owner, "chat", "notice");
  const [bens, eves, owners] = await Promise.all([ben, eve, owner].map((it) => openList(world, it, "chat")));
  await Promise.all([bens, eves, owners].map(({ shows }) => shows(["mine", "notice"])));
  const [mine, notice] = bens.entries;
  expect([mine.isOwner, notice.isOwner, notice.author]).toEqual([false, true, null]);

  expect(await refusal(bens.chat.edit(mine, "yours"))).toContain("client/not-author");
  expect(await refusal(bens.chat.edit(notice, "yours"))).toContain("client/not-author");
  expect(await refusal(eves.chat.react(mine, "👍"))).toContain("provider/verb-denied");
  expect(await refusal(bens.chat.react(mine, ""))).toContain("client/invalid-argument");
  expect(await refusal(bens.chat.react(undefined, "👍"))).toContain("client/invalid-argument");
  expect(await refusal((await ben.messages("other")).react(mine, "👍"))).toContain("client/invalid-argument");
  expect(await refusal(bens.chat.get("latest"))).toContain("client/invalid-argument");
  const future = position.slice(0, 36) + "f".repeat(16);
  for (const unknown of [elsewhere, future, "1".repeat(52)])
    expect(await refusal(bens.chat.get(unknown))).toContain("client/no-message");

  const companion = companionOf(await ben.lane("chat"));
  const id = mine.message.record.messageId;
  const forged = [
    { message: { id, author: "ada", position }, edit: "forged" },
    { message: { id, author: "ben", position }, edit: "forged" },
    { message: { id: notice.message.record.messageId, author: null }, edit: "forged" },
    "no change",
  ];
  await say(ben, companion, ...forged);
  await (await owners.chat.edit(owners.entries[1], "new notice")).durable;
  await eves.shows(["mine", "new notice (edited)"]);
  expect((await collect(eves.chat.changes({ through: "now" }))).map(({ data }) => data)).toEqual(["new notice"]);
  await owner.close();
});

test("a member without the lane can neither read nor write its changes", async (world) => {
  const { team } = await startDesk(world);
  team.rights.ben = { lanes: ["other"] };
  const [ada, ben] = [await team.join("ada"), await team.join("ben")];
  await say(ada, "chat", "secret");
  const companion = companionOf(await ada.lane("chat"));
  expect(await refusal(say(ben, companion, "x"))).toContain("provider/lane-scope-denied");
  expect(await (await openList(world, ben, companion)).ended).toBe("provider/lane-scope-denied");
});

test("dismissing an unsent message takes back its edits", async (world) => {
  const { team, browser } = await startDesk(world);
  const ada = browser("ada");
  const remuda = await ada.visit();
  await say(remuda, "chat", "sent");
  const adas = await openList(world, remuda, "chat");
  await adas.caughtUp();
  ada.device.setOnline(false);
  await world.eventually(() => expect(remuda.status.connection).toBe("waiting"));
  const { entry } = await adas.chat.append("draft");
  await adas.shows(["sent", "draft [unsent]"]);
  await adas.chat.edit(adas.entries[1], "secret");
  await adas.chat.edit(adas.entries[0], "kept");
  await remuda.dismiss(entry);

  ada.device.setOnline(true);
  await adas.shows(["kept (edited)"]);
  const ben = await team.join("ben");
  const stored = await collect(await ben.messages(companionOf(await ben.lane("chat")), { through: "now" }));
  expect(stored.map(({ data }) => data.edit)).toEqual(["kept"]);
});

for (const who of ["sends", "meets"]) {
  test(`a client that ${who} an edit of an erased message has it erased`, async (world) => {
    const { team, browser } = await startDesk(world);
    team.rights.ada = { mayErase: true };
    const [phone, laptop] = [browser("ada"), await team.join("ada")];
    const [position] = await say(laptop, "chat", "old");
    const remuda = await phone.visit();
    const chat = await remuda.messages("chat");
    const message = await chat.get(position);
    phone.device.setOnline(false);
    if (who === "sends") await chat.edit(message, "secret");
    expect(await (await laptop.messages("chat")).erase(message)).toEqual({ files: [], keptFiles: [] });

    if (who === "sends") {
      phone.device.setOnline(true);
      await phone.visit();
    } else {
      await (await (await laptop.messages("chat")).edit(message, "secret")).durable;
      await laptop.close();
      await (await openList(world, await team.join("ben"), "chat")).caughtUp();
    }
    await world.sleep(10_000);
    const reader = await team.join("cy");
    const skipped: string[] = [];
    const options = { through: "now", onSkip: ({ reason }) => skipped.push(reason) };
    expect(await collect(await reader.messages(companionOf(await reader.lane("chat")), options))).toEqual([]);
    expect(skipped).toEqual(["erased"]);
  });
}

for (const isNamed of [true, false]) {
  test(`an offline reaction in a lane ${isNamed ? "with" : "without"} a name follows a recovery`, async (world) => {
    const { team, browser, recover } = await startDesk(world);
    const ben = await team.join("ben");
    const laneNonce = "1".repeat(64);
    const lane = isNamed ? "chat" : (await ben.createLane({ laneNonce })).lane;
    const [position] = await say(ben, lane, "hello");
    const ada = browser("ada");
    const chat = await (await ada.visit()).messages(lane);
    const message = await chat.get(position);
    ada.device.setOnline(false);
    await chat.react(message, "👍");
    await recover();

    ada.device.setOnline(true);
    const remuda = await ada.visit();
    await (await openList(world, remuda, isNamed ? lane : await remuda.laneId(laneNonce))).shows(["hello 👍ada"]);
  });
}

test("no list shows the text from before an edit that many reactions follow", async (world) => {
  const { team, browser } = await startDesk(world);
  const ben = await team.join("ben");
  const [first, second] = await say(ben, "chat", "old", "other");
  const chat = await ben.messages("chat");
  await chat.edit(await chat.get(first), "new");
  const other = await chat.get(second);
  for (const count of numbers(1, 100)) await (await chat.react(other, "👀", { isOn: count % 2 === 1 })).durable;
  const ada = browser("ada");
  await (await openList(world, await ada.visit(), "chat")).shows(["new (edited)", "other"]);

  ada.device.setOnline(false);
  const remuda = await ada.visit();
  expect((await (await remuda.messages("chat")).get(first)).data).toBe("new");
  const offline = await openList(world, await ada.visit(), "chat");
  await offline.shows(["new (edited)", "other"]);
  expect(offline.seen.flat()).not.toContain("old");
});

test("a message leaves the list and the preview while its erasure waits", async (world) => {
  const { team, browser } = await startDesk(world);
  team.rights.ada = { mayErase: true };
  const ada = browser("ada");
  const remuda = await ada.visit();
  await say(remuda, "chat", "hello", "password");
  const [adas, inbox] = [await openList(world, remuda, "chat"), await ada.inbox(remuda, ["chat"])];
  await world.eventually(() => expect([adas.lists.caughtUp, inbox.caughtUp]).toEqual([true, true]));
  ada.device.setOnline(false);
  await adas.chat.edit(adas.entries[1], "oops");
  void refusal(adas.chat.erase(adas.entries[1]));
  await adas.shows(["hello"]);
  await world.eventually(() => expect(inbox.rows[0].last?.data).not.toBe("password"));

  const reloaded = await openList(world, await ada.visit(), "chat");
  await reloaded.shows(["hello"]);
  ada.device.setOnline(true);
  const bens = await openList(world, await team.join("ben"), "chat");
  await bens.shows(["hello"]);
  expect(reloaded.seen.flat()).not.toContain("password");
});

test("a list around a recent message has earlier ones, and a loop of changes uses the stored messages", async (world) => {
  const { team } = await startDesk(world);
  const ada = await team.join("ada");
  const positions = await say(ada, "chat", ...numbers(0, 59));
  const around = await openList(world, ada, "chat", { around: positions[36] });
  await around.shows(numbers(11, 59));
  for (const entry of around.entries.slice(0, 20)) await (await around.chat.edit(entry, "edited")).durable;

  const chat = await (await team.join("ben")).messages("chat", { through: "now" });
  await collect(chat);
  const before = world.network.requests.length;
  const changes = await collect(chat.changes({ through: "now" }));
  expect(changes.map(({ message }) => message)).toEqual(positions.slice(11, 31));
  expect(world.network.requests.length - before).toBeLessThanOrEqual(4);
});

for (const kind of CLASSES)
  test(`messages of a ${kind} stream that share an id keep their edits and positions in a recovery`, async (world) => {
    const { team, recover } = await startDesk(world, kind);
    const positions: string[] = [];
    for (const user of ["ada", "ben", "cy"]) {
      const chat = await (await team.join(user)).messages("chat");
      const { position } = await (await chat.append("old", { messageId: "ab".repeat(32) })).durable;
      await (await chat.edit(await chat.get(position), user)).durable;
      positions.push(position);
    }
    await recover();

    const list = await openList(world, await team.join("dan"), "chat");
    await list.shows(["ada (edited)", "ben (edited)", "cy (edited)"]);
    expect(list.entries.map(({ message }) => message.position)).toEqual(positions);
  });
