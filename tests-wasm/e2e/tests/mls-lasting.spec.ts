/** What happens to a group after months: messages expire unread, and admins leave. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { Worker } from "node:worker_threads";
import { openMls } from "remuda/streaming/mls";
import { FULL } from "../../support/machine.mjs";
import { expect, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { bearer, hostTopics, metric } from "../support/topics-host.js";

const worker = () => new Worker(join(ROOT, "tests-wasm/e2e/support/mls-thread.mjs"), { execArgv: [] });
const confirm = async (mls, call, group, ...args) => mls.confirmed(group, (await mls[call](group, ...args)).number);

function open(programs, { url }, identity, more = {}) {
  const options = { endpoint: url, allowLoopback: true, authorization: () => bearer(identity) };
  return programs.own(openMls({ ...options, worker, identity, storage: "memory", ...more }));
}

async function invite(host, group, guest) {
  await guest.publishKeyPackage();
  await confirm(host, "addMembers", group, [(await guest.self()).installation]);
  await expect.poll(() => guest.groups()).toContain(group);
}

test("a member who was away learns how many messages of each group expired", async ({ programs }) => {
  const host = await hostTopics(programs);
  const storage = { path: join(programs.folder, "bob") };
  const [alice, away] = await Promise.all([open(programs, host, "alice"), open(programs, host, "bob", { storage })]);
  const groups = [await alice.createGroup(), await alice.createGroup(), await alice.createGroup()];
  for (const group of groups) await invite(alice, group, away);
  await away.close();
  const [lossy, committed, whole] = groups;
  const stored = await metric(host, "envelopes");
  for (const group of [lossy, lossy, lossy, committed, committed]) await confirm(alice, "send", group, "unread");
  await confirm(alice, "updateKeys", committed);
  await host.end();
  const later = await hostTopics(programs, ["--topics-retention-ms", "1000"], Number(new URL(host.url).port));
  // One commit was added. The messages expire, and so does each group's welcome.
  await expect.poll(() => metric(later, "envelopes")).toBeLessThanOrEqual(stored + 1 - groups.length);

  const bob = await open(programs, later, "bob", { storage });
  const infos = () => Promise.all(groups.map((group) => bob.groupInfo(group)));
  await expect.poll(async () => (await infos()).map(({ missed }) => missed)).toEqual([0, 2, 0]);
  for (const group of [whole, whole, lossy]) await confirm(alice, "send", group, "after");
  await expect.poll(async () => (await infos()).map(({ missed }) => missed)).toEqual([3, 2, 0]);
  await confirm(bob, "send", lossy, "back");
  await alice.topics.sync();
  expect((await alice.groupInfo(lossy)).missed).toBe(0);
});

test("the last admin leaves only after adding another", async ({ programs }) => {
  const host = await hostTopics(programs);
  const [first, second, bob] = await Promise.all(["admin 1", "admin 2", "bob"].map((it) => open(programs, host, it)));
  const group = await first.createGroup();
  await invite(first, group, bob);
  await expect(confirm(first, "leave", group)).rejects.toMatchObject({ code: "processor/not-allowed" });
  await invite(first, group, second);
  await confirm(first, "leave", group);
  await expect.poll(async () => (await bob.groupInfo(group)).members.length).toBe(2);
});

test("a policy lets any member remove one who leaves, and nobody else", async ({ programs }) => {
  const host = await hostTopics(programs);
  const names = ["admin", "guest", "bob", "carol"];
  const [admin, guest, bob, carol] = await Promise.all(names.map((it) => open(programs, host, it)));
  const group = await admin.createGroup();
  for (const member of [guest, carol, bob]) await invite(admin, group, member);
  await admin.close();
  const removal = bob.removeMembers(group, [(await guest.self()).installation]);
  await expect(removal).rejects.toMatchObject({ code: "processor/not-allowed" });
  await confirm(guest, "leave", group);
  for (const member of [bob, carol]) {
    await expect.poll(async () => (await member.groupInfo(group)).members.length).toBe(3);
    expect(await member.groupInfo(group)).toMatchObject({ state: "active", problem: null });
  }
});

test("an aborted sync stops querying", async ({ programs }) => {
  const [aborted, running] = ["a1", "b2"].map((byte) => byte.repeat(16));
  const asked = { [aborted]: 0, [running]: 0 };
  const backend = createServer(async (request, response) => {
    const body = (await buffer(request)).toString("hex");
    for (const id of [aborted, running]) asked[id] += Number(body.includes(id));
    response.writeHead(503).end();
  });
  await once(backend.listen(0, "127.0.0.1"), "listening");
  programs.cleanups.push(() => backend.close());
  const { topics } = await open(
    programs,
    { url: `http://127.0.0.1:${(backend.address() as AddressInfo).port}` },
    "bot",
  );
  const [first, second] = [new AbortController(), new AbortController()];
  const syncing = topics.sync({ topics: [`00${aborted}`], timeoutMs: 600_000, signal: first.signal });
  await expect.poll(() => asked[aborted]).toBeGreaterThan(1);
  first.abort();
  await expect(syncing).rejects.toMatchObject({ name: "AbortError" });

  // The retries of a later sync measure the time.
  const later = topics.sync({ topics: [`00${running}`], timeoutMs: 600_000, signal: second.signal });
  await expect.poll(() => asked[running]).toBeGreaterThan(2);
  const before = { ...asked };
  await expect.poll(() => asked[running]).toBeGreaterThan(before[running] + 4);
  expect(asked[aborted]).toBe(before[aborted]);
  second.abort();
  await expect(later).rejects.toMatchObject({ name: "AbortError" });
});

test("a repeated messageId sends once, and an open replay skips what was deleted", async ({ programs }) => {
  const host = await hostTopics(programs);
  const storage = { path: join(programs.folder, "bot") };
  const before = await open(programs, host, "bot", { storage });
  const group = await before.createGroup();
  const answer = (bot, messageId) => bot.send(group, `answer to ${messageId}`, { messageId });
  await confirm(before, "send", group, "answer to a", { messageId: "a" });
  await host.end();
  const [queued, repeated] = await Promise.all([answer(before, "b"), answer(before, "b")]);
  await before.close();
  await host.start();

  const bot = await open(programs, host, "bot", { storage });
  expect([repeated, await answer(bot, "b")]).toEqual([queued, queued]);
  for (const id of ["a", "c", "b", "d"]) await bot.confirmed(group, (await answer(bot, id)).number);
  const read = async (replay, count) => {
    const messages = [];
    while (messages.length < count) messages.push((await replay.next()).value);
    return messages;
  };
  const texts = (messages) => messages.map(({ content }) => new TextDecoder().decode(content).at(-1)).join("");
  const [, ...answers] = await read(bot.replay(), 5);
  expect(texts(answers)).toBe("abcd");

  const replay = bot.replay();
  await read(replay, 2);
  await bot.topics.deleteMessage(answers[2].id);
  expect(texts(await read(replay, 2))).toBe("bd");
});

test("addMembers waits out the rate limit", async ({ programs }) => {
  test.skip(!FULL, "runs with --full");
  const host = await hostTopics(programs, ["--topics-requests-per-second", "2"]);
  const [alice, bob] = await Promise.all(["alice", "bob"].map((it) => open(programs, host, it)));
  const [group, { installation }] = await Promise.all([alice.createGroup(), bob.self(), bob.publishKeyPackage()]);
  const invitations = Array.from({ length: 64 }, () => alice.addMembers(group, [installation]));
  expect(await Promise.all(invitations)).toHaveLength(64);
  expect(await metric(host, 'refusals_total{reason="rate"}')).toBeGreaterThan(0);
});
