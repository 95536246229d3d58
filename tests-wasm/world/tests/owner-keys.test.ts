/** The owner's keys are replaced as the manual says, while members work. */

import { readFileSync, statSync, writeFileSync } from "node:fs";
import type { OwnerKeys } from "remuda/admin";
import { documented, startOwned } from "../support/owner.js";
import { MemoryState, openDocument, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";

/** Records and earlier snapshots go at once, so that a newcomer depends on the current snapshot. */
const FORGETFUL: [object, string[]] = [{ encrypted: true, config: { retentionMs: 1_000 } }, ["--history-ms", "0"]];

test("the admin key is rotated by the commands of the manual", async (world) => {
  const team = await startOwned(world, ...FORGETFUL);
  const { issueGrant, openStream, verifyGrant } = team.server.imports.admin;
  const [newKey, rotate] = documented("The admin key");
  const storedKeys = (): OwnerKeys => JSON.parse(readFileSync(team.keyFile, "utf8"));
  const [old, author] = [team.admin, await team.join("author")];
  const idle = (await team.load(author, "idle")).type("from before");
  await idle.whenArchived();
  idle.destroy();
  const page = (await team.load(author)).type("one");
  await page.whenDurable();
  const { generateHolderKey, generateMemberKey } = team.node.imports.remuda;
  const request = {
    holderKey: (await generateHolderKey()).publicKey,
    memberKey: (await generateMemberKey()).publicKey,
  };
  const grant = await old.issueGrant(request);

  expect(await team.run(rotate)).toMatchObject({ code: 3, stderr: expect.stringContaining("new-admin-key") });
  writeFileSync(`${team.keyFile}.new`, "the draft of a command that crashed");
  expect((await team.run(newKey)).code).toBe(0);
  const { adminSeed, ...rest } = team.owner.keys;
  expect(storedKeys()).toEqual({ ...rest, adminSeed: expect.any(String), earlierAdminSeeds: [adminSeed] });
  expect(statSync(team.keyFile).mode & 0o777).toBe(0o600);
  team.admin = await openStream({ ...team.owner, keys: storedKeys() });
  expect(await team.newcomerText(), "the new keys work before the rotation").toBe("one");

  expect(await team.run(rotate)).toMatchObject({ code: 0, json: { isChanged: true, republished: [] } });
  expect(await team.run(rotate)).toMatchObject({ code: 0, json: { isChanged: false } });
  const at = { context: old.context, stream: (await old.read()).stream };
  expect(await refusal(verifyGrant(grant, at))).toMatch(/^(verify|admission)\//);
  expect(await refusal(issueGrant({ ...at, adminSeed }, request))).toMatch(/^verify\/signature/);
  expect(await refusal(old.issueGrant(request))).toMatch(/^admin\/wrong-key.*load the new keys/);

  team.admin = await openStream({ ...team.owner, keys: { ...storedKeys(), earlierAdminSeeds: [] } });
  await page.type(" two").whenDurable();
  expect([await team.newcomerText(), await team.newcomerText("idle")]).toEqual(["one two", "from before"]);
  expect(team.errors).toEqual([]);
});

test("a snapshot from between two rotations opens after the second, which resumes", async (world) => {
  const team = await startOwned(world, ...FORGETFUL);
  const { openStream, withNewAdminKey } = team.server.imports.admin;
  const renew = async (): Promise<void> => {
    team.owner.keys = withNewAdminKey(team.owner.keys);
    team.admin = await openStream(team.owner);
  };
  const author = await team.join("author");
  await (await team.load(author, "plan", { presence: false })).type("unchanged").whenArchived();
  await author.close();
  await renew();
  await team.admin.rotateAdminKey();
  // A new data key makes a member publish again, under the second admin key for a checkpoint of the first.
  await team.admin.revokeGrants();
  const member = await team.join("member");
  await (await team.load(member, "plan", { presence: false })).whenArchived();
  await member.close();

  await renew();
  const interrupted = await openStream({ ...team.owner, submit: () => Promise.reject(new Error("no power")) });
  expect(await refusal(interrupted.rotateAdminKey())).toBe("no power");
  expect(await team.admin.rotateAdminKey()).toMatchObject({ isChanged: true, republished: [] });
  await world.eventually(async () => expect((await team.admin.usage()).recordBytes).toBe(0));
  expect(await team.newcomerText()).toBe("unchanged");
});

test("the root is replaced by a migration to new keys", async (world) => {
  const team = await startOwned(world, { encrypted: true });
  const { createStream, generateOwnerKeys, migrateStream } = team.server.imports.admin;
  await (await team.load(await team.join("author"))).type("moved").whenDurable();
  await team.admin.removeMember("author");
  const from = team.admin;
  await migrateStream({
    from,
    to: await createStream({ ...team.owner, keys: generateOwnerKeys(), encrypted: true }),
    async copy(source, target) {
      const page = openDocument(team.server.imports, source, "plan");
      await page.whenSynced;
      await new team.server.imports.yjs.RemudaProvider(target, "plan", page.doc).whenArchived();
    },
    redirect: (admin) => Object.assign(team, { admin }),
  });
  await from.deleteStream();
  expect(await team.newcomerText()).toBe("moved");
  expect(await refusal(team.join("author"))).toMatch(/removed/);
});

test("another provider's context creates nothing, so the name stays usable", async (world) => {
  const { createStream, generateOwnerKeys } = world.process().imports.admin;
  const options = { keys: generateOwnerKeys(), name: "team", encrypted: true };
  const { context } = await createStream({ ...options, node: world.provider().url, state: new MemoryState() });
  const moved = { ...options, node: world.provider().url, state: new MemoryState() };
  await expect(createStream({ ...moved, context })).rejects.toMatchObject({ code: "admin/registry-mismatch" });
  expect((await (await createStream(moved)).read()).stream.status).toBe("active");
});
