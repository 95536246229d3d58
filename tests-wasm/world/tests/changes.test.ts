/** A server follows all tenants from one cursor, and a page learns which of them have unread messages. */
import type { TenantChange } from "remuda/admin";
import { Folder } from "../support/folder.js";
import { type Portal, startPortal } from "../support/portal.js";
import { openDocument, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";

const describe = (change: TenantChange): string =>
  `${change.type} ${change.tenant}${"name" in change ? `/${change.name}` : ""}`;
const changed = async (portal: Portal): Promise<string[]> => (await portal.changes()).map(describe).sort();
const isUnread = async (portal: Portal, position: string | null, tenant = "acme"): Promise<boolean> =>
  (await portal.unread([{ tenant, lane: "chat", position }]))[0].isUnread;

test("a cursor gives each change once, through restarts and deletions", async (world) => {
  const portal = startPortal(world, { encrypted: true, authors: true });
  expect(await changed(portal)).toEqual([]);
  const page = openDocument(portal.node.imports, await portal.join("acme"), "plan");
  for (const words of ["One.", " Two."]) await page.type(words).whenDurable();
  await page.remuda.close();
  await portal.say("globex", "hello");
  const [unnamed] = (await portal.changes({ names: undefined })).filter(({ type }) => type === "document");
  expect(unnamed).toMatchObject({ tenant: "acme", name: null });
  expect(await portal.text("acme", unnamed as { lane: string })).toBe("One. Two.");
  await portal.text("acme", "notes");
  expect(await changed(portal)).toEqual([]);

  await portal.type("acme", "notes", "Before the crash.");
  await portal.say("globex", "again");
  portal.provider.restart();
  expect(await changed(portal)).toEqual(["document acme/notes", "lane globex/chat"]);
  portal.provider.restart();
  expect(await changed(portal)).toEqual([]);

  await (await portal.streams.get("acme")).deleteDocument("notes");
  await (await portal.streams.get("globex")).deleteStream();
  expect(await changed(portal)).toEqual(["document-deleted acme/notes", "tenant-deleted globex"]);
  portal.cursor = null;
  expect(await changed(portal)).toEqual(["document acme/plan", "document-deleted acme/notes", "tenant-deleted globex"]);
});

test("an index that reads during a restore and a recovery ends with the successor's documents", async (world) => {
  const portal = startPortal(world, { encrypted: true });
  const index = new Map<string, string>();
  const update = async (): Promise<void> => {
    for (const change of await portal.changes()) {
      if (change.type === "tenant-reset") index.clear();
      if (change.type === "document") index.set(change.lane, await portal.text(change.tenant, change));
    }
  };
  await portal.type("acme", "plan", "Saved.");
  const backup = portal.provider.folder.copy();
  await portal.type("acme", "notes", "Lost.");
  await update();
  expect([...index.values()].sort()).toEqual(["Lost.", "Saved."]);
  portal.provider.restart(backup);
  let isDone = false;
  const recovery = portal.recover("acme").finally(() => (isDone = true));
  while (!isDone) await update();
  await recovery;
  await update();
  expect([...index.values()]).toEqual(["Saved."]);
  await portal.type("acme", "notes", "New.");
  expect(await changed(portal)).toEqual(["document acme/notes"]);
});

test("a cursor outlasts the loss of its provider, and a migration to new keys", async (world) => {
  const portal = startPortal(world);
  await portal.type("acme", "plan", "Lost.");
  await portal.changes();
  portal.provider.restart(new Folder());
  await portal.recover("acme", { lost: true });
  expect(await changed(portal)).toEqual(["tenant-reset acme"]);

  const { admin, owner } = portal;
  portal.streams = admin.streamSet(owner);
  await portal.type("acme", "plan", "Moved.");
  const from = await admin.openStream({ ...owner, name: "acme" });
  owner.keys = admin.generateOwnerKeys();
  const to = await admin.createStream({ ...owner, name: "acme" });
  await admin.migrateStream({ from, to, redirect() {} });
  expect(await changed(portal)).toEqual(["document acme/plan", "tenant-reset acme"]);
});

test("a follower waits through an outage, and sees no other owner", async (world) => {
  const portal = startPortal(world);
  const { admin, owner } = portal;
  const [seen, codes, end] = [[] as string[], [] as string[], new AbortController()];
  const follow = async (): Promise<void> => {
    const options = { follow: true, signal: end.signal, onError: ({ code }) => codes.push(code) };
    for await (const { changes } of portal.streams.changes(options)) seen.push(...changes.map(describe));
  };
  const following = refusal(follow());
  const other = await admin.createStream({ ...owner, keys: admin.generateOwnerKeys(), name: "other" });
  await portal.server.imports.keeper.editDocument(other, "plan", (doc) => doc.getText().insert(0, "Private."));
  portal.provider.kill();
  await world.sleep(10_000);
  portal.provider.start();
  await portal.say("acme", "hello");
  await world.sleep(3_000);
  expect([seen, codes]).toEqual([["lane acme/null"], ["admin/unreachable"]]);
  end.abort(new Error("stopped"));
  expect(await following).toBe("stopped");
  expect(await refusal(portal.changes({ cursor: "12" }))).toMatch(/^client\/invalid-argument.*`cursor`/s);
});

test("a provider's word deletes nothing, and a malformed answer is refused", async (world) => {
  const portal = startPortal(world);
  await portal.type("acme", "plan", "Text.");
  let falsify = (change: object): object => ({ ...change, isDeleted: true });
  world.network.wrap(portal.provider.url, (server) => ({
    async fetch(request, from) {
      const page = await (await server.fetch(request, from)).json();
      return Response.json({ ...page, changes: page.changes.map(falsify) });
    },
  }));
  expect(await changed(portal)).toEqual(["document acme/plan"]);
  falsify = (change) => ({ ...change, streamId: "../state" });
  expect(await refusal(portal.changes({ cursor: null }))).toMatch(/^admin\/unreachable.*malformed/s);
});

for (const kind of [{ class: "standard" as const }, { encrypted: true, authors: true }]) {
  test(`positions and marks hold across devices and recoveries: ${JSON.stringify(kind)}`, async (world) => {
    const portal = startPortal(world, kind);
    expect(await portal.unread([{ tenant: "acme", lane: "chat" }])).toMatchObject([{ isUnread: false }]);
    await portal.say("acme", "one");
    await portal.say("acme", "elsewhere", "other");
    portal.provider.restart();
    await portal.say("acme", "two");
    const backup = portal.provider.folder.copy();
    await portal.say("acme", "lost");
    const [one, two, lost] = await portal.positions("acme", "lost");
    const marks = (...positions: (string | null)[]) => Promise.all(positions.map((it) => isUnread(portal, it)));
    expect(await marks(null, one, two, lost)).toEqual([true, true, true, false]);

    portal.provider.restart(backup);
    await portal.recover("acme");
    expect(await portal.positions("acme", "two")).toEqual([one, two]);
    expect(await marks(one, two, lost)).toEqual([true, false, false]);
    await portal.say("acme", "three");
    const [, , three] = await portal.positions("acme", "three");
    expect([three, lost, two, one].sort()).toEqual([one, two, lost, three]);
    await portal.recover("acme");
    expect(await portal.positions("acme", "three")).toEqual([one, two, three]);
    expect(await marks(two, lost, three)).toEqual([true, true, false]);
    expect(await portal.changes()).toContainEqual(expect.objectContaining({ name: "chat", position: three }));

    // The oldest place map is dropped.
    for (let more = 0; more < 4; more++) await portal.recover("acme");
    expect(await marks(one, two, three)).toEqual([true, true, false]);
  });
}

test("a page learns only about the tenants and lanes that its user may read", async (world) => {
  const portal = startPortal(world);
  const tenants = ["open", "forbidden", "narrow", "documents", "writing", "removed", "deleted"];
  for (const tenant of tenants) await portal.say(tenant, "hello");
  Object.assign(portal.rights, {
    "bob@open": { role: "viewer" },
    "bob@forbidden": "forbidden",
    "bob@narrow": { lanes: ["news"] },
    "bob@documents": { documents: ["chat"] },
    "bob@writing": { verbs: ["APPEND"] },
  });
  await (await portal.streams.get("removed")).removeMember("bob", { force: true });
  await (await portal.streams.get("deleted")).deleteStream();
  const marks = [...tenants, "unknown"].flatMap((tenant) => ["chat", "news"].map((lane) => ({ tenant, lane })));
  const shown = async () => (await portal.unread(marks, "bob")).map((it) => `${it.tenant}/${it.lane} ${it.isUnread}`);
  expect(await shown()).toEqual([
    "open/chat true",
    "open/news false",
    "narrow/news false",
    "unknown/chat false",
    "unknown/news false",
  ]);
  expect(await portal.admin.listTenants(portal.owner)).toHaveLength(tenants.length);
  await portal.streams.removeMember("bob");
  expect(await shown()).toEqual([]);
  expect(await refusal(portal.unread(marks, ""))).toMatch(/^client\/access-denied/);
  expect(await refusal(portal.unread([{ ...marks[0], position: "7" }]))).toMatch(/^client\/invalid-argument/);
  expect(portal.errors).toEqual([]);
  portal.provider.kill();
  expect(await refusal(portal.unread(marks))).toMatch(/^client\/access-unreachable/);
});

test("a message that has expired is not unread, and neither is a lane event", async (world) => {
  const portal = startPortal(world, { config: { retentionMs: 60_000 } });
  await portal.say("acme", "hello");
  const [position] = await portal.positions("acme", "hello");
  await using client = await (await portal.streams.get("acme")).connect();
  await client.closeLane("chat");
  portal.provider.restart();
  expect([await isUnread(portal, position), await isUnread(portal, null)]).toEqual([false, true]);
  await world.sleep(90_000);
  expect(await isUnread(portal, null)).toBe(false);
});

for (const count of [30, 300]) {
  test(`with ${count} streams, changes take one request and unread marks two`, async (world) => {
    const portal = startPortal(world);
    const tenants = Array.from({ length: count }, (_, number) => `space${number}`);
    await Promise.all(tenants.map((tenant) => portal.streams.get(tenant)));
    await portal.changes();
    expect(await portal.requestsOf(() => portal.changes())).toEqual(["POST /admin/changes"]);
    const busy = ["space17", "space2", "space29"];
    for (const tenant of busy) await portal.say(tenant, "hello");

    const follow = async () => expect(await changed(portal)).toEqual(busy.map((tenant) => `lane ${tenant}/chat`));
    expect(await portal.requestsOf(follow)).toEqual(["POST /admin/changes"]);
    const load = async (): Promise<void> => {
      const states = await portal.unread(tenants.map((tenant) => ({ tenant, lane: "chat" })));
      expect(states).toHaveLength(count);
      expect(states.flatMap(({ tenant, isUnread }) => (isUnread ? tenant : [])).sort()).toEqual(busy);
    };
    expect(await portal.requestsOf(load)).toEqual(["POST /unread", "POST /admin/lane-heads"]);
  });
}

test("a later message has a greater position after each restore of the same backup", async (world) => {
  const portal = startPortal(world, { encrypted: true, authors: true });
  await portal.say("acme", "saved");
  const [backup, rows] = [portal.provider.folder.copy(), new Map(portal.owner.state.rows)];
  const [saved] = await portal.positions("acme", "saved");
  let last = saved;
  for (const recoveries of [1, 2, 1, 1, 1]) {
    portal.provider.restart(backup);
    portal.owner.state.rows = new Map(rows);
    for (let done = 0; done < recoveries; done++) await portal.recover("acme");
    portal.streams = portal.admin.streamSet(portal.owner);
    await portal.say("acme", "new");
    const [first, next] = await portal.positions("acme", "new");
    expect([first, next > last]).toEqual([saved, true]);
    expect(await readAfter(portal, last)).toEqual(["new"]);
    last = next;
  }
});

async function readAfter(portal: Portal, after: string): Promise<unknown[]> {
  await using client = await portal.join("acme");
  const texts: unknown[] = [];
  for await (const { data } of await client.messages("chat", { after, through: "now" })) texts.push(data);
  return texts;
}

test("a position that a client of 0.7.0 makes in a new successor is valid", async (world) => {
  const portal = startPortal(world, { encrypted: true, authors: true });
  await portal.say("acme", "one");
  const { streamId } = (await portal.recover("acme")).stream;
  for (const text of ["two", "three"]) await portal.say("acme", text);
  const [, two, three] = (await portal.positions("acme", "three")).map(
    (position) => `0001${streamId.slice(0, 8)}${position.slice(12)}`,
  );
  for (const _ of ["in that stream", "in the next"]) {
    expect(await readAfter(portal, two)).toEqual(["three"]);
    expect([await isUnread(portal, two), await isUnread(portal, three)]).toEqual([true, false]);
    await portal.recover("acme");
  }
  await (await portal.streams.get("acme")).erase(three);
  expect(await readAfter(portal, two)).toEqual([]);
});

test("a successor from 0.7.0 keeps its positions", async (world) => {
  const portal = startPortal(world);
  await portal.say("acme", "one");
  const { stream } = await portal.recover("acme");
  await stream.state.change((state) => delete state.redirection.ranks);
  await portal.say("acme", "two");
  const [one, two] = await portal.positions("acme", "two");
  expect(two.slice(0, 12)).toBe(`0001${stream.streamId.slice(0, 8)}`);
  await portal.recover("acme");
  await portal.say("acme", "three");
  const positions = await portal.positions("acme", "three");
  expect([...positions].sort()).toEqual([one, two, positions[2]]);
  expect(await readAfter(portal, two)).toEqual(["three"]);
});
