/** Erasure of a message with its changes, by the owner and by its author. The streams are plain, so a search can find the text. */
import type { Remuda } from "remuda";
import type { Tab } from "../support/device.js";
import { audited, CERTIFICATE, exported, framesOf, resealed } from "../support/exports.js";
import { type OwnedTeam, startOwned } from "../support/owner.js";
import { storedText } from "../support/stored-text.js";
import { put, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const confirm = () => true;

interface Sent {
  id: string;
  author: string;
  position: string | null;
}

async function start(world: World, kind = {}, flags: string[] = []) {
  const team = await startOwned(world, { authors: true, config: { retentionMs: Infinity }, ...kind }, flags);
  team.rights = { ada: { mayErase: true }, ben: { mayErase: true }, boss: { role: "admin", mayErase: true } };
  return team;
}

async function say(remuda: Remuda, data: unknown, options = {}): Promise<Sent> {
  const { messageId: id, durable } = await (await remuda.messages("chat")).append(data, options);
  return { id, author: remuda.session.user, position: (await durable).position };
}

async function change(remuda: Remuda, { id, author }: Sent, fields: object) {
  const lane = `${(await remuda.lane("chat")).slice(0, 48)}72656d7564612f63`;
  return remuda.append({ lane, payload: JSON.stringify({ message: { id, author }, ...fields }) });
}

const edit = async (remuda: Remuda, sent: Sent, data: unknown) => (await change(remuda, sent, { edit: data })).durable;
const react = async (remuda: Remuda, sent: Sent, reaction: string) =>
  (await change(remuda, sent, { reaction, isOn: true })).durable;

/** Stores the lane and its companion on the client's device. */
async function readAll(remuda: Remuda): Promise<unknown[]> {
  const found = [];
  for (const lane of ["chat", `${(await remuda.lane("chat")).slice(0, 48)}72656d7564612f63`])
    for await (const { data } of await remuda.messages<Record<string, unknown>>(lane, { through: "now" }))
      found.push(data.edit ?? data.reaction ?? data);
  return found;
}

async function served(team: OwnedTeam): Promise<unknown[]> {
  await using remuda = await team.join("reader");
  return await readAll(remuda);
}

async function expectNowhere(team: OwnedTeam, ...tabs: Tab[]): Promise<void> {
  expect(team.provider.folder.filesWith("secret")).toEqual([]);
  for (const tab of tabs) expect(await storedText(tab)).not.toContain("secret");
}

async function visit(tab: Tab) {
  const remuda = await tab.imports.remuda.connect("/access");
  const failures: string[] = [];
  remuda.addEventListener("failure", ({ detail }) => failures.push(detail.failure.code));
  const erase = (sent: Sent, options = {}) => tab.imports.erasing.eraseOwn(remuda, "chat", sent, options);
  return { tab, remuda, erase, failures };
}

async function recover(team: OwnedTeam, backup = team.provider.folder.copy()): Promise<void> {
  team.provider.restart(backup);
  team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm })).stream;
}

for (const kind of ["fast", "standard"] as const) {
  test(`the owner erases a ${kind} stream's message with its edits, reactions, repeats and files`, async (world) => {
    // Only such a provider stores the repeat.
    const team = await start(world, { class: kind }, ["--no-pipelining"]);
    const [ada, ben] = [await team.join("ada"), await team.join("ben")];
    const { putFile } = team.node.imports.files;
    const messageId = "ab".repeat(32);
    const sent = await say(ada, "secret", { messageId });
    await say(await team.join("ada"), "secret", { messageId });
    const kept = await say(ben, "kept");
    const [file, foreign] = [await putFile(ada, "scan", { lane: "chat" }), await putFile(ben, "own", { lane: "chat" })];
    await edit(ada, sent, { text: "secret 2", file, foreign });
    await react(ben, sent, "secret 3");
    await react(ada, kept, "👍");
    await react(ada, { ...sent, author: "ben" }, "another's id");

    const erased = await team.admin.erase(sent.position);
    expect(erased).toMatchObject({ messages: 1, files: [], keptFiles: [file.hash, foreign.hash] });
    expect(erased.related).toBeGreaterThanOrEqual(2);
    expect(await served(team)).toEqual(["kept", "👍", "another's id"]);
    await expectNowhere(team);
    expect(await team.admin.erase(sent.position, { files: true })).toMatchObject({ related: 0, files: [file.hash] });
  });

  test(`an author erases offline in a ${kind} stream, across a reload and a recovery`, async (world) => {
    const team = await start(world, { class: kind });
    const [ada, ben] = [await visit(team.device("ada").open()), await visit(team.device("ben").open())];
    await say(ada.remuda, "kept");
    const sent = await say(ada.remuda, "secret");
    await edit(ada.remuda, sent, "secret 2");
    await react(ben.remuda, sent, "secret 3");
    for (const { remuda } of [ada, ben]) expect(await readAll(remuda)).toHaveLength(4);
    await ben.tab.close();
    ada.tab.device.setOnline(false);
    await world.sleep(5_000);
    await change(ada.remuda, sent, { edit: "secret 4" });
    let isDone = false;
    void refusal(ada.erase(sent)).then((outcome) => (isDone = outcome === "accepted"));
    await world.sleep(60_000);
    expect([isDone, await ada.tab.imports.remuda.countUnsent()]).toMatchObject([false, { appends: 1 }]);
    await ada.tab.close();

    await recover(team);
    ada.tab.device.setOnline(true);
    const returned = await visit(ada.tab.device.open());
    await world.sleep(10_000);
    const reader = await visit(ben.tab.device.open());
    await world.sleep(10_000);
    expect(await served(team)).toEqual(["kept"]);
    await expectNowhere(team, returned.tab, reader.tab);
    expect([returned.failures, await returned.tab.imports.remuda.countUnsent()]).toMatchObject([[], { appends: 0 }]);
  });

  test(`any member has a later edit of an erased message erased in a ${kind} stream`, async (world) => {
    const team = await start(world, { class: kind });
    const [ada, cy] = [await team.join("ada"), await team.join("cy")];
    const { eraseOrphans, eraseOwn } = team.node.imports.erasing;
    const [sent, kept] = [await say(ada, "secret"), await say(ada, "kept")];
    await edit(ada, kept, "edited");
    await eraseOrphans(cy, "chat");
    // Another member's message with the same id takes nothing with it.
    const ben = await team.join("ben");
    await eraseOwn(ben, "chat", await say(ben, "decoy", { messageId: kept.id }));
    await team.admin.erase(sent.position);
    for (const text of ["secret 2", "secret 3"]) {
      await edit(ada, sent, text);
      await Promise.all([1, 2, 3].map(() => eraseOrphans(cy, "chat")));
      await eraseOrphans(cy, "chat");
      expect(await served(team)).toEqual(["kept", "edited"]);
      await expectNowhere(team);
    }
  });
}

test("only an author with the right, or an admin, erases from a page", async (world) => {
  const team = await start(world);
  team.rights.guest = { role: "admin", mayErase: true, lanes: ["other"] };
  const [ada, ben, cy, boss, guest] = await Promise.all(
    ["ada", "ben", "cy", "boss", "guest"].map((it) => team.join(it)),
  );
  const { eraseOwn } = team.node.imports.erasing;
  const [first, second, third] = [await say(ada, "secret"), await say(ada, "secret 2"), await say(cy, "kept")];
  expect([(await ada.access()).mayErase, (await cy.access()).mayErase]).toEqual([true, false]);
  const requests = team.requests;
  expect(await refusal(eraseOwn(cy, "chat", third))).toMatch(/^client\/erase-denied/);
  expect(team.requests).toBe(requests);
  for (const member of [ben, guest]) expect(await refusal(eraseOwn(member, "chat", first))).toMatch(/erase-denied/);
  expect(await refusal(eraseOwn(guest, "other", first))).toMatch(/^client\/no-message/);
  expect(await refusal(eraseOwn(ada, "chat", { ...first, position: "3" }))).toMatch(/^client\/invalid-argument/);
  team.rights.ada = {};
  expect(await refusal(eraseOwn(ada, "chat", first)), "a right that has ended").toMatch(/erase-denied/);
  team.rights.ada = { mayErase: true };
  expect(await served(team)).toEqual(["secret", "secret 2", "kept"]);

  for (const _ of [1, 2]) expect(await eraseOwn(ada, "chat", first)).toEqual({ files: [], keptFiles: [] });
  expect(await refusal(eraseOwn(ben, "chat", first, { files: true }))).toMatch(/erase-denied/);
  await eraseOwn(boss, "chat", second);
  await expectNowhere(team);
  await using own = await team.admin.connect();
  await team.server.imports.erasing.eraseOwn(own, "chat", third);
  expect([await served(team), team.errors]).toEqual([[], []]);
});

test("an erasure resolves only once the device has applied it", async (world) => {
  const team = await start(world);
  const ada = await visit(team.device("ada").open());
  const file = await ada.tab.imports.files.putFile(ada.remuda, "scan", { lane: "chat" });
  const sent = await say(ada.remuda, { text: "secret", file });
  await readAll(ada.remuda);
  expect(await storedText(ada.tab)).toContain("secret");
  expect(await ada.erase(sent)).toEqual({ files: [], keptFiles: [file.hash] });
  await expectNowhere(team, ada.tab);
  expect(await ada.erase(sent, { files: true })).toEqual({ files: [file.hash], keptFiles: [] });
  expect(await refusal(ada.tab.imports.files.getFile(ada.remuda, file))).toMatch(/^client\/file-not-found/);
});

test("an unsent message is withdrawn offline, and one on its way is erased later", async (world) => {
  const team = await start(world);
  const ada = await visit(team.device("ada").open());
  await say(ada.remuda, "kept");
  const file = await ada.tab.imports.files.putFile(ada.remuda, "scan", { lane: "chat" });
  const chat = await ada.remuda.messages("chat");
  const append = async (data: unknown) => ({ id: (await chat.append(data)).messageId, author: "ada", position: null });
  team.provider.folder.onWrite = (bytes) => bytes.includes("secret") && ada.tab.device.setOnline(false);
  const uncertain = await append("secret");
  await world.sleep(5_000);
  team.provider.folder.onWrite = undefined;
  const unsent = await append({ text: "secret 2", file });
  await change(ada.remuda, unsent, { edit: "secret 3" });
  expect(await ada.erase(unsent)).toEqual({ files: [], keptFiles: [file.hash] });
  expect(await storedText(ada.tab)).not.toMatch(/secret [23]/);

  const erasing = ada.erase(uncertain);
  await world.sleep(5_000);
  ada.tab.device.setOnline(true);
  await erasing;
  expect(await served(team)).toEqual(["kept"]);
  await expectNowhere(team, ada.tab);
});

test("a sign-out drops a stored request, and another sign-in must confirm one", async (world) => {
  const team = await start(world);
  const device = team.device("ada");
  let ada = await visit(device.open());
  const sent = await say(ada.remuda, "kept");
  const askOffline = async () => {
    await ada.tab.close();
    device.setOnline(false);
    ada = await visit(device.open());
    void refusal(ada.erase(sent));
    await world.sleep(1_000);
  };
  await askOffline();
  await ada.tab.imports.remuda.signOut();
  device.setOnline(true);
  ada = await visit(await ada.tab.reload());
  await world.sleep(10_000);
  for (const isOwn of [false, true]) {
    expect(await served(team)).toEqual(["kept"]);
    await askOffline();
    await ada.tab.close();
    device.setOnline(true);
    device.cookie = team.signIn("ada");
    ada.tab = device.open();
    await ada.tab.imports.remuda.connect("/access", { onDisputed: () => isOwn });
    await world.sleep(10_000);
    expect(await ada.tab.imports.remuda.countUnsent()).toMatchObject({ appends: 0 });
  }
  expect(await served(team)).toEqual([]);
});

test("an endpoint that calls `access` itself erases once it passes the request on", async (world) => {
  const team = await start(world);
  const url = "http://127.0.0.1:3001";
  let passesOn = false;
  team.server.serve(url, async (request) => {
    const { holderKey, memberKey, authorIds, erase } = await request.json();
    const fields = { holderKey, memberKey, authorIds, ...(passesOn && { erase }) };
    return Response.json(await team.admin.access({ ...fields, user: "ada", mayErase: true }));
  });
  const ada = await team.node.imports.remuda.connect(url);
  const sent = await say(ada, "secret");
  const { eraseOwn } = team.node.imports.erasing;
  expect(await refusal(eraseOwn(ada, "chat", sent))).toMatch(/^client\/erase-unserved/);
  passesOn = true;
  await eraseOwn(ada, "chat", sent);
  await expectNowhere(team);
  const malformed = team.admin.access({ user: "ada", holderKey: "00".repeat(32), erase: { lane: "chat" } });
  expect(await refusal(malformed)).toMatch(/^client\/invalid-argument.*erase/);
});

test("a member's requests for orphans are limited", async (world) => {
  const team = await start(world);
  const cy = await team.join("cy");
  await team.admin.erase((await say(cy, "secret")).position);
  const { publicKey: holderKey } = await team.node.imports.remuda.generateHolderKey();
  const erase = { user: "cy", streamId: team.admin.streamId, lane: await cy.lane("chat") };
  const ask = async (user = "cy") => (await team.admin.access({ user, holderKey, erase })).erasure?.outcome;
  expect(await ask("ada"), "the cookie has become another's").toBeUndefined();
  for (let count = 0; count < 120; count++) expect(await ask()).toBe("erased");
  expect(await ask()).toBe("busy");
});

test("an audit names the user who asked, also in a copy, and the provider never sees that name", async (world) => {
  const team = await start(world, { encrypted: true });
  const [user, { imports }] = ["adalovelace", team.node];
  team.rights[user] = { mayErase: true };
  const ada = await team.join(user);
  const [own, other] = [await say(ada, "first"), await say(ada, "second")];
  await imports.erasing.eraseOwn(ada, "chat", own);
  await team.admin.erase(other.position);
  expect(team.provider.folder.filesWith(user)).toEqual([]);
  const save = async () => {
    await world.sleep(2_000);
    await using clerk = await team.join("clerk");
    return await exported(imports, clerk, { lanes: ["chat"] });
  };
  for (const isCopy of [false, true]) {
    if (isCopy) await recover(team);
    const { file, subject } = await save();
    const report = await audited(imports, file, { trust: subject });
    expect(report.result).toBe("verified");
    expect(report.erasures).toEqual([
      expect.stringContaining(`request of "${user}"`),
      expect.not.stringContaining(user),
    ]);
    expect(report.list.map(({ erasedFor }) => erasedFor)).toEqual([user, undefined]);
  }
  const { file, subject } = await save();
  const isName = ([tag, body]) => tag === CERTIFICATE && new TextDecoder().decode(body).includes(user);
  const hidden = resealed(framesOf(file).filter((frame) => !isName(frame)));
  expect((await audited(imports, hidden, { trust: subject })).result).not.toBe("verified");
});

test("a successor erases the edits that a restored provider could not serve", async (world) => {
  const team = await start(world);
  const ada = await team.join("ada");
  const sent = await say(ada, "secret");
  await edit(ada, sent, "secret 2");
  await ada.close();
  await world.sleep(5_000);
  const backup = team.provider.folder.copy();
  await team.admin.revokeGrants();
  team.provider.restart(backup);
  expect(await team.admin.erase(sent.position)).toMatchObject({ messages: 1, related: null });
  await recover(team);
  expect(await served(team)).toEqual([]);
  await expectNowhere(team);
});

test("a lost message needs an admin, because nothing shows its author", async (world) => {
  const team = await start(world);
  const ada = await visit(team.device("ada").open());
  await say(ada.remuda, "kept");
  await world.sleep(5_000);
  const backup = team.provider.folder.copy();
  const sent = await say(ada.remuda, "secret");
  await readAll(ada.remuda);
  await ada.tab.close();
  await recover(team, backup);
  const returned = await visit(ada.tab.device.open());
  expect(await refusal(returned.erase(sent))).toMatch(/^client\/no-message/);
  await team.node.imports.erasing.eraseOwn(await team.join("boss"), "chat", sent);
  await world.sleep(90_000);
  await expectNowhere(team, returned.tab);
});

test("a stored request follows a lane without a name to its copy", async (world) => {
  const team = await start(world);
  const ada = await visit(team.device("ada").open());
  const { lane } = await ada.remuda.createLane();
  const { messageId: id, durable } = await ada.remuda.append({ lane, payload: "secret" });
  const { position } = await durable;
  ada.tab.device.setOnline(false);
  void refusal(ada.tab.imports.erasing.eraseOwn(ada.remuda, lane, { id, position }));
  await world.sleep(5_000);
  await ada.tab.close();
  await recover(team);
  ada.tab.device.setOnline(true);
  const returned = await visit(ada.tab.device.open());
  await world.sleep(10_000);
  expect(returned.failures).toEqual([]);
  await expectNowhere(team, returned.tab);
});

test("a restore brings back no erased edit", async (world) => {
  const team = await start(world);
  const ada = await visit(team.device("ada").open());
  const sent = await say(ada.remuda, "secret");
  await edit(ada.remuda, sent, "secret 2");
  await world.sleep(5_000);
  const backup = team.provider.folder.copy();
  team.provider.folder.onWrite = (bytes) => bytes.includes("secret 3") && ada.tab.device.setOnline(false);
  await change(ada.remuda, sent, { edit: "secret 3" });
  await world.sleep(5_000);
  await ada.tab.close();
  team.provider.folder.onWrite = undefined;
  expect(await team.admin.erase(sent.position)).toMatchObject({ related: 2 });
  await recover(team, backup);
  ada.tab.device.setOnline(true);
  const returned = await visit(ada.tab.device.open());
  await world.sleep(30_000);
  expect(await served(team)).toEqual([]);
  await expectNowhere(team, returned.tab);
});

test("the owner erases every record and file of a user, and names what stays", async (world) => {
  const team = await start(world);
  const { files } = team.node.imports;
  const [ada, ben] = [await team.join("ada"), await team.join("ben")];
  const [own, foreign] = [await files.putFile(ada, "a", { lane: "x" }), await files.putFile(ben, "b", { lane: "x" })];
  const [sent, kept] = [await say(ada, { text: "secret", foreign }), await say(ben, "kept")];
  await edit(ada, sent, "secret 2");
  await react(ada, kept, "secret 3");
  await react(ben, sent, "secret 4");
  await react(ben, kept, "👍");
  await put(ada, "\0secret bytes", "log");
  (await team.load(ada)).type("words");
  await world.sleep(5_000);
  const reader = await visit(team.device("cy").open());
  await readAll(reader.remuda);
  await ada.close();
  await team.admin.removeMember("ada");

  expect(await refusal(team.admin.eraseAuthor("adda"))).toMatch(/never been a member/);
  expect((await team.run("stream erase-author team ada")).stderr).toMatch("Add --yes");
  const { json } = await team.run("stream erase-author team ada --yes");
  expect(json).toMatchObject({ related: 1, files: [own.hash], keptFiles: [foreign.hash], unattributed: 0 });
  expect(json.keptDocuments).toHaveLength(1);
  expect([await served(team), await team.newcomerText()]).toEqual([["kept", "👍"], "words"]);
  // The server has now read the command's change of the state, so its next check announces the orders.
  await world.sleep(90_000);
  await expectNowhere(team, reader.tab);
  expect(await team.admin.eraseAuthor("ada")).toMatchObject({ records: 0, related: 0, files: [] });
});

test("a stream set and the command erase a user in every tenant", async (world) => {
  const team = await start(world);
  const { streamSet } = team.server.imports.admin;
  const streams = streamSet({ ...team.owner, authors: true });
  for (const name of ["one", "two", "closed", "plain"]) {
    team.admin = await (name === "plain" ? streamSet(team.owner) : streams).get(name);
    for (const user of ["ada", "ben"]) {
      await using remuda = await team.join(user);
      await say(remuda, name === "one" || name === "two" ? "secret" : "kept");
    }
    if (name === "closed") await team.admin.closeStream();
  }
  const expected = { tenants: { one: { records: 1 }, two: { records: 1 } } };
  expect(await refusal(streams.eraseAuthor("adda"))).toMatch(/never been a member/);
  expect(await streams.eraseAuthor("ada")).toMatchObject({ ...expected, keptTenants: ["closed", "plain"] });
  const { json, code } = await team.run("stream erase-author --all ben --yes");
  expect([json, json.keptTenants.sort(), code]).toMatchObject([expected, ["closed", "plain"], 1]);
  await expectNowhere(team);
});
