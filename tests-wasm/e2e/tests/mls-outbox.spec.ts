/** Queued work, leaving, several tabs and encryption at rest. */
import { join } from "node:path";
import { Code, ConnectError } from "@connectrpc/connect";
import type { MlsClient, MlsMessage } from "../../../pkg/src/streaming-mls.js";
import { FULL } from "../../support/machine.mjs";
import type {} from "../pages/release/main.js";
import { FIXTURES, restoreFixture, SCENARIOS } from "../release/fixture.js";
import { blockCalls, expect, idsOf, storedText, test } from "../support/mls-group.js";
import { PAGES } from "../support/pages.js";
import { ForeignMember } from "../support/ts-mls.js";

declare const mls: MlsClient;
declare const log: MlsMessage[];

test("queued work is listed and cancelled, a stale commit does not run, and a refused send is kept", async ({
  startGroup,
  connect,
}) => {
  const [group, alice, bob, carol] = await startGroup("alice", "bob", "carol");
  const unblock = blockCalls(connect, "QueryNewest");
  const removal = await alice.call("removeMembers", group, idsOf([carol]));
  const mistake = await alice.call("removeMembers", group, idsOf([bob]));
  await alice.call("send", group, "kept");
  expect(await alice.call("cancel", group, mistake.number)).toBe(true);
  await expect(alice.call("confirmed", group, mistake.number)).rejects.toThrow("send/cancelled");
  expect(await alice.call("outbox", group)).toMatchObject([
    { kind: "commit", remove: idsOf([carol]), state: "waiting" },
    { kind: "message", state: "waiting" },
  ]);
  await alice.sleep();
  unblock();
  for (const method of ["removeMembers", "addMembers"] as const) await bob.confirm(method, group, idsOf([carol]));
  await alice.wake();
  await expect(alice.call("confirmed", group, removal.number)).rejects.toThrow("send/processor-refused");
  await expect.poll(() => carol.texts()).toEqual(["kept"]);
  await alice.call("dismiss", group, removal.number);

  connect.before = (method) => method === "Publish" && Promise.reject(new ConnectError("no", Code.PermissionDenied));
  await expect(alice.confirm("send", group, "refused")).rejects.toThrow("send/backend-refused");
  const [entry, ...rest] = await alice.call("outbox", group);
  expect([Buffer.from(entry.content).toString(), entry.failure.code, rest]).toEqual([
    "refused",
    "send/backend-refused",
    [],
  ]);
  expect(await alice.call("cancel", group, entry.number)).toBe(false);
  await alice.call("dismiss", group, entry.number);
  expect(await alice.call("outbox", group)).toEqual([]);
});

test("a backlog leaves in batches, once and in order, through commits and a lost answer", async ({
  startGroup,
  connect,
}) => {
  const [group, alice, bob] = await startGroup("alice", "bob");
  const texts = Array.from({ length: 40 }, (_, number) => `message ${number}`);
  const unblock = blockCalls(connect, "QueryNewest");
  for (const text of texts.slice(0, 30)) await alice.call("send", group, text);
  await alice.call("updateKeys", group);
  for (const text of texts.slice(30)) await alice.call("send", group, text);

  const sizes: number[] = [];
  connect.before = async (method, request) => {
    if (method !== "Publish" || request.envelopes.length === 1) return;
    // Bob's commit overtakes the first batch.
    if (sizes.push(request.envelopes.length) === 1) await bob.confirm("updateKeys", group);
  };
  connect.after = (method) => {
    if (method === "Publish" && sizes.at(-1) === 10) throw new ConnectError("lost", Code.Unavailable);
  };
  unblock();
  await alice.page.evaluate(() => dispatchEvent(new Event("online")));
  await expect.poll(() => alice.call("outbox", group), { timeout: 60_000 }).toEqual([]);
  for (const member of [alice, bob]) await expect.poll(() => member.texts()).toEqual(texts);
  // The first message was prepared before the others were queued, so it leaves alone.
  expect(sizes.slice(0, 3)).toEqual([29, 29, 10]);
  expect(await bob.call("groupInfo", group)).toMatchObject({ state: "active", problem: null, missed: 0 });
});

test("a member leaves or declines, and the others commit the removal", async ({ startGroup }) => {
  test.skip(!FULL, "runs with --full");
  const [group, alice, bob, carol] = await startGroup("alice", "bob", "carol");
  await bob.confirm("leave", group);
  await carol.confirm("decline", group);
  await expect.poll(async () => idsOf((await alice.call("groupInfo", group)).members)).toEqual(idsOf([alice]));
  expect(await bob.call("groupInfo", group)).toMatchObject({ state: "left", isMember: false });
  await expect(bob.call("send", group, "too late")).rejects.toThrow("processor/not-a-member");
  expect(await carol.call("groups")).toEqual([]);
  await alice.confirm("addMembers", group, idsOf([bob]));
  await alice.confirm("send", group, "again");
  await expect.poll(() => bob.texts()).toEqual(["again"]);
});

test("a second tab has the same status and events, and nothing is stored in plaintext", async ({ open, connect }) => {
  const [alice, bob] = await Promise.all(["alice", "bob"].map(open));
  const tab = await open("bob");
  const group = await alice.call("createGroup");
  await alice.confirm("addMembers", group, idsOf([bob]));
  await expect.poll(() => tab.events()).toContain("invited by alice");
  await expect
    .poll(() => tab.page.evaluate(() => ({ ...mls.topics.status, role: mls.topics.role })))
    .toMatchObject({ role: "follower", topics: 2, complete: 2, isCaughtUp: true });
  const processing = async () => (await mls.topics.catchUp()).topics.map(({ processing }) => processing);
  await expect.poll(() => tab.page.evaluate(processing)).toEqual(["complete", "complete"]);

  await tab.confirm("send", group, "a canary that was sent");
  await expect.poll(() => alice.texts()).toHaveLength(1);
  const { serverNs } = connect.rows.at(-1).meta;
  expect(await alice.page.evaluate(() => log.at(-1).sentAtMs)).toBe(Number(serverNs / 1_000_000n));
  blockCalls(connect, "Publish");
  await tab.call("send", group, "a canary that is queued");
  const rows = await storedText(tab.page);
  expect(rows).toContain("remuda-sealed");
  for (const plaintext of ["canary", "installation", "secrets"]) expect(rows).not.toContain(plaintext);
});

test("data of release 0a58f2b is encrypted when it is opened", async ({ page, provide }) => {
  test.skip(!FULL, "runs with --full");
  const options = { writer: 0, control: true, pages: PAGES, more: SCENARIOS.mls };
  const { provider } = await restoreFixture(join(FIXTURES, "0a58f2b", "mls"), page, provide, options);
  await page.goto(`${provider.url}/release.html`);
  expect(await storedText(page)).toContain("after the removal");
  await page.evaluate(() => window.release.read("mls"));
  const rows = await storedText(page);
  for (const plaintext of ["after the removal", "unsent", "secrets"]) expect(rows).not.toContain(plaintext);
});

test("an invitation whose welcomes would be too large is refused before it is queued", async ({ open, connect }) => {
  test.skip(!FULL, "runs with --full");
  const alice = await open("alice");
  const group = await alice.call("createGroup");
  const names = Array.from({ length: 4 }, (_, index) => String(index).repeat(260_000));
  const invitees = await Promise.all(names.map((name) => ForeignMember.start(connect.url, name)));
  await expect(alice.call("addMembers", group, idsOf(invitees))).rejects.toThrow("processor/group-too-large");
  expect(await alice.call("outbox", group)).toEqual([]);
});
