/** The owner's facts against a provider that has lost its data or lies, and honest uses that must not be refused. */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createStream, migrateStream, openStream } from "remuda/admin";
import { auditAuthors, outline } from "remuda/inspect";
import { audit } from "remuda/verify";
import { lanesOf, RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { LaneReader } from "../../../pkg/dist/admin/archive.js";
import { pack } from "../../../pkg/dist/documents/content.js";
import { markEntries } from "../../../pkg/dist/documents/proof-mark.js";
import { Liar } from "../lies/liar.js";
import { put, refusal, startHosted } from "../support/hosted.js";
import { expect, REMUDA, test } from "../support/programs.js";

const KIND = { class: "standard", encrypted: true, authors: true } as const;

test("a provider on an empty folder gets no fresh stream, and its own folder works again", async ({ programs }) => {
  const { admin, host, owner } = await startHosted(programs, KIND);
  await admin.removeMember("bob");
  const swap = async (...renames: string[][]) => {
    await host.end("SIGTERM");
    for (const [from, to] of renames) renameSync(join(programs.folder, from), join(programs.folder, to));
    await host.start();
  };
  await swap(["data", "unmounted"]);
  expect(await refusal(createStream({ ...owner, ...KIND }))).toContain("admin/stream-lost");
  await swap(["data", "empty"], ["unmounted", "data"]);
  expect((await createStream({ ...owner, ...KIND })).streamId).toBe(admin.streamId);
});

test("the owner names both values when the registry disagrees", async ({ programs }) => {
  const { host, owner } = await startHosted(programs, KIND);
  const liar = await new Liar(host.url, { field: "StreamRecord.provider_signing_key", kind: "other" }).listen();
  programs.cleanups.push(() => liar.close());
  liar.begin();
  expect(await refusal(openStream({ ...owner, node: liar.url }))).toMatch(
    /admin\/wrong-key.* is \w{64}, but the provider has \w{64}/,
  );
});

test("a member is removed from a stream whose records have all expired", async ({ programs }) => {
  const team = await startHosted(programs, KIND);
  await put(await team.join("bob"), "hello");
  await team.admin.configure({ retentionMs: 1_000 });
  await expect.poll(async () => Number((await team.admin.usage()).recordBytes)).toBe(0);
  await team.admin.removeMember("bob");
  await put(await team.join("carol"), "still here");
  expect(await refusal(team.join("bob"))).toContain("client/access-denied");
});

for (const kind of ["fast", "standard"]) {
  test(`a recording of the latest records of a ${kind} stream catches up and is consistent`, async ({ programs }) => {
    const team = await startHosted(programs, { class: kind });
    const [alice, bob] = [await team.join("alice"), await team.join("bob")];
    for (const text of "abcdef") await put(alice, text);
    for (const options of [{ lanes: ["chat"], from: { last: 3 } }, { lanes: ["chat", "other"] }]) {
      const subscription = bob.subscribe(options);
      const stop = await subscription.record();
      const first = subscription[Symbol.asyncIterator]().next();
      expect(await subscription.caughtUp()).toBe(true);
      await put(alice, "live");
      await first;
      expect((await audit((await stop()).file)).findings).toEqual([]);
    }
  });
}

test("a large document is signed by its digest, and `remuda tail` names a record's author", async ({ programs }) => {
  const team = await startHosted(programs, { authors: true });
  const open = async (user: string) => {
    const doc = new Y.Doc();
    programs.cleanups.push(() => doc.destroy());
    const page = new RemudaProvider(await team.join(user), "page", doc);
    await page.whenSynced;
    return page;
  };
  const written = await open("alice");
  written.doc.getText().insert(0, Buffer.from(crypto.getRandomValues(new Uint8Array(65_536))).toString("hex"));
  await written.whenArchived();
  const read = await open("bob");
  expect(read.doc.getText().toString()).toBe(written.doc.getText().toString());
  expect(read.authorOf({ client: written.doc.clientID, clock: 0 })?.user).toBe("alice");

  const chat = await startHosted(programs, KIND, [], "chat");
  await put(await chat.join("alice"), "hello");
  const { stdout } = await programs.run([...REMUDA, "tail", `${chat.url}/access`, "--count", "2"], {
    REMUDA_TOKEN: "bob",
  });
  expect(stdout).toContain('[by "alice"] "hello"');
});

test("a migration copies the edits that the author of an unproven snapshot lacked", async ({ programs }) => {
  const team = await startHosted(programs, { encrypted: true });
  const open = async (remuda) => {
    const page = new RemudaProvider(remuda, "page", new Y.Doc());
    programs.cleanups.push(() => page.doc.destroy());
    await page.whenSynced;
    return page;
  };
  const alice = await team.join("alice");
  const page = await open(alice);
  page.doc.getText().insert(0, "hidden from the snapshot");
  await page.whenDurable();
  const { document: lane } = await lanesOf(alice, "page");
  await alice.close();
  {
    await using owner = await team.admin.connect();
    await (await owner.append({ lane: "chat", payload: "a later checkpoint" })).durable;
    const reader = new LaneReader(owner, lane);
    const unproven = markEntries({ unproven: { after: null }, isUnprovable: false });
    await reader.publish(pack(unproven), (await reader.records("")).end);
  }
  const to = await createStream({ ...team.owner, name: "next", encrypted: true });
  const result = await migrateStream({ from: team.admin, to, redirect: () => (team.admin = to) });
  const copy = await open(await team.join("bob"));
  expect([copy.doc.getText().toJSON(), result.completeness]).toEqual(["hidden from the snapshot", "proven"]);
});

test("a stream with as many lanes as it may have still gets a signed end before it is migrated", async ({
  programs,
}) => {
  const team = await startHosted(programs, { config: { maxLanes: 2 } });
  await put(await team.join("alice"), "in the only lane");
  const to = await createStream({ ...team.owner, name: "next" });
  expect((await migrateStream({ from: team.admin, to, redirect: () => null })).completeness).toBe("proven");
});

test("a recording has the provider's claims and its earlier pages, and the auditor names its authors", async ({
  programs,
}) => {
  const team = await startHosted(programs, { class: "standard", authors: true });
  const [alice, bob] = [await team.join("alice"), await team.join("bob")];
  for (const text of "abc") await put(alice, text);
  await put(bob, "d", "other");
  const subscription = bob.subscribe({ lanes: ["chat", "other"], from: { last: 2 } });
  const stop = await subscription.record();
  const first = subscription[Symbol.asyncIterator]().next();
  await subscription.caughtUp();
  await first;
  await subscription.loadEarlier(5);
  const { file } = await stop();
  const report = await audit(file);
  expect([report.verdict, report.cannot_detect.join()]).toEqual([
    "consistent",
    expect.not.stringContaining("withheld"),
  ]);
  expect((await outline(file)).kinds).toMatchObject({ claim: expect.any(Number), page: 1 });
  expect((await auditAuthors(file, alice)).users).toEqual({ alice: 1, bob: 1 });
  writeFileSync(join(programs.folder, "a.audit"), file);
  const { stdout } = await programs.run([...REMUDA, "audit", "a.audit", "--authors", team.url], {
    REMUDA_TOKEN: "bob",
  });
  expect(stdout).toContain('author: "alice" signed 1 records');
});
