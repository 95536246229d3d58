/** A copy encrypts all records under one key. A device with `history: false` must not read more through it than before. */
import type { Remuda } from "remuda";
import type { CreateStreamOptions, MigrateOptions, StreamAdmin } from "remuda/admin";
import type { Device } from "../support/device.js";
import { follow, openDocument, type Page, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const SEALED = "encryption/no-key";

/** Alice has written "old". Erin, Frank and Gina get no history. */
async function start(world: World, options: Partial<CreateStreamOptions> = {}) {
  const kind = { encrypted: true, authors: true, ...options };
  const team = await startTeam(world, kind);
  const { createStream, migrateStream, recoverStream } = team.server.imports.admin;
  for (const user of ["erin", "frank", "gina"]) team.rights[user] = { history: false };
  let targets = 0;
  const createTarget = (): Promise<StreamAdmin> => createStream({ ...team.owner, ...kind, name: `next ${++targets}` });
  const browsers: Record<string, Device> = {};

  /** Each user has one browser, which keeps its keys between visits. */
  async function visit(user: string) {
    browsers[user] ??= team.device(user);
    const tab = browsers[user].open();
    const client = await tab.imports.remuda.connect("/access");
    const open = (): Page => openDocument(tab.imports, client);
    return { tab, client, open, [Symbol.asyncDispose]: () => tab.close() };
  }

  async function write(user: string, text: string): Promise<void> {
    await using page = await visit(user);
    await put(page.client, text);
  }

  async function expectTexts(client: Remuda, expected: string[]): Promise<void> {
    const { texts } = follow(client, "chat", { from: "start" });
    await world.eventually(() => expect(texts).toEqual(expected));
  }

  async function expectRead(user: string, expected: string[]): Promise<void> {
    await using page = await visit(user);
    await expectTexts(page.client, expected);
  }

  async function migration(more: Partial<MigrateOptions> = {}): Promise<void> {
    const to = more.to ?? (await createTarget());
    await migrateStream({ from: team.admin, to, redirect: () => Object.assign(team, { admin: to }), ...more });
  }

  async function recovery(): Promise<void> {
    team.admin = (await recoverStream({ ...team.owner, confirm: () => true })).stream;
  }

  /** A device that calls `access` itself. */
  async function deviceOf(user: string) {
    const { generateHolderKey, generateMemberKey, connect } = team.node.imports.remuda;
    const [holder, member] = [await generateHolderKey(), await generateMemberKey()];
    const request = { user, holderKey: holder.publicKey, memberKey: member.publicKey };
    return {
      enrol: (): Promise<void> => team.admin.addMember(request),
      async generations(stream = team.admin): Promise<string[]> {
        const { dataKeys } = await stream.access({ ...request, ...team.rights[user] });
        return dataKeys.map(({ generation }) => generation);
      },
      /** The client has its keys only from the key stream. */
      async followKeys(): Promise<Remuda> {
        const answer = await team.admin.access({ ...request, user: "alice", memberKey: spare.publicKey });
        const keyStream = { memberKey: member, grant: Buffer.from(answer.keyGrant, "hex") };
        const own = { signer: holder.privateKey, allowLoopback: true, laneNames: true, dataKeys: undefined };
        const client = await connect({ ...answer, ...own, grant: Buffer.from(answer.grant, "hex"), keyStream });
        // The key stream does not announce its end.
        await world.sleep(5_000);
        return client;
      },
    };
  }

  const spare = await team.node.imports.remuda.generateMemberKey();
  const activeKey = async (): Promise<bigint> => (await team.admin.read()).stream.encryptionGeneration;
  await write("alice", "old");
  const helpers = { createTarget, visit, write, expectTexts, expectRead, deviceOf, activeKey };
  return Object.assign(team, helpers, { migration, recovery });
}

for (const move of ["recovery", "migration"] as const) {
  for (const streamClass of ["fast", "standard"] as const) {
    test(`devices that join after the ${move} of a ${streamClass} stream read none of the copy`, async (world) => {
      const team = await start(world, { class: streamClass });
      await team.admin.revokeGrants();
      await team[move]();
      expect(await team.activeKey(), "no device needs a new key yet").toBe(0n);
      const alice = await team.visit("alice");
      await Promise.all(["erin", "frank"].map((user) => team.expectRead(user, [SEALED])));
      await put(alice.client, "new");
      await team.write("gina", "reply");
      await team.expectRead("gina", [SEALED, "new", "reply"]);
      await team.expectRead("bob", ["old", "new", "reply"]);
      expect([await team.activeKey(), team.errors], "one rotation serves all").toEqual([1n, []]);
    });

    test(`a device that joined before the ${move} of a ${streamClass} stream gains nothing, and misses nothing new`, async (world) => {
      const team = await start(world, { class: streamClass });
      await team.admin.revokeGrants();
      await team.write("erin", "hello");
      await team.expectRead("erin", [SEALED, "hello"]);
      await team[move]();
      await team.write("alice", "while away");
      await team.write("erin", "back");
      await using erin = await team.visit("erin");
      const { texts } = follow(erin.client, "chat", { from: "start" });
      await world.eventually(() => expect(texts.slice(-2)).toEqual(["while away", "back"]));
      expect(texts).not.toContain("old");
      await team.expectRead("bob", ["old", "hello", "while away", "back"]);
      expect([await team.activeKey(), team.errors]).toEqual([1n, []]);
    });
  }

  test(`a device that had every key keeps the whole copy after each ${move}`, async (world) => {
    const team = await start(world);
    const [early, late, other] = await Promise.all(["erin", "erin", "frank"].map(team.deviceOf));
    expect(await early.generations()).toEqual(["0"]);
    await team.admin.revokeGrants();
    expect(await late.generations()).toEqual(["1"]);
    for (const _ of [1, 2]) {
      await team[move]();
      const keys = await Promise.all([early, late, other].map((device) => device.generations()));
      expect(keys).toEqual([["0", "1"], ["1"], ["1"]]);
    }
  });

  for (const joins of ["before", "after"]) {
    test(`a device that is enrolled again reads the whole copy, if one without history joins ${joins} the ${move}`, async (world) => {
      const team = await start(world, { class: "standard", authors: false });
      const [bot, limited, lost] = await Promise.all(["bot", "frank", "carol"].map(team.deviceOf));
      await Promise.all([bot.enrol(), lost.enrol()]);
      await team.admin.revokeGrants();
      if (joins === "before") await limited.generations().then(limited.enrol);
      await team[move]();
      if (joins === "before") await limited.enrol();
      await team.expectRead("erin", [SEALED]);
      await bot.enrol();
      await team.write("alice", "new");
      await team.expectTexts(await bot.followKeys(), ["old", "new"]);
      await team.expectTexts(await limited.followKeys(), [SEALED, joins === "before" ? "new" : SEALED]);
      const { texts } = follow(await lost.followKeys(), "chat", { from: "start" });
      await world.eventually(() => expect(texts[1], "a device that is not enrolled again").toBe(SEALED));
    });
  }

  test(`a device without history keeps its document through a ${move}, and never gets deleted text`, async (world) => {
    const team = await start(world);
    let alice = await team.visit("alice");
    let original = alice.open();
    await original.whenSynced;
    await original.type("secret").whenDurable();
    original.doc.getText().delete(0, 6);
    await original.type("plan").whenArchived();
    await team.admin.revokeGrants();
    await original.type(" A").whenArchived();
    let erin = await team.visit("erin");
    await erin.open().whenSynced;
    await Promise.all([alice.tab.close(), erin.tab.close()]);

    await team[move]();
    erin = await team.visit("erin");
    const page = erin.open();
    await world.eventually(() => expect(page.text).toBe("plan A"));
    await page.type(", B").whenDurable();
    await world.eventually(() => expect(page.historyError?.code).toBe(SEALED));
    // Either a writer with history or the owner publishes a snapshot under the new key.
    if (move === "recovery") await team.server.imports.keeper.restoreDocument(team.admin, "page");
    else (await team.visit("bob")).open();
    await world.eventually(() => expect(page.synced).toBe(true));
    alice = await team.visit("alice");
    original = alice.open();
    await world.eventually(() => expect(original.text).toBe("plan A, B"));
    const newcomer = (await team.visit("frank")).open();
    await newcomer.whenSynced;
    expect(newcomer.text).toBe("plan A, B");
    const { document: lane } = await erin.tab.imports.yjs.lanesOf(erin.client, "page");
    const { texts } = follow(await team.join("gina"), lane, { from: "start" });
    await world.eventually(() => expect(texts.at(-1)).toContain(", B"));
    expect(texts.join()).not.toContain("secret");
  });

  test(`the successor of a ${move} by release 0.7.0 rotates once for a new device`, async (world) => {
    const team = await start(world);
    await team[move]();
    const { rows } = team.owner.state;
    const { firstKeyAfterCopy, ...earlier } = JSON.parse(rows.get(team.admin.streamId));
    rows.set(team.admin.streamId, JSON.stringify(earlier));
    await team.expectRead("erin", [SEALED]);
    await team.expectRead("frank", [SEALED]);
    await team.expectRead("bob", ["old"]);
    expect(await team.activeKey()).toBe(1n);
  });
}

test("a device that asks a migration's target before or during the copy gets no key of it", async (world) => {
  const team = await start(world);
  const [to, before, during] = await Promise.all([team.createTarget(), team.deviceOf("erin"), team.deviceOf("frank")]);
  expect(await before.generations(to)).toEqual(["0"]);
  const answers: string[] = [];
  const copy = async (_: Remuda, target: Remuda): Promise<void> => {
    await put(target, "old");
    for (const device of [before, during]) answers.push(await refusal(device.generations(to)));
  };
  await team.migration({ to, copy });
  expect(answers.map((answer) => answer.split(":")[0])).toEqual(["admin/migrating", "admin/migrating"]);
  expect([await before.generations(), await during.generations()]).toEqual([["2"], ["2"]]);
  await team.expectTexts(await before.followKeys(), [SEALED]);
  await team.expectRead("bob", ["old"]);
});

test("the target of a cancelled migration gives no key of its partial copy, or of the next one", async (world) => {
  const team = await start(world);
  const [to, device] = await Promise.all([team.createTarget(), team.deviceOf("erin")]);
  const stop = new AbortController();
  const onProgress = ({ step }): unknown => step === "verify" && stop.abort();
  expect(await refusal(team.migration({ to, onProgress, signal: stop.signal }))).not.toBe("accepted");
  await world.eventually(() => expect(team.owner.state.get(team.admin.streamId)).not.toContain("copyLease"));
  await team.server.imports.admin.cancelMigration(team.admin);
  expect(await device.generations(to)).toEqual(["1"]);
  await team.write("alice", "later");
  await team.migration({ to });
  expect(await device.generations()).toEqual(["3"]);
  await team.expectRead("erin", [SEALED, SEALED]);
  await team.expectRead("bob", ["old", "later"]);
});

test("a server without the operator token refuses only the new device, until the owner has rotated", async (world) => {
  const team = await start(world);
  await team.recovery();
  const owner = team.admin;
  team.admin = await team.server.imports.admin.openStream({ ...team.owner, context: owner.context });
  const device = await team.deviceOf("erin");
  expect(await refusal(device.generations())).toMatch(/^admin\/operator-token.*remuda stream revoke/);
  await team.expectRead("bob", ["old"]);
  await owner.revokeGrants();
  expect(await device.generations()).toEqual(["1"]);
});
