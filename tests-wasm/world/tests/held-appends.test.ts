/** The appends of unconfirmed pages and of replaced streams wait in the one outbox. */
import { BrowserUser, outboxOf } from "../support/browser-user.js";
import { outcome } from "../support/demo-user.js";
import { openDocument, put } from "../support/team.js";
import { expect, test } from "../support/test.js";

const SIGNED = { encrypted: true, authors: true };
const say = ({ remuda }, payload, more = {}) => remuda.append({ lane: "chat", payload, ...more });

for (const settler of ["a new tab", "a tab of another URL", "a running tab"])
  test(`${settler} sends the appends, edits and files of a frozen one`, async (world) => {
    const user = await BrowserUser.start(world, SIGNED);
    const running = settler === "a running tab" ? await user.open() : null;
    await running?.tab.imports.files.fileQueue(running.remuda);
    user.team.portal = 503;
    const frozen = await user.open();
    const ticket = await say(frozen, "question");
    const { entry } = ticket;
    await frozen.page.type(" Offline.").whenStored();
    await (await frozen.tab.imports.files.fileQueue(frozen.remuda)).add("photo", { lane: "chat" });
    await frozen.tab.freeze(true);
    user.team.portal = 0;
    const { tab, remuda } = running ?? (await user.open({}, settler.includes("URL") ? "/access?other" : "/access"));
    await tab.imports.files.fileQueue(remuda);
    await put(remuda, "follow-up");
    await world.sleep(10_000);
    expect(await tab.imports.remuda.countUnsent()).toEqual({ appends: 0, documents: 0, files: 0 });
    expect(await user.read()).toEqual(["Online. Offline.", "question", "follow-up"]);
    frozen.tab.back();
    await ticket.durable;
    expect(ticket.entry).toBe(entry);
  });

test("the ticket of a page whose user turns out to be another names that cause", async (world) => {
  const user = await BrowserUser.start(world);
  user.device.setOnline(false);
  const visit = await user.open();
  const ticket = await say(visit, "by Bob");
  user.device.cookie = user.team.signIn("bob");
  user.device.setOnline(true);
  expect(await outcome(ticket.durable)).toBe("client/user-changed");
  await world.sleep(1_000);
  expect((await visit.tab.imports.remuda.countUnsent("alice")).appends, "set aside").toBe(1);
});

test("a held append has the outbox's checks and counter, but not its limit", async (world) => {
  const user = await BrowserUser.start(world);
  user.device.setOnline(false);
  const first = await user.open();
  expect(await outcome(say(first, "x".repeat(1_200_000)))).toBe("misuse/argument");
  await say(first, "before");
  await first.tab.close();
  user.device.skewMs = -60_000;
  const second = await user.open();
  await say(second, "after the clock was set back");
  // They expire before they are sent, which spares the test a thousand records.
  await Promise.all(Array.from({ length: 1_100 }, () => say(second, "", { expiresAtMs: 1n })));
  await second.tab.close();
  user.device.setOnline(true);
  await put((await user.open()).remuda, "online");
  expect(await user.read()).toEqual(["Online.", "before", "after the clock was set back", "online"]);
});

test("entries keep their numbers, order and failures through a recovery, also those of a tab on the old stream", async (world) => {
  const user = await BrowserUser.start(world, SIGNED);
  const old = await user.open();
  const failed = await say(old, "expired", { expiresAtMs: 1n });
  expect(await outcome(failed.durable)).toBe("outbox/expired");
  user.device.setOnline(false);
  const unconfirmed = await user.open();
  const tickets = [await say(unconfirmed, "1"), await say(old, "2")];
  await unconfirmed.tab.close();
  await user.recover();
  user.device.setOnline(true);
  const fresh = await user.open();
  await world.eventually(() => expect(old.remuda.status.halted?.code).toBe("client/stream-changed"));
  tickets.push(await say(old, "3"), await say(fresh, "4"));
  await tickets[3].durable;
  expect(await user.read()).toEqual(["Online.", ..."1234"]);
  const entries = await outboxOf(fresh.remuda);
  const idOf = ({ entry, messageId }) => [entry, messageId];
  expect(entries.map(idOf)).toEqual([failed, ...tickets].map(idOf));
  expect([entries[0].lane, `${Buffer.from(entries[0].payload)}`]).toEqual([await fresh.remuda.lane("chat"), "expired"]);
});

/** Stores appends as an unconfirmed page of release 0.6.0 did, in a browser that no later release has migrated. */
async function storeOldRows(world, { tab, remuda }, page, texts) {
  const { store, context, streamId } = remuda.session;
  const answers = store.table("access:");
  for (const name of await answers.names()) if (name.endsWith(":migrated")) await answers.delete(name);
  const opening = tab.realm.scope.indexedDB.open("remuda-documents");
  await new Promise((resolve) => opening.addEventListener("success", resolve));
  const transaction = opening.result.transaction("rows", "readwrite");
  for (const [at, text] of texts.entries()) {
    const id = `${Math.floor(world.now) + at}abc`;
    const payload = Buffer.from(text).toString("hex");
    const append = { lane: "chat", messageId: id.padEnd(64, "0"), payload, expiresAtMs: "0" };
    const row = { version: 1, id, kind: "append", bytes: new TextEncoder().encode(JSON.stringify(append)) };
    transaction.objectStore("rows").put(row, [`${store.id}${context}:${streamId}`, "append", page, id]);
  }
  await new Promise((resolve) => transaction.addEventListener("complete", resolve));
}

test("the rows of a page of release 0.6.0 are imported while it is still open", async (world) => {
  const user = await BrowserUser.start(world);
  user.device.setOnline(false);
  const old = await user.open();
  await storeOldRows(world, old, old.remuda.session.hold.page, ["early"]);
  await old.tab.freeze(true);
  user.device.setOnline(true);
  await put((await user.open()).remuda, "new");
  expect(await user.read()).toEqual(["Online.", "early", "new"]);
});

test("the unconfirmed changes of release 0.4.0 are set aside for another user, until their own claims them", async (world) => {
  const user = await BrowserUser.start(world);
  const { team, device } = user;
  // That release noted in the cached answer from when, and after which outbox entry, its changes were unconfirmed.
  let mark = { unconfirmed: [Math.floor(world.now), 1] };
  world.network.wrap(team.url, (server) => ({
    async fetch(request, from) {
      const response = await server.fetch(request, from);
      return Response.json({ ...(await response.json()), ...mark }, response);
    },
  }));
  const old = await user.open();
  await world.sleep(1_000);
  device.setOnline(false);
  await world.sleep(1_000);
  await old.remuda.append({ lane: "chat", payload: "unsent" });
  await old.page.type(" Unsent.").whenStored();
  await world.sleep(1_000);
  await old.tab.close();
  mark = undefined;
  device.setOnline(true);
  const questions = [];
  for (const name of ["bob", "alice"]) {
    expect(await user.read()).toEqual(["Online."]);
    device.cookie = team.signIn(name);
    const { tab } = await user.open({ onDisputed: (changes) => questions.push(changes) > 0 });
    await world.sleep(10_000);
    await tab.close();
  }
  expect(questions).toMatchObject([{ appends: 1, documents: 1 }]);
  expect(await user.read()).toEqual(["Online. Unsent.", "unsent"]);
});

test("the rows of release 0.6.0 whose page is unknown are sent only if the user claims them", async (world) => {
  const user = await BrowserUser.start(world);
  const old = await user.open();
  await storeOldRows(world, old, "forgotten", ["orphan"]);
  await old.tab.close();
  const undecided = await user.open({ onDisputed: () => undefined });
  await put(undecided.remuda, "new");
  expect(await user.read()).toEqual(["Online.", "new"]);
  await undecided.tab.close();
  await put((await user.open({ onDisputed: () => true })).remuda, "last");
  expect(await user.read()).toEqual(["Online.", "new", "orphan", "last"]);
});

test("the held rows of release 0.6.0 are imported in order, and one that is too large fails with its content", async (world) => {
  const user = await BrowserUser.start(world);
  user.device.setOnline(false);
  const { tab, remuda } = await user.open();
  await storeOldRows(world, { tab, remuda }, remuda.session.hold.page, ["before", "x".repeat(1_100_000), "after"]);
  await tab.close();
  const next = await user.open();
  const ticket = await say(next, "new");
  user.device.setOnline(true);
  await ticket.durable;
  expect(await user.read()).toEqual(["Online.", "before", "after", "new"]);
  const failed = (await outboxOf(next.remuda)).filter(({ state }) => state === "failed");
  expect(failed.map(({ payload }) => payload.length)).toEqual([1_000_000, 100_000]);
});

test("text that is typed before the client has loaded arrives after a recovery", async (world) => {
  const user = await BrowserUser.start(world, SIGNED);
  user.team.delay = new Promise(() => null);
  const tab = user.device.open();
  openDocument(tab.imports, tab.imports.remuda.connect("/access")).type("Early.");
  await world.sleep(1_000);
  await tab.close();
  user.team.delay = null;
  await user.recover();
  await (await user.open()).page.whenDurable();
  expect((await user.read())[0]).toContain("Early.");
});

test("a tab that settles a frozen page does not vouch for what that page writes later", async (world) => {
  const user = await BrowserUser.start(world, SIGNED);
  await user.open();
  user.team.portal = 503;
  const frozen = await user.open();
  await say(frozen, "by Alice");
  await frozen.tab.freeze(true);
  // The page's own request must fail, or its answer would confirm the page.
  await world.sleep(1_000);
  user.team.portal = 0;
  await world.sleep(40_000);
  user.device.cookie = user.team.signIn("bob");
  user.team.portal = 503;
  frozen.tab.back();
  await say(frozen, "by Bob");
  await world.sleep(5_000);
  user.team.portal = 0;
  await world.sleep(30_000);
  expect(await user.read()).toEqual(["Online.", "by Alice"]);
});

test("a tab with a token sends nothing of an open page whose cookie is another user's", async (world) => {
  const user = await BrowserUser.start(world, SIGNED);
  user.device.cookie = user.team.signIn("bob");
  user.team.portal = 503;
  const frozen = await user.open();
  await say(frozen, "by Bob");
  await frozen.tab.freeze(true);
  user.team.portal = 0;
  const ticket = await say(await user.open({ token: "alice" }), "by Alice");
  await world.sleep(20_000);
  frozen.tab.back();
  await ticket.durable;
  expect(await user.read()).toEqual(["Online.", "by Alice"]);
});

for (const delayMs of [0, 50, 200])
  test(`the leader sends what waited behind a page that halts as another user's, after ${delayMs} ms`, async (world) => {
    const user = await BrowserUser.start(world, SIGNED);
    const leader = await user.open({ token: "alice" });
    user.device.cookie = user.team.signIn("bob");
    user.team.portal = 503;
    await say(await user.open(), "by Bob");
    const ticket = await say(leader, "by Alice");
    await world.sleep(delayMs);
    user.team.portal = 0;
    await ticket.durable;
    expect(await user.read()).toEqual(["Online.", "by Alice"]);
  });

test("an unordered append does not wait for held ones", async (world) => {
  const user = await BrowserUser.start(world);
  const running = await user.open();
  user.team.portal = 503;
  const held = await say(await user.open(), "held");
  await (await say(running, "unordered", { ordered: false })).durable;
  user.team.portal = 0;
  await held.durable;
  expect(await user.read()).toEqual(["Online.", "unordered", "held"]);
});
