import { join } from "node:path";
import { Code, ConnectError } from "@connectrpc/connect";
import { FULL } from "../../support/machine.mjs";
import { MortalBrowser } from "../support/browser.js";
import { BrowserMember } from "../support/mls.js";
import { BACKENDS, expect, test } from "../support/topic-test.js";
import { ForeignMember } from "../support/ts-mls.js";

// The other tests in this file use Connect.
for (const kind of FULL ? BACKENDS : BACKENDS.slice(0, 1)) {
  test(`ts-mls joins, adds, proposes and commits: ${kind}`, async ({ page, context, site, startBackend }) => {
    const { url, endpoint } = await startBackend(kind);
    const alice = await BrowserMember.open(page, site, endpoint, "alice");
    const bob = await BrowserMember.open(await context.newPage(), site, endpoint, "bob");
    const carol = await ForeignMember.start(url, "carol");
    // One id is a prefix of the other, and their rows must stay apart.
    const short = await alice.call("createGroup", { id: "07".repeat(16) });
    const group = await alice.call("createGroup", { id: "07".repeat(32) });
    await alice.confirm("send", short, "elsewhere");
    await alice.confirm("addMembers", group, [carol.installation]);
    await carol.join();
    await carol.send("before bob");
    await carol.commit(bob.installation, true);
    await bob.sync();
    await bob.confirm("updateKeys", group);
    await carol.proposeRemoval(bob.installation);
    await bob.sync();
    await bob.confirm("send", group, "with a proposal pending");
    await carol.commit();
    await alice.confirm("send", group, "without bob");
    await bob.sync();
    await expect(bob.call("send", group, "refused")).rejects.toThrow("processor/not-a-member");
    await alice.confirm("addMembers", group, [bob.installation]);
    // One commit removes Bob and adds him again.
    await bob.sync();
    await bob.call("publishKeyPackage", { rotate: true });
    await carol.proposeRemoval(bob.installation);
    await carol.commit(bob.installation);
    await carol.send("bob is back");
    const all = ["before bob", "with a proposal pending", "without bob", "bob is back"];
    expect(carol.texts).toEqual(all);
    await expect.poll(() => alice.texts()).toEqual(["elsewhere", ...all]);
    await expect.poll(() => bob.texts()).toEqual([all[1], all[3]]);
    expect((await alice.changes()).slice(-4)).toEqual(["+1 -0", "+0 -1", "+1 -0", "+1 -1"]);
  });
}

test("competing commits both take effect, and a refused send burns its generation", async ({
  page,
  context,
  site,
  connect,
}) => {
  const alice = await BrowserMember.open(page, site, connect.url, "alice");
  const bob = await BrowserMember.open(await context.newPage(), site, connect.url, "bob");
  const [carol, dave, erin] = await Promise.all(
    ["carol", "dave", "erin"].map((name) => ForeignMember.start(connect.url, name)),
  );
  const group = await alice.call("createGroup");
  await alice.confirm("addMembers", group, [bob.installation, carol.installation]);
  await Promise.all([bob.sync(), carol.join()]);

  const held: (() => void)[] = [];
  const isGroupMessage = (request) => request.envelopes?.[0].payload.case === "groupMessage";
  connect.before = (_, request) =>
    isGroupMessage(request) && held.length < 2 && new Promise<void>((release) => held.push(release));
  const commits = [
    alice.confirm("addMembers", group, [dave.installation]),
    bob.confirm("addMembers", group, [erin.installation]),
  ];
  await expect.poll(() => held.length).toBe(2);
  for (const release of held) release();
  await Promise.all(commits);
  expect(await alice.rejections(group)).toEqual([2]);

  connect.before = (_, request) =>
    isGroupMessage(request) && Promise.reject(new ConnectError("no", Code.InvalidArgument));
  await expect(alice.confirm("send", group, "refused")).rejects.toThrow("send/backend-refused");
  await expect(alice.confirm("removeMembers", group, [bob.installation])).rejects.toThrow("send/backend-refused");
  connect.before = () => undefined;
  const secondTab = await BrowserMember.open(await context.newPage(), site, connect.url, "alice");
  await secondTab.confirm("send", group, "to all five");
  await secondTab.confirm("updateKeys", group);
  await Promise.all([dave.join(), erin.join()]);
  for (const member of [carol, dave, erin]) {
    await member.sync();
    expect(member.texts).toEqual(["to all five"]);
  }
  expect((await alice.call("groupInfo", group)).members).toHaveLength(5);
  for (const { request } of connect.calls.filter(({ request }) => isGroupMessage(request)))
    await carol.audit(request.envelopes[0].payload.value.data);
  expect(carol.generations.size).toBe(7);
});

test("bad credentials, envelopes and arguments are refused, and the group continues", async ({
  page,
  context,
  site,
  connect,
}) => {
  const open = (identity: string, options = {}) => BrowserMember.open(page, site, connect.url, identity, options);
  await expect(open("alice", { policy: "{ checkCredential: async () => true }" })).rejects.toThrow("synchronously");
  const alice = await open("alice");
  const guest = await BrowserMember.open(await context.newPage(), site, connect.url, "guest");
  const [carol, mallory] = await Promise.all(
    ["carol", "mallory"].map((name) => ForeignMember.start(connect.url, name)),
  );
  const group = await alice.call("createGroup");
  await expect(alice.call("addMembers", group, [mallory.installation])).rejects.toThrow("processor/not-allowed");
  await expect(alice.call("addMembers", group, ["ab".repeat(32)])).rejects.toThrow("processor/no-key-package");
  await expect(alice.call("addMembers", group, ["guest"])).rejects.toThrow("64 hex digits");
  await expect(alice.call("removeMembers", group, [alice.installation])).rejects.toThrow("cannot remove itself");
  await expect(alice.call("send", group, "x".repeat(1_000_001))).rejects.toThrow("1000001 bytes");

  // The guest replaces its key package while the invitation is on its way.
  connect.before = (_, { envelopes }) =>
    envelopes?.[0].payload.case === "welcomeMessage" && guest.call("publishKeyPackage", { rotate: true });
  await alice.confirm("addMembers", group, [guest.installation, carol.installation]);
  connect.before = () => undefined;
  await Promise.all([guest.sync(), carol.join()]);
  await expect(guest.call("removeMembers", group, [alice.installation])).rejects.toThrow("processor/not-allowed");
  const welcome = structuredClone(await carol.newest(`01${guest.installation}`));
  welcome.version.value.welcomeMetadata[7] -= 1;
  await carol.publish("welcomeMessage", welcome);
  expect(await guest.rejections(`01${guest.installation}`)).toEqual([5]);

  await carol.send("genuine");
  const { data } = await carol.newest(group);
  await carol.commit(mallory.installation);
  await carol.publish("groupMessage", { data: data.subarray(0, 40) });
  await carol.publish("groupMessage", { data: data.map((byte, at) => (at === 40 ? ~byte : byte)) });
  await guest.confirm("send", group, "still here");
  expect(await alice.rejections(group)).toEqual([4, 1, 3]);
  await expect.poll(() => alice.texts()).toEqual(["genuine", "still here"]);
  await expect(open("eve", { user: "alice" })).rejects.toThrow("another identity");
});

const [KILLS, PER_ROUND] = FULL ? [20, 50] : [2, 12];

test(`three members exchange ${KILLS * PER_ROUND} messages through ${KILLS} browser kills`, async ({
  site,
  connect,
  programs,
}) => {
  test.setTimeout(KILLS * 60_000);
  const browsers: MortalBrowser[] = [];
  const start = async (index: number) => {
    browsers[index] = await MortalBrowser.start(join(programs.folder, `profile-${index}`));
    return BrowserMember.open(await browsers[index].context.newPage(), site, connect.url, `member ${index}`);
  };
  try {
    const members = [await start(0), await start(1)];
    const carol = await ForeignMember.start(connect.url, "carol");
    const visitor = await ForeignMember.start(connect.url, "visitor");
    const group = await members[0].call("createGroup");
    await members[0].confirm("addMembers", group, [members[1].installation, carol.installation]);
    await Promise.all([members[1].sync(), carol.join()]);
    const sent: string[] = [];
    let interrupted = 0;
    for (let round = 0; round < KILLS; round++) {
      const victim = round % 2;
      const send = async (sender: number) => {
        for (let index = sender; index < PER_ROUND; index += 3) {
          const text = `${sender}: ${round}.${index}`;
          await (sender === 2 ? carol.send(text) : members[sender].call("send", group, text));
          sent.push(text);
        }
      };
      const others = Promise.all([send(2), send(1 - victim)]);
      await send(victim);
      // One member makes all changes, so each one adds or removes the visitor.
      if (victim === 0)
        await members[0].call(round % 4 ? "removeMembers" : "addMembers", group, [visitor.installation]);
      interrupted += Number((await members[victim].call("queued", group)).length > 0);
      await browsers[victim].kill();
      browsers[victim] = undefined;
      members[victim] = await start(victim);
      await others;
    }
    const progress = () => carol.sync().then(() => [carol.texts.length, Number(carol.state.groupContext.epoch)]);
    await expect.poll(progress, { timeout: KILLS * 30_000 }).toEqual([KILLS * PER_ROUND, 1 + KILLS / 2]);
    const bySender = (texts: string[]) => [..."012"].map((sender) => texts.filter((text) => text[0] === sender));
    expect(bySender(carol.texts)).toEqual(bySender(sent));
    for (const member of members) await expect.poll(() => member.texts()).toEqual(carol.texts);
    expect(carol.generations.size).toBeGreaterThan(sent.length);
    console.log(
      `${carol.generations.size} ciphertexts with distinct generations; ${interrupted} kills with sends queued`,
    );
  } finally {
    for (const browser of browsers) await browser?.kill();
  }
});
