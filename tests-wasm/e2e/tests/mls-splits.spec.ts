/** Removals, lost rows, restores and forged envelopes. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Group, Installation, initSync } from "../../../pkg/generated/mls/remuda_mls.js";
import { FULL } from "../../support/machine.mjs";
import { expect, idsOf, messagesOf, swallowCall, test } from "../support/mls-group.js";
import { ROOT } from "../support/root.js";
import { ForeignMember } from "../support/ts-mls.js";

test("no message is published in the epoch before a removal that the sender had not received", async ({
  startGroup,
  connect,
}) => {
  const [group, alice, bob, carol] = await startGroup("alice", "bob", "carol");
  // One message is encrypted before the removal, and its request is lost. A refused request would be repeated at once.
  const swallowed = swallowCall(connect, "Publish");
  await alice.call("send", group, "encrypted before");
  await swallowed;
  expect(await alice.call("outbox", group)).toMatchObject([{ state: "sending" }]);
  await alice.sleep();
  connect.isMuted = true;
  await bob.confirm("removeMembers", group, [carol.installation]);
  await alice.wake();
  await alice.confirm("send", group, "after waking");
  // Alice looks connected and caught up while she misses this commit.
  await bob.confirm("updateKeys", group);
  await alice.confirm("send", group, "on a silent stream");
  const epochs = messagesOf(connect, group).flatMap(({ isApplication, epoch }) => (isApplication ? [epoch] : []));
  expect(epochs).toEqual([2, 2, 3]);
});

test("a member who missed a commit is told, holds its messages, and is repaired by an invitation", async ({
  startGroup,
  connect,
}) => {
  const [group, alice, bob] = await startGroup("alice", "bob");
  await bob.sleep();
  await alice.confirm("updateKeys", group);
  const lost = messagesOf(connect, group).at(-1).row;
  await alice.confirm("send", group, "unreadable for bob");
  connect.lose((row) => row === lost);
  await bob.wake();
  await expect.poll(() => bob.events()).toEqual(expect.arrayContaining(["out-of-step", "processor/out-of-step"]));
  expect(await bob.call("groupInfo", group)).toMatchObject({
    problem: { cause: "missed-commit" },
    unheard: [alice.installation],
  });
  await bob.sync();
  expect(await bob.status()).toMatchObject({ state: "connected", isCaughtUp: false });
  const { number } = await bob.call("send", group, "held");
  await expect(bob.call("confirmed", group, number, { timeoutMs: 300 })).rejects.toThrow("processor/out-of-step");

  // Bob processes the last message with his old state before the welcome arrives.
  await bob.sleep();
  await alice.confirm("addMembers", group, [bob.installation]);
  await alice.confirm("send", group, "welcome back");
  await bob.wake();
  await expect.poll(() => bob.texts()).toEqual(["welcome back", "held"]);
  await expect.poll(() => alice.texts()).toContain("held");
  expect(await bob.call("groupInfo", group)).toMatchObject({ state: "active", problem: null });
  await expect.poll(async () => (await bob.status()).isCaughtUp).toBe(true);
});

test("a member who missed the last commit of a quiet group learns which messages nobody could read", async ({
  startGroup,
  connect,
}) => {
  const [group, alice, bob] = await startGroup("alice", "bob");
  await bob.sleep();
  await alice.confirm("updateKeys", group);
  const lost = messagesOf(connect, group).at(-1).row;
  connect.lose((row) => row === lost);
  await bob.wake();
  const { number } = await bob.call("send", group, "unreadable");
  const unread = { first: number, last: number };
  await expect.poll(() => bob.call("groupInfo", group)).toMatchObject({ state: "out-of-step", unread });
  await expect(bob.call("confirmed", group, number)).rejects.toThrow("processor/out-of-step");

  await alice.confirm("addMembers", group, [bob.installation]);
  await expect.poll(() => bob.call("groupInfo", group)).toMatchObject({ state: "active", unread });
  await expect(bob.call("confirmed", group, number)).rejects.toThrow("processor/out-of-step");
  await bob.confirm("send", group, "again");
  await expect.poll(() => alice.texts()).toEqual(["again"]);
});

test("forged envelopes, welcome pointers and key packages block nothing", async ({ startGroup, connect }) => {
  test.skip(!FULL, "runs with --full");
  const [group, alice, bob] = await startGroup("alice", "bob");
  const outsider = await ForeignMember.start(connect.url, "outsider");
  const data = Buffer.from(messagesOf(connect, group)[0].data);
  data.writeBigUInt64BE(99n, 21);
  await outsider.publish("groupMessage", { data });
  const value = { installationKey: Buffer.from(bob.installation, "hex"), welcomePointer: Buffer.of(1) };
  await outsider.publish("welcomeMessage", { version: { case: "welcomePointer", value } });
  expect(await bob.rejections(`01${bob.installation}`)).toEqual([6]);
  await alice.confirm("send", group, "after the junk");
  await expect.poll(() => bob.texts()).toEqual(["after the junk"]);
  const keyPackageTlsSerialized = Buffer.from((await outsider.newest(`03${bob.installation}`)).keyPackageTlsSerialized);
  keyPackageTlsSerialized[keyPackageTlsSerialized.length - 1] ^= 1;
  await outsider.publish("keyPackage", { keyPackageTlsSerialized });
  await alice.confirm("addMembers", await alice.call("createGroup"), idsOf([bob]));
  await expect.poll(() => bob.call("groups")).toHaveLength(2);
  for (const member of [alice, bob])
    expect(await member.call("groupInfo", group)).toMatchObject({ state: "active", problem: null });
});

test("messages and invitations arrive after a restore, and a lost commit is reported", async ({
  startGroup,
  connect,
}) => {
  const [group, alice, bob] = await startGroup("alice", "bob");
  const restore = connect.backup();
  for (const text of ["lost 1", "lost 2"]) await alice.confirm("send", group, text);
  await alice.confirm("addMembers", await alice.call("createGroup"), [bob.installation]);
  await bob.sync();
  await bob.sleep();
  restore();
  // The new rows reuse the sequence ids that Bob's cursors have passed.
  const other = await alice.call("createGroup");
  await alice.confirm("addMembers", other, [bob.installation]);
  for (const text of ["new 1", "new 2"]) await alice.confirm("send", group, text);
  await bob.wake();
  await bob.sync();
  await expect.poll(() => bob.texts()).toEqual(["lost 1", "lost 2", "new 1", "new 2"]);
  expect(await bob.call("groups")).toContain(other);

  await bob.sleep();
  const restoreAgain = connect.backup();
  await alice.confirm("updateKeys", group);
  restoreAgain();
  await expect.poll(() => alice.call("groupInfo", group)).toMatchObject({ problem: { cause: "lost-commit" } });
  await bob.wake();
  await expect.poll(() => bob.call("groupInfo", group)).toMatchObject({ state: "out-of-step" });
});

test("a lost welcome is visible and can be sent again, and a forgotten group needs a new one", async ({
  open,
  connect,
}) => {
  test.skip(!FULL, "runs with --full");
  const [alice, bob] = await Promise.all(["alice", "bob"].map(open));
  const isWelcome = ({ envelope }) => envelope.payload.case === "welcomeMessage";
  await bob.sleep();
  const group = await alice.call("createGroup");
  await alice.confirm("addMembers", group, idsOf([bob]));
  connect.lose(isWelcome);
  await bob.wake();
  expect((await alice.call("groupInfo", group)).unheard).toEqual(idsOf([bob]));
  await alice.confirm("addMembers", group, idsOf([bob]));
  await expect.poll(() => bob.events()).toContain("invited by alice");

  await bob.call("forget", group);
  // Installing the old welcome again would reuse its keys.
  const [replayed] = connect.rows.filter(isWelcome);
  connect.lose(isWelcome);
  await (await ForeignMember.start(connect.url, "outsider")).publish("welcomeMessage", replayed.envelope.payload.value);
  expect(await bob.rejections(`01${bob.installation}`)).toEqual(["stale-welcome"]);
  expect(await bob.call("groups")).toEqual([]);
  await alice.confirm("addMembers", group, idsOf([bob]));
  await bob.sync();
  await bob.confirm("send", group, "back");
  await expect.poll(() => alice.texts()).toEqual(["back"]);
  expect((await alice.call("groupInfo", group)).unheard).toEqual([]);
});

test("a sender stays readable after 1,100 of its messages expired unread", async ({ open, connect }) => {
  test.skip(!FULL, "runs with --full");
  initSync({ module: readFileSync(join(ROOT, "pkg/generated/mls/remuda_mls_bg.wasm")) });
  const [bob, backend] = await Promise.all([open("bob"), ForeignMember.start(connect.url, "outsider")]);
  const keys = Installation.generateKeys();
  const installation = Buffer.from(keys.subarray(0, 32)).toString("hex");
  const signer = new Installation(Buffer.from("sender"), keys);
  const { bytes, secrets } = signer.keyPackage();
  await backend.publish("keyPackage", { keyPackageTlsSerialized: bytes });
  await bob.confirm("addMembers", await bob.call("createGroup"), [installation]);
  const welcome = (await backend.newest(`01${installation}`)).version.value.data;
  const sender = Group.load(Installation.join(secrets, welcome).state);
  for (let count = 0; count < 1_100; count++) sender.encrypt(signer, Buffer.from("expired"));
  await backend.publish("groupMessage", { data: sender.encrypt(signer, Buffer.from("new")) });
  await expect.poll(() => bob.texts()).toEqual(["new"]);
});
