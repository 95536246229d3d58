/** Verified authors, through `connect(url)`. */

import { rmSync } from "node:fs";
import type { Remuda } from "remuda";
import { blocks } from "../../../pkg/test/blocks.js";
import { uncheckedGrant } from "../../support/unchecked-grant.mjs";
import { spoilNote } from "../support/default-site.js";
import { type OwnedTeam, startOwned } from "../support/owner.js";
import { follow, type Page, put, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const textOf = ({ payload }) => new TextDecoder().decode(payload);

/** The lane's records as "author: text", with the verdict in place of a missing author. */
async function history(remuda: Remuda, options = {}): Promise<string[]> {
  const subscription = remuda.subscribe({ lanes: ["chat"], from: "start" });
  await subscription.caughtUp();
  const items = (await subscription.read(options.after ?? 0, 1 << 20)).filter(({ record }) => record);
  return items.map((item) => `${item.author ?? item.authorship}: ${textOf(item)}`);
}

/** A member whose client neither signs nor checks, so it can append any bytes. */
async function tamperer(team, user = "mallory"): Promise<Remuda> {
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
  return team.node.imports.remuda.connect({
    ...options,
    ...(dataKeys && { dataKeys }),
    allowLoopback: true,
    laneNames: true,
  });
}

async function rawRecords(remuda: Remuda) {
  const subscription = remuda.subscribe({ lanes: ["chat"], from: "start" });
  await subscription.caughtUp();
  return (await subscription.read(0, 1 << 20)).filter(({ record }) => record);
}

for (const kind of ["standard", "fast"]) {
  test(`${kind}: only a current member's own record has a name, also after a recovery`, async (world) => {
    const team = await startOwned(world, { class: kind, encrypted: true, authors: true });
    const { recoverStream } = team.server.imports.admin;
    team.class = kind;
    const [alice, bob] = await Promise.all([team.join("alice"), team.join("bob")]);
    await put(alice, "hello");
    await put(bob, "before");

    let mallory = await tamperer(team);
    const [{ payload, messageId }] = await rawRecords(mallory);
    expect(payload.length).toBe(84 + "hello".length);
    const append = async (record) => (await mallory.append({ lane: "chat", ...record })).durable;
    await append({ payload: "plain" });
    await append({ payload });
    await append({ payload, messageId });
    // Bob signs a record that he hands to Mallory, who appends it after his removal.
    team.provider.kill();
    const { entry } = await bob.append({ lane: "chat", payload: "after" });
    const [withheld] = await bob.worker.send("outbox", [entry - 1n, 1]);
    expect(textOf((await bob.worker.call("outbox", [entry - 1n, 1]))[0])).toBe("after");
    await bob.close({ discard: true });
    team.provider.start();
    await team.admin.removeMember("bob");
    mallory = await tamperer(team);
    await append({ payload: withheld.payload, messageId: withheld.messageId });
    await team.admin.addMember({ user: "bob" });
    await put(await team.join("bob"), "back");

    const verdicts = ["unsigned: plain", "forged: hello", "repeated: hello", "removed: after"];
    const expected = (others) => ["alice: hello", "bob: before", ...others, "bob: back"];
    expect(await history(await team.join("carol"))).toEqual(expected(verdicts));
    const resumed = await history(await team.join("dave"), { after: (await rawRecords(mallory))[3].item });
    expect(resumed[0], "a reader that resumes after the original").toBe("repeated: hello");

    await alice.close();
    await recoverStream({ ...team.owner, confirm: () => true });
    // A copy leaves out the records with a false signature, and signs no unsigned one.
    expect([await history(await team.join("erin")), team.errors]).toEqual([expected(["unsigned: plain"]), []]);
  });
}

test("the manual's sample names each message's author", async (world) => {
  const team = await startOwned(world, { class: "fast", encrypted: true, authors: true });
  team.class = "fast";
  const [alice, shown] = [await team.join("alice"), []];
  const [{ code }] = blocks().filter(({ name }) => name.startsWith("docs/reference/authors"));
  const reading = new Function("remuda", "console", `return (async () => { ${code} })()`);
  void reading(alice, { log: (author, text) => shown.push(`${author}: ${text}`) });
  await put(alice, '"hello"');
  await put(await tamperer(team), '"plain"');
  await put(alice, '"again"');
  await world.eventually(() => expect(shown).toEqual(["alice: hello", "alice: again"]));
});

test("jobs and dead letters have authors, and a worker waits for the endpoint", async (world) => {
  const team = await startOwned(world, { class: "standard", authors: true });
  const [owner, group] = [await team.admin.connect(), { lane: "jobs", group: "workers" }];
  await owner.createGroup(group);
  const [alice, worker] = await Promise.all([team.join("alice"), team.join("worker")]);
  await Promise.all(["one", "two", "three"].map((text) => put(alice, text, "jobs")));
  await put(owner, "four", "jobs");
  team.portal = 503;
  worker.addEventListener("failure", () => Object.assign(team, { portal: 0 }), { once: true });
  const [before, jobs] = [team.requests, []];
  for await (const delivery of worker.group(group)) {
    jobs.push(`${delivery.record.author ?? delivery.record.authorship}: ${textOf(delivery.record)}`);
    await (jobs.length === 1 ? delivery.reject() : delivery.ack());
    if (jobs.length === 4) break;
  }
  expect([jobs, team.requests - before]).toEqual([["alice: one", "alice: two", "alice: three", "owner: four"], 2]);
  const { record } = (await worker.deadLetters(group).next()).value;
  expect([record.author, textOf(record)]).toEqual(["alice", "one"]);
});

/** Bob iterates while the endpoint fails. He receives Alice's messages, and then loses the provider too. */
async function readDuringOutage(world: World) {
  const team = await startOwned(world, { encrypted: true, authors: true });
  const [alice, bob] = await Promise.all([team.join("alice"), team.join("bob")]);
  const seen: string[] = [];
  const read = async () => {
    for await (const { author, data } of await bob.messages("chat")) seen.push(`${author}: ${data}`);
  };
  const ended = read().then(
    () => "ended",
    ({ code }) => code,
  );
  await (await (await bob.messages("chat")).append("zero")).durable;
  await world.eventually(() => expect(seen).toEqual(["bob: zero"]));
  team.portal = 503;
  const chat = await alice.messages("chat");
  await Promise.all(["one", "two", "three"].map(async (text) => (await chat.append(text)).durable));
  await world.sleep(1_000);
  team.node.link.cut(team.provider.url);
  await world.sleep(120_000);
  expect(seen).toEqual(["bob: zero"]);
  return { team, bob, seen, ended };
}

test("an iterator waits for a new device's certificate, also while the provider is unreachable", async (world) => {
  const { team, seen } = await readDuringOutage(world);
  team.portal = 0;
  team.node.link.restore();
  await world.eventually(() => expect(seen).toEqual(["bob: zero", "alice: one", "alice: two", "alice: three"]));
});

test("that wait ends with the client", async (world) => {
  const { bob, seen, ended } = await readDuringOutage(world);
  await bob.close();
  expect([await ended, seen]).toEqual(["ended", ["bob: zero"]]);
});

test("that wait ends when the reader is removed", async (world) => {
  const { team, seen, ended } = await readDuringOutage(world);
  await team.admin.removeMember("bob");
  team.decisions.bob = "forbidden";
  team.portal = 0;
  team.node.link.restore();
  expect([await ended, seen]).toEqual(["client/access-denied", ["bob: zero"]]);
});

/** The author of each character. A name that comes from a snapshot is in brackets. */
function authors(team: OwnedTeam, page: Page): (string | null)[] {
  const text = page.doc.getText();
  return Array.from({ length: text.length }, (_, index) => {
    const author = page.authorOf(team.node.imports.Y.createRelativePositionFromTypeIndex(text, index).item);
    return author && (author.vouchedBy ? `(${author.user})` : author.user);
  });
}

test("a document names its authors, refuses unsigned edits, and keeps its authors in a recovery", async (world) => {
  const team = await startOwned(world, { encrypted: true, authors: true });
  const { recoverStream } = team.server.imports.admin;
  const [alice, bob] = await Promise.all(["alice", "bob"].map(async (user) => team.load(await team.join(user))));
  await alice.type("a").whenDurable();
  await world.eventually(() => expect(bob.text).toBe("a"));
  await bob.type("b").whenDurable();
  await world.eventually(() => expect(authors(team, alice)).toEqual(["alice", "bob"]));

  const failures = [];
  alice.remuda.addEventListener("failure", ({ detail }) => failures.push(detail.failure.code));
  const intruder = await team.load(await tamperer(team));
  await world.eventually(() => expect(intruder.historyError?.code).toBe("client/authors-off"));
  intruder.type("X");
  await world.eventually(() => expect(failures).toContain("client/author-rejected"));
  await Promise.all([intruder.remuda.close({ discard: true }), bob.remuda.close()]);
  await team.admin.removeMember("bob");
  await alice.type("c").whenArchived();
  expect([alice.text, authors(team, alice)]).toEqual(["abc", ["alice", "bob", "alice"]]);

  await alice.remuda.close();
  // This edit follows the snapshot, unless its page has had the time to publish another.
  const dave = await team.load(await team.join("dave"));
  await dave.whenSynced;
  await dave.type("d").whenDurable();
  await dave.remuda.close();

  await recoverStream({ ...team.owner, confirm: () => true });
  const carol = await team.load(await team.join("carol"));
  await carol.whenSynced;
  const expected = ["(alice)", "(bob)", "(alice)", expect.stringContaining("dave")];
  expect([carol.text, authors(team, carol), team.errors]).toEqual(["abcd", expected, []]);
});

/** A page whose snapshots never arrive, as if it were closed after each edit. */
async function withoutSnapshots(team, user: string): Promise<Page> {
  const remuda = await team.join(user);
  const call = remuda.worker.call.bind(remuda.worker);
  remuda.worker.call = (name, args) => (name === "putSnapshot" ? new Promise(() => undefined) : call(name, args));
  const page = await team.load(remuda);
  await page.whenSynced;
  return page;
}

/** Afterwards a new reader has only snapshots and the archive. */
async function expireRecords(world: World, { admin }: OwnedTeam) {
  await admin.configure({ retentionMs: 1_000 });
  await world.eventually(async () => expect(Number((await admin.usage()).recordBytes)).toBe(0));
  await admin.configure({ retentionMs: 3_600_000 });
}

test("a document without a snapshot keeps its authors through an interrupted migration", async (world) => {
  const kind = { encrypted: true, authors: true };
  const team = await startOwned(world, kind);
  const { createStream, migrateStream } = team.server.imports.admin;
  for (const user of ["alice", "bob"]) {
    const page = await withoutSnapshots(team, user);
    await page.type(user[0]).whenDurable();
    await page.remuda.close();
  }
  await expireRecords(world, team);
  const to = await createStream({ ...team.owner, ...kind, name: "next" });
  const migration = { from: team.admin, to, redirect: () => Object.assign(team, { admin: to }) };
  const onProgress = ({ step }) => {
    if (step === "documents") throw new Error("crash");
  };
  expect(await refusal(migrateStream({ ...migration, onProgress }))).toContain("crash");
  await migrateStream(migration);
  await expireRecords(world, team);
  const carol = await team.load(await team.join("carol"));
  await carol.whenSynced;
  expect([carol.text, authors(team, carol), await carol.whenProven()]).toEqual(["ab", ["alice", "bob"], "expired"]);
});

for (const [mover, author] of [
  ["owner", "alice"],
  ["member", null],
]) {
  test(`a document that its ${mover} moves names ${author ?? "nobody"} as its author`, async (world) => {
    const kind = { encrypted: true, authors: true };
    const team = await startOwned(world, kind);
    const { createStream, moveDocument } = team.server.imports.admin;
    await (await withoutSnapshots(team, "alice")).type("a").whenDurable();
    const first = await team.load(await team.join("dave"), "other");
    await first.type("d").whenArchived();
    await first.remuda.close();
    const { remuda } = await withoutSnapshots(team, "alice");
    const second = await team.load(remuda, "other");
    await second.whenSynced;
    await second.type("a").whenDurable();

    const from = await team.admin.connect();
    team.admin = await createStream({ ...team.owner, ...kind, name: "private" });
    const to = await (mover === "owner"
      ? team.admin.connect()
      : team.server.imports.remuda.connect(team.url, { token: "bob" }));
    for (const document of ["plan", "other"]) await moveDocument({ from, to, document });
    await expireRecords(world, team);
    const carol = await team.join("carol");
    const pages = await Promise.all(["plan", "other"].map((name) => team.load(carol, name)));
    await Promise.all(pages.map((page) => page.whenSynced));
    expect(pages.map((page) => [page.text, ...authors(team, page)])).toEqual([
      ["a", author],
      ["da", author ? "dave" : "(dave)", author],
    ]);
  });
}

test("a move keeps the authors of edits that reach the copy before the original is closed", async (world) => {
  const kind = { encrypted: true, authors: true };
  const team = await startOwned(world, kind);
  const { createStream, moveDocument } = team.server.imports.admin;
  const dave = await team.load(await team.join("dave"));
  await dave.type("d").whenArchived();
  const from = await team.admin.connect();
  const target = await createStream({ ...team.owner, ...kind, name: "private" });
  const to = await target.connect();
  const redirect = async () => {
    await dave.type("e").whenArchived();
    const alice = await withoutSnapshots(team, "alice");
    alice.doc.getText().insert(0, "a");
    await alice.whenDurable();
    await Promise.all([alice.remuda.close(), dave.remuda.close()]);
  };
  await moveDocument({ from, to, document: "plan", redirect });
  team.admin = target;
  await expireRecords(world, team);
  const carol = await team.load(await team.join("carol"));
  await carol.whenSynced;
  expect([carol.text, ...authors(team, carol)]).toEqual(["ade", "alice", "dave", "dave"]);
});

test("the option can be added later, needs state, and outlasts its loss when it is passed", async (world) => {
  const team = await startOwned(world, { class: "standard" });
  const { createStream, openStream, recoverStream } = team.server.imports.admin;
  const plain = await team.join("alice");
  await put(plain, "old");
  const [first] = await rawRecords(plain);
  expect([first.payload.length, "author" in first]).toEqual([3, false]);
  const options = { ...team.owner, class: "standard", authors: true };
  expect(await refusal(createStream({ ...options, name: "other", state: undefined }))).toMatch(/`state` must be set/);
  await createStream(options);
  await put(await team.join("alice"), "new");
  expect(await history(await team.join("bob"))).toEqual(["unsigned: old", "alice: new"]);

  await spoilNote(team.admin);
  rmSync(team.owner.state, { recursive: true });
  team.admin = await openStream(team.owner);
  const recovery = { ...team.owner, add: ["bob"], confirm: () => true };
  expect(await refusal(recoverStream(recovery))).toMatch(/^client\/authors-off/);
  rmSync(team.owner.state, { recursive: true });
  team.admin = await openStream(options);
  await team.admin.confirmMembers(["bob"]);
  expect(await history(await team.join("bob"))).toEqual(["unsigned: old", "alice: new"]);
});

test("a second tab learns of a removal, and a reload without a network still has the names", async (world) => {
  const team = await startOwned(world, { class: "standard", authors: true });
  const device = team.device("alice");
  async function tab(): Promise<string[]> {
    const [client, lines] = [await device.open().imports.remuda.connect("/access"), []];
    void (async () => {
      for await (const item of client.subscribe({ lanes: ["chat"] })) lines.push(item.author ?? item.authorship);
    })();
    return lines;
  }
  const [, second] = [await tab(), await tab()];
  const bob = await team.join("bob");
  await put(bob, "before");
  await world.eventually(() => expect(second).toEqual(["bob"]));
  team.provider.kill();
  const { entry } = await bob.append({ lane: "chat", payload: "after" });
  const [{ payload, messageId }] = await bob.worker.send("outbox", [entry - 1n, 1]);
  await bob.close({ discard: true });
  team.provider.start();
  await team.admin.removeMember("bob");
  await (await (await tamperer(team)).append({ lane: "chat", payload, messageId })).durable;
  await world.eventually(() => expect(second).toEqual(["bob", "removed"]));

  await Promise.all([...device.tabs].map((page) => page.close()));
  team.provider.kill();
  team.portal = 503;
  const reloaded = await tab();
  await world.eventually(() => expect(reloaded).toEqual(["bob", "removed"]));
});

test("a move leaves out the text that a snapshot has deleted, and keeps the authors of the rest", async (world) => {
  const team = await startOwned(world, { authors: true });
  const { createStream, moveDocument } = team.server.imports.admin;
  const dave = await team.load(await team.join("dave"));
  await dave.type("d, the salary").whenDurable();
  dave.doc.getText().delete(1, dave.text.length - 1);
  await dave.whenArchived();
  await dave.remuda.close();
  const alice = await withoutSnapshots(team, "alice");
  await alice.whenSynced;
  await alice.type("a").whenDurable();
  await alice.remuda.close();
  const from = await team.admin.connect();
  team.admin = await createStream({ ...team.owner, authors: true, name: "public" });
  await moveDocument({ from, to: await team.admin.connect(), document: "plan" });
  const carol = await team.load(await team.join("carol"));
  await carol.whenSynced;
  expect([carol.text, ...authors(team, carol)]).toEqual(["da", "(dave)", "alice"]);
  const { texts } = follow(carol.remuda, (await team.node.imports.yjs.lanesOf(carol.remuda, "plan")).document, {
    from: "start",
  });
  await world.sleep(5_000);
  expect([texts.length > 0, texts.join().includes("salary")]).toEqual([true, false]);
});
