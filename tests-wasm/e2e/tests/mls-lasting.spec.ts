/** What happens to a group after months: messages expire unread, and admins leave. */
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { openMls } from "remuda/streaming/mls";
import { expect, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { bearer, hostTopics, metric } from "../support/topics-host.js";

const worker = () => new Worker(join(ROOT, "tests-wasm/e2e/support/mls-thread.mjs"), { execArgv: [] });
const confirm = async (mls, call, group, ...args) => mls.confirmed(group, (await mls[call](group, ...args)).number);

function open(programs, { url }, identity, more = {}) {
  const options = { endpoint: url, allowLoopback: true, authorization: () => bearer(identity) };
  return programs.own(openMls({ ...options, worker, identity, ...more }));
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
  await expect.poll(() => metric(later, "envelopes")).toBeLessThanOrEqual(stored + 1);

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
