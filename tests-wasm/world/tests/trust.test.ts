/** The owner's facts against a provider that has lost its data or lies, and honest uses that must not be refused. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { open as openAnswer } from "../lies/answers.js";
import { runCommand } from "../support/command.js";
import { publishSnapshot } from "../support/false-snapshot.js";
import { Folder } from "../support/folder.js";
import { put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const KIND = { class: "standard", encrypted: true, authors: true } as const;

test("a provider on an empty folder gets no fresh stream, and its own folder works again", async (world) => {
  const { admin, provider, owner, server } = await startTeam(world, KIND);
  const { createStream } = server.imports.admin;
  await admin.removeMember("bob", { force: true });
  await provider.stop();
  const unmounted = provider.folder;
  provider.restart(new Folder());
  expect(await refusal(createStream({ ...owner, ...KIND }))).toContain("admin/stream-lost");
  provider.restart(unmounted);
  expect((await createStream({ ...owner, ...KIND })).streamId).toBe(admin.streamId);
});

test("the owner names both values when the registry disagrees", async (world) => {
  const team = await startTeam(world, KIND);
  const { openStream } = team.server.imports.admin;
  world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      const response = await server.fetch(request, from);
      if (!request.url.includes("/broker-state")) return response;
      const answer = openAnswer("broker-state", Buffer.from(await response.arrayBuffer()));
      answer.slots.find(({ path }) => path === "StreamRecord.provider_signing_key").falsify("other", []);
      return new Response(answer.encode(undefined), response);
    },
  }));
  expect(await refusal(openStream(team.owner))).toMatch(/admin\/wrong-key.* is \w{64}, but the provider has \w{64}/);
});

test("a member is removed from a stream whose records have all expired", async (world) => {
  const team = await startTeam(world, KIND);
  await put(await team.join("bob"), "hello");
  await world.skip(Number((await team.admin.read()).stream.config.retentionMs));
  await world.eventually(async () => expect(Number((await team.admin.usage()).recordBytes)).toBe(0));
  await team.admin.removeMember("bob");
  await put(await team.join("carol"), "still here");
  expect(await refusal(team.join("bob"))).toContain("client/access-denied");
});

for (const kind of ["fast", "standard"]) {
  test(`a recording of the latest records of a ${kind} stream catches up and is consistent`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const [alice, bob] = [await team.join("alice"), await team.join("bob")];
    for (const text of "abcdef") await put(alice, text);
    for (const options of [{ lanes: ["chat"], from: { last: 3 } }, { lanes: ["chat", "other"] }]) {
      const subscription = bob.subscribe(options);
      const stop = await subscription.record();
      const first = subscription[Symbol.asyncIterator]().next();
      expect(await subscription.caughtUp()).toBe(true);
      await put(alice, "live");
      await first;
      expect((await team.node.imports.verify.audit((await stop()).file)).findings).toEqual([]);
    }
  });
}

test("a large document is signed by its digest", async (world) => {
  const team = await startTeam(world, { authors: true });
  const open = async (user: string) => {
    const page = team.open(await team.join(user));
    await page.whenSynced;
    return page;
  };
  const written = await open("alice");
  written.doc.getText().insert(0, world.random.bytes(65_536).toString("hex"));
  await written.whenArchived();
  const read = await open("bob");
  expect(read.doc.getText().toString()).toBe(written.doc.getText().toString());
  expect(read.authorOf({ client: written.doc.clientID, clock: 0 })?.user).toBe("alice");
});

test("`remuda tail` names a record's author", async (world) => {
  const chat = await startTeam(world, KIND);
  await put(await chat.join("alice"), "hello");
  const { stdout } = await runCommand(world, ["tail", `${chat.url}/access`, "--count", "2"], {
    REMUDA_TOKEN: "bob",
  });
  expect(stdout).toContain('[by "alice"] "hello"');
});

test("a migration copies the edits that the author of an unproven snapshot lacked", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const { createStream, migrateStream } = team.server.imports.admin;
  const open = async (remuda) => {
    const page = team.open(remuda);
    await page.whenSynced;
    return page;
  };
  const alice = await team.join("alice");
  const page = await open(alice);
  page.doc.getText().insert(0, "hidden from the snapshot");
  await page.whenDurable();
  const { document: lane } = await team.node.imports.yjs.lanesOf(alice, "page");
  await alice.close();
  {
    await using owner = await team.admin.connect();
    await (await owner.append({ lane: "chat", payload: "a later checkpoint" })).durable;
    await publishSnapshot(owner, lane, "");
  }
  const to = await createStream({ ...team.owner, name: "next", encrypted: true });
  const result = await migrateStream({ from: team.admin, to, redirect: () => (team.admin = to) });
  const copy = await open(await team.join("bob"));
  expect([copy.doc.getText().toJSON(), result.completeness]).toEqual(["hidden from the snapshot", "proven"]);
});

test("a stream with as many lanes as it may have still gets a signed end before it is migrated", async (world) => {
  const team = await startTeam(world, { config: { maxLanes: 2 } });
  const { createStream, migrateStream } = team.server.imports.admin;
  await put(await team.join("alice"), "in the only lane");
  const to = await createStream({ ...team.owner, name: "next" });
  expect((await migrateStream({ from: team.admin, to, redirect: () => null })).completeness).toBe("proven");
});

test("a recording has the provider's claims and its earlier pages, and the auditor names its authors", async (world) => {
  const team = await startTeam(world, { class: "standard", authors: true });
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
  const report = await team.node.imports.verify.audit(file);
  expect([report.verdict, report.cannot_detect.join()]).toEqual([
    "consistent",
    expect.not.stringContaining("withheld"),
  ]);
  const { auditAuthors, outline } = team.node.imports.inspect;
  expect((await outline(file)).kinds).toMatchObject({ claim: expect.any(Number), page: 1 });
  expect((await auditAuthors(file, alice)).users).toEqual({ alice: 1, bob: 1 });
  writeFileSync(join(world.folder, "a.audit"), file);
  const { stdout } = await runCommand(world, ["audit", join(world.folder, "a.audit"), "--authors", team.url], {
    REMUDA_TOKEN: "bob",
  });
  expect(stdout).toContain('author: "alice" signed 1 records');
});
