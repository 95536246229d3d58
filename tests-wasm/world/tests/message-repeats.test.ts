/** A lane that holds a message twice, as after a restarted sender's retry at a provider of CIP-39 alone. */
import { collect, outcome } from "../support/demo-user.js";
import { renderHook } from "../support/react.js";
import { put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const ID = "ab".repeat(32);
const STORES_REPEATS = ["--no-pipelining"];
const dataOf = (list) => list.map(({ data }) => data);

/** Each send is of a new device, so the provider takes it for a new message. */
async function sendAs(team, user: string, text: string): Promise<void> {
  const client = await team.join(user);
  await (await (await client.messages("chat")).append(text, { messageId: ID })).durable;
  await client.close();
}

/** Each returns a function that gives the present entries, and one that pages back. */
const READERS = {
  async messages(_, remuda, options) {
    const [chat, list] = [await remuda.messages("chat", options), []];
    const follow = async () => {
      for await (const message of chat) list.push({ ...message, message });
    };
    outcome(follow());
    return { list: () => list, loadEarlier: async () => list.unshift(...(await chat.loadEarlier())) };
  },
  async list(_, remuda, options) {
    const lists = (await remuda.messages("chat", options)).list();
    let list = [];
    const follow = async () => {
      for await (const next of lists) list = next;
    };
    outcome(follow());
    return { list: () => list, loadEarlier: lists.loadEarlier };
  },
  async useMessages(tab, remuda, options) {
    const view = renderHook(tab, ({ useMessages }) => useMessages(remuda, "chat", { ...options, unsent: true }));
    return { list: () => view.latest().list, loadEarlier: () => view.latest().loadEarlier() };
  },
};

for (const authors of [true, false])
  test(`every reader shows a retry once, ${authors ? "with" : "without"} authors`, async (world) => {
    const team = await startTeam(
      world,
      { encrypted: true, authors, class: authors ? "standard" : "fast" },
      STORES_REPEATS,
    );
    const ben = await team.join("ben");
    await sendAs(team, "bot", "paged");
    await put(ben, '"between"');
    await sendAs(team, "bot", "paged");
    await sendAs(team, "bot", "other");
    for (const [name, open] of Object.entries(READERS)) {
      const tab = team.device(name).open();
      const remuda = await tab.imports.remuda.connect("/access");
      const latest = await open(tab, remuda, { from: { last: 2 } });
      await world.eventually(() => expect(dataOf(latest.list()), name).toEqual(["paged", "other"]));
      await latest.loadEarlier();
      await world.eventually(() => expect(dataOf(latest.list()), name).toEqual(["between", "paged", "other"]));
      const whole = await open(tab, remuda, {});
      await world.eventually(() => expect(dataOf(whole.list()), name).toEqual(["paged", "between", "other"]));
    }
  });

test("a reader that resumes knows the original, and another member's copy hides nothing", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true }, STORES_REPEATS);
  await sendAs(team, "bot", "paged");
  let tab = team.device("ada").open();
  const read = async (after?: bigint) => {
    const remuda = await tab.imports.remuda.connect("/access");
    return collect(await remuda.messages("chat", { after, through: "now" }));
  };
  const [{ record }] = await read();
  await sendAs(team, "bot", "paged");
  await sendAs(team, "eve", "paged");
  tab = await tab.reload();
  expect((await read(record.item)).map(({ author }) => author)).toEqual(["eve"]);
});

for (const [name, open] of Object.entries(READERS))
  test(`the last position of \`${name}\` marks a lane as read that ends with a retry`, async (world) => {
    const team = await startTeam(world, { encrypted: true, authors: true }, STORES_REPEATS);
    const { name: tenant, ...owner } = team.owner;
    const handler = team.server.imports.admin.streamSet(owner).unreadHandler({ authorize: () => ({ user: "ada" }) });
    team.server.serve("https://unread.example", handler);
    const isUnread = async ({ list }) => {
      const marks = [{ tenant, lane: "chat", position: list().at(-1).message.position }];
      return (await team.node.imports.remuda.fetchUnread("https://unread.example", marks))[0].isUnread;
    };
    await sendAs(team, "bot", "paged");
    await put(await team.join("ben"), '"last"');
    const tab = team.device("ada").open();
    const remuda = await tab.imports.remuda.connect("/access");
    const live = await open(tab, remuda, { from: { last: 1 } });
    await world.eventually(() => expect(dataOf(live.list())).toEqual(["last"]));
    await live.loadEarlier();
    await sendAs(team, "bot", "paged");
    await world.sleep(5_000);
    const later = await open(tab, remuda, { from: { last: 1 } });
    await world.eventually(() => expect(dataOf(later.list())).toEqual(["last"]));
    // A loop has given its message before the retry came.
    expect([await isUnread(live), await isUnread(later)]).toEqual([name === "messages", false]);
  });

test("`useMessages` keeps its limit, and pages back over the messages that it has dropped", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const ben = await team.join("ben");
  for (const number of [1, 2, 3, 4, 5]) await put(ben, `${number}`);
  const tab = team.device("ada").open();
  const remuda = await tab.imports.remuda.connect("/access");
  const view = renderHook(tab, ({ useMessages }) => useMessages(remuda, "chat", { limit: 2 }));
  const shows = (...data) => world.eventually(() => expect(dataOf(view.latest().messages)).toEqual(data));
  await shows(4, 5);
  await view.latest().loadEarlier(2);
  await shows(2, 3, 4, 5);
  await put(ben, "6");
  await shows(3, 4, 5, 6);
  await view.latest().loadEarlier();
  await shows(1, 2, 3, 4, 5, 6);
  expect(view.latest().hasEarlier).toBe(false);
});

test("a reload trusts no stored check for other records, and refuses a forged one again", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true, class: "standard" });
  const ben = await team.join("ben");
  const append = async (first: number, last: number) => {
    for (let number = first; number < last; number++) await ben.append({ lane: "chat", payload: `${number}` });
    await put(ben, `${last}`);
  };
  await append(1, 99);
  // Only the owner's client stores an unsigned record, as it does in a copy.
  const owner = await team.admin.connect();
  await (await owner.append({ lane: "chat", payload: "100", unverified: "unsigned" })).durable;
  await append(101, 201);
  let tab = team.device("ada").open();
  for (const _ of [1, 2]) {
    const remuda = await tab.imports.remuda.connect("/access");
    const messages = await collect(await remuda.messages("chat", { through: "now", onSkip() {} }));
    expect([messages.length, new Set(messages.map(({ author }) => author))]).toEqual([200, new Set(["ben"])]);
    tab = await tab.reload();
  }
});

for (const name of ["list", "useMessages"]) {
  test(`\`${name}\` makes up for the latest records that are no messages`, async (world) => {
    const team = await startTeam(world, { encrypted: true, authors: true });
    const ben = await team.join("ben");
    for (const payload of ["1", "2", "3", "not JSON", "nor this"]) await put(ben, payload);
    const tab = team.device("ada").open();
    const chat = await READERS[name](tab, await tab.imports.remuda.connect("/access"), { from: { last: 2 } });
    await world.eventually(() => expect(dataOf(chat.list())).toEqual([2, 3]));
  });

  test(`\`${name}\` shares the unsent messages with another list`, async (world) => {
    const tab = (await startTeam(world, { encrypted: true, authors: true })).device("ada").open();
    const remuda = await tab.imports.remuda.connect("/access");
    const chats = [await READERS.list(tab, remuda, {}), await READERS[name](tab, remuda, {})];
    tab.device.setOnline(false);
    await world.sleep(1_000);
    for (const payload of ["1", "2"]) await remuda.append({ lane: "chat", payload });
    for (const { list } of chats) await world.eventually(() => expect(dataOf(list())).toEqual([1, 2]));
  });

  test(`\`${name}\` names the author of a message that it has read offline`, async (world) => {
    const team = await startTeam(world, { encrypted: true, authors: true });
    const [device, dan] = [team.device("ada"), await team.join("dan")];
    let tab = device.open();
    await READERS[name](tab, await tab.imports.remuda.connect("/access"), {});
    await world.sleep(1_000);
    team.portal = 503;
    await put(dan, "1");
    await world.sleep(2_000);
    device.setOnline(false);
    tab = await tab.reload();
    const chat = await READERS[name](tab, await tab.imports.remuda.connect("/access"), {});
    const shows = (author) => world.eventually(() => expect(chat.list()).toMatchObject([{ author, data: 1 }]));
    await shows(null);
    team.portal = 0;
    device.setOnline(true);
    await shows("dan");
  });
}
