/** Readers enforce rights. An accomplice appends what its signer may not, which a dishonest provider would do too. */

import { cpSync, rmSync } from "node:fs";
import type { Remuda } from "remuda";
import { pack } from "../../../pkg/src/documents/content.js";
import { encode, UPDATE } from "../../../pkg/src/documents/message.js";
import { uncheckedGrant } from "../../support/unchecked-grant.mjs";
import { forge } from "../support/forgery.js";
import { type OwnedTeam, startOwned } from "../support/owner.js";
import { follow, openDocument, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

type Class = "fast" | "standard";

const start = async (world: World, kind: Class = "fast", encrypted = true) =>
  Object.assign(await startOwned(world, { class: kind, encrypted, authors: true }), { class: kind });
type Team = Awaited<ReturnType<typeof start>>;

/** A client that neither signs nor checks, with the grant of a new device of `user`. */
async function rawClient(team: Team, user = "accomplice"): Promise<Remuda> {
  const { context, streamId, nodes, endpoints, grant, key, dataKeys } = (await team.join(user)).setup.options;
  const options = {
    context,
    streamId,
    grant: uncheckedGrant(grant, team.owner.keys),
    node: nodes,
    endpoint: endpoints,
    signer: key,
    class: team.class,
  };
  const keys = dataKeys && { dataKeys };
  return team.node.imports.remuda.connect({ ...options, ...keys, allowLoopback: true, laneNames: true });
}

/** Signs with the device's key, and keeps doing so after the device has gone offline. */
async function signerOf(remuda: Remuda) {
  const answer = { streamId: remuda.session.streamId, authors: await remuda.session.authors.source.current() };
  return (lane: string, messageId: string, kind: number, content: Uint8Array): Uint8Array =>
    forge(answer, remuda.setup.options.key, { lane, messageId, kind, content });
}

let lastId = 0;
async function smuggle(team: Team, sign: Awaited<ReturnType<typeof signerOf>>, text: string, name = "chat") {
  const [accomplice, messageId] = [await rawClient(team), (++lastId).toString(16).padStart(64, "0")];
  const payload = sign(await accomplice.lane(name), messageId, 0, Buffer.from(text));
  await (await accomplice.append({ lane: name, messageId, payload })).durable;
  await accomplice.close();
}

/** The lane's records as "author: text", with the verdict in place of a missing author. */
async function history(remuda: Remuda, lane = "chat"): Promise<string[]> {
  const subscription = remuda.subscribe({ lanes: [lane], from: "start" });
  await subscription.caughtUp();
  const items = (await subscription.read(0, 1 << 20)).filter(({ record }) => record === "application");
  return items.map((item) => `${item.author ?? item.authorship}: ${new TextDecoder().decode(item.payload)}`);
}

for (const kind of ["fast", "standard"] as const) {
  test(`${kind}: a record counts only where its signer could write, also after a recovery`, async (world) => {
    const team = await start(world, kind);
    const { recoverStream } = team.server.imports.admin;
    Object.assign(team.rights, { victor: { role: "viewer" }, gus: { lanes: ["guests"] } });
    await put(await team.join("alice"), "hello", "guests");
    const [victor, gus, mallory, early] = await Promise.all(
      ["victor", "gus", "mallory", "early"].map((it) => team.join(it)),
    );
    const [asVictor, asGus, asMallory] = await Promise.all([victor, gus, mallory].map(signerOf));
    await put(mallory, "editor");
    await smuggle(team, asVictor, "viewer");
    await smuggle(team, asGus, "outside");
    await smuggle(team, asGus, "inside", "guests");
    expect(await history(early)).toEqual(["mallory: editor", "removed: viewer", "removed: outside"]);

    team.rights.victor = { role: "editor" };
    await victor.renew();
    await put(victor, "promoted");
    // Mallory never asks the endpoint again.
    await mallory.close();
    team.rights.mallory = { role: "viewer" };
    await team.admin.revokeGrants();
    await smuggle(team, asMallory, "downgraded");
    await put(victor, "renewed");

    const all = ["mallory: editor", "removed: viewer", "removed: outside", "victor: promoted", "removed: downgraded"];
    const expected = [...all, "victor: renewed"];
    await world.eventually(async () => expect(await history(early)).toEqual(expected));
    const late = await team.join("late");
    expect([await history(late), await history(late, "guests")]).toEqual([expected, ["alice: hello", "gus: inside"]]);

    await recoverStream({ ...team.owner, confirm: () => true });
    const copied = expected.filter((line) => !line.startsWith("removed"));
    expect([await history(await team.join("last")), team.errors]).toEqual([copied, []]);
  });

  test(`${kind}: a message keeps its signed date in a repeat and in a recovery`, async (world) => {
    const team = await start(world, kind);
    const chat = await (await team.join("alice")).messages("chat");
    await (await chat.append("default id")).durable;
    const own = { lane: "chat", payload: '"own id"', messageId: "12".repeat(32) };
    await (await (await team.join("alice")).append(own)).durable;
    const writtenAtMs = world.now;
    await world.sleep(30_000);

    async function lastTwo(): Promise<unknown[]> {
      const shown = [];
      for await (const { author, data, createdAt } of await (await team.join("bob")).messages("chat", {
        from: { last: 2 },
      }))
        if (shown.push([author, data, Number(createdAt) <= writtenAtMs]) === 2) return shown;
    }
    async function repeat(): Promise<void> {
      const mallory = await rawClient(team);
      const subscription = mallory.subscribe({ lanes: ["chat"], from: "start" });
      await subscription.caughtUp();
      const records = (await subscription.read(0, 1 << 20)).filter(({ record }) => record === "application");
      // `append` would take a copied record with these bytes for its own.
      await put(mallory, "connected", "side");
      for (const { payload, messageId } of records.slice(0, 2))
        await mallory.send({ lane: "chat", payload, messageId });
      await put(mallory, "durable", "side");
    }
    const expected = [
      ["alice", "default id", true],
      ["alice", "own id", true],
    ];
    await repeat();
    expect(await lastTwo()).toEqual(expected);
    await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true });
    expect(await history(await team.join("carol"))).toEqual(['alice: "default id"', 'alice: "own id"']);
    await repeat();
    expect(await lastTwo()).toEqual(expected);
  });
}

test("an append that waits offline through two revocations counts", async (world) => {
  const team = await start(world, "standard");
  const device = team.device("alice");
  const alice = await device.open().imports.remuda.connect("/access");
  await put(alice, "before");
  device.setOnline(false);
  const ticket = await alice.append({ lane: "chat", payload: "offline" });
  await team.admin.revokeGrants();
  await team.admin.revokeGrants();
  const bob = await team.join("bob");
  expect(await history(bob)).toEqual(["alice: before"]);
  device.setOnline(true);
  await ticket.durable;
  await world.eventually(async () => expect(await history(bob)).toEqual(["alice: before", "alice: offline"]));
});

for (const reloads of [false, true])
  test(`a page that cannot renew reads nothing once its grant has run out, ${reloads ? "after" : "without"} a reload`, async (world) => {
    const team = await startTeam(world, { encrypted: true, authors: true });
    team.rights.alice = { ttlMs: 10_000 };
    const mallory = await team.join("mallory");
    const [plan, notes] = ["plan", "notes"].map((room) => team.open(mallory, room).type("Before."));
    await Promise.all([plan.whenDurable(), notes.whenDurable(), put(mallory, "before")]);
    async function visit(tab) {
      const remuda = await tab.imports.remuda.connect("/access", { token: "alice" });
      const open = (room: string) => openDocument(tab.imports, remuda, room);
      return { remuda, open, plan: open("plan"), ...follow(remuda, "chat", { from: "start" }) };
    }
    const tab = team.device("alice").open();
    let alice = await visit(tab);
    await world.eventually(() => expect([alice.texts, alice.plan.text]).toEqual([["before"], "Before."]));

    // The provider stalls the owner, so Alice cannot learn of a removal. It accepts her grant for another minute.
    team.portal = 503;
    await world.sleep(15_000);
    if (reloads) alice = await visit(await tab.reload());
    await Promise.all([plan.type(" After.").whenDurable(), notes.type(" After.").whenDurable(), put(mallory, "after")]);
    const unopened = alice.open("notes");
    await world.sleep(20_000);
    const shown = () => [alice.texts.includes("after"), alice.plan.text, unopened.text];
    expect([...shown(), alice.remuda.status.connection]).toEqual([false, "Before.", "", "connecting"]);

    team.portal = 0;
    await world.eventually(() => expect(shown()).toEqual([true, "Before. After.", "Before. After."]));
  });

test("rights outlast an older backup of the owner's state", async (world) => {
  const team = await start(world, "standard");
  const [{ state }, backup] = [team.owner, `${team.owner.state}.backup`];
  team.rights.victor = { role: "viewer" };
  const victor = await team.join("victor");
  cpSync(state, backup, { recursive: true });
  team.rights.victor = { role: "editor" };
  await victor.renew();
  await put(victor, "promoted");
  await victor.close();
  rmSync(state, { recursive: true });
  cpSync(backup, state, { recursive: true });
  expect(await history(await team.join("bob"))).toEqual(["victor: promoted"]);
});

/** A snapshot that adds `text` to the document, at the stream's current checkpoint. It is signed, but has no stamp. */
async function forgedSnapshot(team: Team, user: string, text: string): Promise<Uint8Array> {
  const { Y, yjs } = team.node.imports;
  const [member, doc] = [await team.join(user), new Y.Doc()];
  doc.getText().insert(0, text);
  const { document: lane } = await yjs.lanesOf(member, "plan");
  const content = pack([[encode(UPDATE, [], Y.encodeStateAsUpdate(doc)), 0]]);
  const signed = (await signerOf(member))(lane, "0".repeat(64), 2, content);
  await member.close();
  const accomplice = await rawClient(team);
  await put(accomplice, "connected", "other");
  const { worker } = accomplice;
  const { checkpoint, generation } = await worker.call("heads", [{ lanes: [] }]);
  return worker.call("sealSnapshot", [lane, checkpoint.receipt, signed, generation]);
}

/** A new reader that is given `file` as the document's snapshot. */
async function readWith(team: OwnedTeam, file: Uint8Array): Promise<unknown[]> {
  const [snapshots, errors] = [{ get: async () => file, put: async () => undefined }, []];
  const remuda = await team.join("carol");
  const page = team.open(remuda, "plan", { snapshots });
  page.on("connection-error", ({ code }) => errors.push(code));
  await page.whenSynced;
  await remuda.close();
  return [page.text, errors];
}

/** More records than a reader replays, so it asks for a snapshot. */
async function moveOn(team: Team): Promise<void> {
  const alice = await team.join("alice");
  const append = async () => (await alice.append({ lane: "chat", payload: "x", ordered: false })).durable;
  await Promise.all(Array.from({ length: 300 }, append));
}

for (const [who, end] of [
  ["a viewer", async () => undefined],
  ["a member of other lanes", async () => undefined],
  ["a downgraded editor", ({ admin }: Team) => admin.revokeGrants()],
  ["a removed member", ({ admin }: Team) => admin.removeMember("mallory")],
] as const) {
  test(`a snapshot that ${who} signs for an old checkpoint is refused`, async (world) => {
    const team = await start(world);
    team.rights.mallory = { "a viewer": { role: "viewer" }, "a member of other lanes": { documents: ["own"] } }[who];
    const alice = await team.load(await team.join("alice"));
    await alice.type("true").whenArchived();
    const file = await forgedSnapshot(team, "mallory", "false");
    await end(team);
    await moveOn(team);
    expect(await readWith(team, file)).toEqual(["true", ["client/author-rejected"]]);
  });
}

test("a removed member's own snapshot stays valid, and needs no request of its own", async (world) => {
  const team = await start(world);
  const files: Uint8Array[] = [];
  const snapshots = { get: async () => null, put: async (_, file) => void files.push(file) };
  const bob = await team.load(await team.join("bob"), "plan", { snapshots });
  await bob.whenSynced;
  await bob.type("kept").whenArchived();
  await bob.remuda.close();
  await team.admin.removeMember("bob");
  await team.admin.configure({ retentionMs: 1_000 });
  await world.eventually(async () => expect(Number((await team.admin.usage()).recordBytes)).toBe(0));
  await team.admin.configure({ retentionMs: 3_600_000 });
  await moveOn(team);
  await world.sleep(1_000);
  team.rights.carol = { role: "viewer" };
  const before = team.requests;
  // One request admits Carol, and one fetches Bob's certificate.
  expect([await readWith(team, files.at(-1)), team.requests - before]).toEqual([["kept", []], 2]);
});

test("an editor whom the endpoint now calls a viewer gets no stamp", async (world) => {
  const team = await start(world);
  const page = await team.load(await team.join("mallory"));
  await page.whenSynced;
  team.rights.mallory = { role: "viewer" };
  expect(await refusal(page.type("a").whenArchived())).toMatch(/^client\/snapshot-refused.*no stamp/s);
});

/** Appends a record with a chosen message id. Returns its signed content. */
async function signedContent(team: Team, payload: string): Promise<string> {
  const messageId = (++lastId).toString(16).padStart(64, "0");
  await (await (await team.join("alice")).append({ lane: "chat", payload, messageId })).durable;
  expect((await history(await team.join("alice"))).at(-1)).toBe(`alice: ${payload}`);
  const subscription = (await rawClient(team)).subscribe({ lanes: ["chat"], from: { last: 1 } });
  await subscription.caughtUp();
  const signed = Buffer.from((await subscription.read(0, 1 << 20)).at(-1).payload);
  expect(signed.toString("hex", 0, 4)).toBe("a7520100");
  return signed.toString("utf8", 84);
}

test("a record with the application's message id ends with a signed date", async (world) => {
  const team = await start(world, "standard");
  expect(await signedContent(team, '{"a":1}')).toMatch(/^{"a":1}\s{32}$/);
  expect(await signedContent(team, "text")).toMatch(/^text\s{32}$/);
  await signedContent(team, `like a date${" ".repeat(24)}\r\t\r \r\r\t\n`);
});

for (const copy of ["migration", "recovery"])
  test(`a ${copy} of a stream without stamps has stamps`, async (world) => {
    const team = await start(world, "standard");
    const { createStream, migrateStream, recoverStream } = team.server.imports.admin;
    async function formatOfCopy(name: string): Promise<number | undefined> {
      if (copy === "recovery") await recoverStream({ ...team.owner, confirm: () => true });
      else {
        const to = await createStream({ ...team.owner, class: "standard", encrypted: true, authors: true, name });
        await migrateStream({ from: team.admin, to, redirect: () => Object.assign(team, { admin: to }) });
      }
      return (await (await team.join("alice")).session.authors.source.current()).format;
    }
    await team.admin.state.change(({ authors }) => delete authors.format2After);
    await put(await team.join("alice"), "hello");
    expect(await formatOfCopy("second")).toBe(3);
    expect(await history(await team.join("bob"))).toEqual(["alice: hello"]);
  });

for (const kind of ["fast", "standard"] as const)
  test(`${kind}: a downgrade counts although the provider refuses to mark its place`, async (world) => {
    const team = await start(world, kind);
    const mallory = await team.join("mallory");
    const asMallory = await signerOf(mallory);
    await put(mallory, "editor");
    await mallory.close();
    const maxLanes = Number((await team.admin.usage()).lanes);
    await team.admin.configure({ maxLanes });
    team.rights.mallory = { role: "viewer" };
    await team.admin.revokeGrants();
    expect(Number((await team.admin.usage()).lanes)).toBe(maxLanes);
    await smuggle(team, asMallory, "downgraded");
    expect(await history(await team.join("bob"))).toEqual(["mallory: editor", "removed: downgraded"]);
  });

test("a stream of an earlier release keeps its format and its snapshots until the owner upgrades it", async (world) => {
  const team = await start(world);
  await team.admin.state.change(({ authors }) => delete authors.format2After);
  await (await team.load(await team.join("alice"))).type("true").whenArchived();
  const released = await forgedSnapshot(team, "bob", "released");
  expect(await signedContent(team, "text")).toMatch(/^text\s{32}$/);

  await team.admin.upgradeAuthors();
  const forged = await forgedSnapshot(team, "mallory", "false");
  for (const user of ["bob", "mallory"]) await team.admin.removeMember(user);
  await moveOn(team);
  expect(await readWith(team, released)).toEqual(["released", []]);
  expect(await readWith(team, forged)).toEqual(["true", ["client/author-rejected"]]);
});
