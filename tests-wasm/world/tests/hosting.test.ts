/** `remuda/admin` and its members, from Node. */
import { follow, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const ENCRYPTED = { class: "standard", encrypted: true };
const WEB_SITE = "http://127.0.0.1:8080";
const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

/** Explicit options for one transport, without renewal. */
async function direct(team, scheme: string, user = "mallory") {
  const { generateHolderKey, generateMemberKey } = team.node.imports.remuda;
  const [holder, member] = [await generateHolderKey(), await generateMemberKey()];
  await team.admin.addMember({ user, memberKey: member.publicKey });
  const answer = await team.admin.access({ user, holderKey: holder.publicKey, memberKey: member.publicKey });
  return {
    ...answer,
    grant: Buffer.from(answer.grant, "hex"),
    endpoint: answer.endpoint.replace("http", scheme),
    signer: holder.privateKey,
    allowLoopback: true,
    laneNames: true,
    dataKeys: undefined,
    ...(answer.keyGrant && { keyStream: { memberKey: member, grant: Buffer.from(answer.keyGrant, "hex") } }),
  };
}

test("a removed member reads no later record, and the provider never holds a secret", async (world) => {
  const team = await startTeam(world, ENCRYPTED);
  const { admin } = team.server.imports;
  const alice = await team.join("alice");
  const readers = [follow(await team.join("mallory"))];
  for (const scheme of ["ws", "http"])
    readers.push(follow(await team.node.imports.remuda.connect(await direct(team, scheme))));
  const device = await direct(team, "ws");
  await put(alice, "before removal");
  for (const { texts } of readers) await world.eventually(() => expect(texts.length).toBe(1));

  await team.admin.removeMember("mallory");
  await put(alice, "after removal");
  const stale = "provider/authorization-generation-stale";
  expect(await Promise.all(readers.map(({ ended }) => ended))).toEqual(["client/access-denied", stale, stale]);
  expect(readers.map(({ texts }) => texts.length)).toEqual([1, 1, 1]);
  team.admin = await admin.openStream(team.owner);
  expect(await refusal(team.join("mallory"))).toMatch(/^client\/access-denied.*removed/);

  // Even with the ciphertext and the whole key stream, the removed device's key opens only the old generation.
  const leak = await direct(team, "ws", "carol");
  const spy = await team.node.imports.remuda.connect({
    ...leak,
    keyStream: { ...leak.keyStream, memberKey: device.keyStream.memberKey },
  });
  follow(spy);
  const stored = async () => (await spy.subscribe({ lanes: ["chat"] }).read(0, 1 << 20)).map(({ sealed }) => sealed);
  await world.eventually(async () => expect(await stored()).toEqual([null, "encryption/no-key"]));

  team.rights.erin = { history: false };
  const [dave, erin] = [follow(await team.join("dave")), follow(await team.join("erin"))];
  await world.eventually(() =>
    expect([...dave.texts, ...erin.texts]).toEqual([
      "before removal",
      "after removal",
      "encryption/no-key",
      "after removal",
    ]),
  );

  const { root, adminSeed } = team.owner.keys;
  const of = { root, streamId: team.admin.streamId };
  const secrets = [
    root,
    adminSeed,
    (await admin.deriveRotationKey(of)).seed,
    hex(await admin.deriveDataKey({ ...of, generation: 1 })),
    hex(Buffer.from("after removal")),
  ];
  const state = [...team.owner.state.rows.values()].join();
  const isStored = (secret: string) =>
    state.includes(secret) ||
    [secret, Buffer.from(secret, "hex")].some((it) => team.provider.folder.filesWith(it).length > 0);
  expect([...secrets, team.admin.streamId].filter(isStored)).toEqual([team.admin.streamId]);
  expect(team.provider.folder.filesWith(Buffer.from(team.admin.streamId, "hex"))).not.toEqual([]);
  expect(team.errors).toEqual([]);
});

test("an interrupted removal is finished later, and its unused key is skipped for the next removed member", async (world) => {
  const team = await startTeam(world, ENCRYPTED);
  const { admin } = team.server.imports;
  for (const user of ["bob", "carol"])
    await team.admin.addMember({ user, memberKey: (await team.node.imports.remuda.generateMemberKey()).publicKey });
  const crashing = await admin.openStream({ ...team.owner, submit: () => Promise.reject(new Error("crash")) });
  expect(await refusal(crashing.removeMember("bob"))).toBe("crash");
  // Carol has an envelope of generation 1, which was published but never activated.
  await team.admin.removeMember("carol");
  expect((await team.admin.read()).stream.encryptionGeneration).toBe(2n);
  expect(await refusal(crashing.revokeGrants())).toBe("crash");
  await put(await team.join("alice"), "hello");
  expect((await team.admin.read()).stream.encryptionGeneration).toBe(3n);
});

test("a client outlasts many revocations and an outage of the access endpoint", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  const alice = await team.join("alice");
  const { texts } = follow(alice);
  for (let round = 0; round < 8; round++) {
    await put(alice, String(round));
    team.portal = round === 7 ? 403 : 0;
    team.requests = 0;
    await team.admin.revokeGrants();
  }
  await world.eventually(() => expect(team.requests).toBeGreaterThan(1));
  team.portal = 0;
  await put(alice, "8");
  await world.eventually(() => expect(texts.join("")).toBe("012345678"));
});

test("grants are scoped by lane and document names", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  team.rights = { bob: { lanes: ["café"], documents: ["notes"] }, carol: { verbs: ["APPEND", "CONSUME", "REPLAY"] } };
  const bob = await team.join("bob");
  await put(bob, "mine", "cafe\u0301");
  expect(await refusal(put(bob, "theirs"))).toMatch(/^provider\/lane-scope-denied/);
  expect(await refusal(put(bob, "typo", "a".repeat(63)))).toMatch(/^client\/invalid-argument.*64 hex digits/);
  expect(await refusal(put(await team.join("carol"), "no LANE_ADMIN"))).toMatch(/^provider\/lane-not-found/);
  const author = team.open(bob, "notes");
  author.doc.getText().insert(0, "hello");
  await author.whenArchived();
  await team.admin.removeMember("bob");
  const reader = team.open(await team.join("alice"), "notes");
  await world.eventually(() => expect(reader.synced && String(reader.doc.getText())).toBe("hello"));
});

test("mistakes of an owner or a caller name their cause and change nothing", async (world) => {
  const team = await startTeam(world, ENCRYPTED);
  const { admin } = team.server.imports;
  const { owner } = team;
  const before = await team.admin.read();
  world.process().serve(WEB_SITE, async () => new Response("Not found", { status: 404 }));
  const mistakes: [object, RegExp][] = [
    [{ keys: { ...owner.keys, adminSeed: "1".repeat(64) } }, /^admin\/wrong-key.*adminSeed/],
    [{ keys: { ...owner.keys, root: "1".repeat(64) } }, /^admin\/wrong-key.*root/],
    [{ keys: { ...owner.keys, root: "secret" } }, /^client\/invalid-argument.*keys.root.*not this string/],
    [{ providerKey: "1".repeat(64) }, /^admin\/wrong-key.*providerKey/],
    [{ encrypted: false }, /^admin\/stream-exists/],
    [{ name: "new", config: { retentionMs: 0 } }, /^admin\/refused.*retentionMs/],
    [{ name: "new", config: { retention: 5 } }, /^client\/invalid-argument.*not retention/],
    [{ node: "localhost:8339" }, /^client\/invalid-argument.*https:/],
    [{ node: WEB_SITE }, /^admin\/unreachable.*not a Remuda provider/],
  ];
  for (const [change, message] of mistakes)
    expect(await refusal(admin.createStream({ ...owner, ...ENCRYPTED, ...change }))).toMatch(message);
  expect(await refusal(admin.openStream({ ...owner, name: "new" }))).toMatch(/^admin\/no-stream/);
  expect(await refusal(team.admin.removeMember(""))).toMatch(/^client\/invalid-argument.*user/);
  const holderKey = hex((await team.node.imports.remuda.generateHolderKey()).publicKey);
  const post = async (body: string, type = "application/json") =>
    (
      await team.node.realm.scope.fetch(`${team.url}/access`, {
        method: "POST",
        headers: { "content-type": type, cookie: "user=bob" },
        body,
      })
    ).status;
  const zeroKey = JSON.stringify({ holderKey, memberKey: "0".repeat(64) });
  expect([await post("{"), await post(zeroKey), await post(" ".repeat(5_000)), await post("{}", "text/plain")]).toEqual(
    [400, 400, 413, 415],
  );
  const grant = await team.admin.issueGrant({
    holderKey,
    memberKey: (await team.node.imports.remuda.generateMemberKey()).publicKey,
  });
  const later = { context: team.admin.context, stream: before.stream, nowMs: world.now + 7_200_000 };
  expect(await refusal(admin.verifyGrant(grant, later))).toMatch(/^admission\/grant-expired/);
  expect([await team.admin.read(), await team.admin.members()]).toEqual([before, []]);
});

test("a migration to another provider resumes, and closes the old stream last", async (world) => {
  const team = await startTeam(world, ENCRYPTED);
  const { admin } = team.server.imports;
  const alice = await team.join("alice");
  await team.admin.addMember({ user: "mallory" });
  await put(alice, "one");
  await team.admin.removeMember("mallory");
  await put(alice, "two");
  const { ended } = follow(alice);
  const target = { ...team.owner, ...ENCRYPTED, node: world.provider().url };
  const seeded = async (name: string, text: string) => {
    const stream = await admin.createStream({ ...target, name });
    await put(await stream.connect(), text);
    return stream;
  };
  const migrate = async (to, redirect) =>
    admin.migrateStream({ from: await admin.openStream(team.owner), to, redirect });
  const crash = () => Promise.reject(new Error("crash"));
  expect(await refusal(migrate(await seeded("used", "foreign"), crash))).toMatch(/^admin\/migration-mismatch/);
  await admin.cancelMigration(team.admin);
  await put(alice, "three");

  // As after a run that stopped one record into the copy.
  const [from, to] = [team.admin, await seeded("new", "one")];
  expect(await refusal(migrate(to, crash))).toBe("crash");
  expect((await from.read()).stream.status).toBe("active");
  expect(await migrate(to, () => Object.assign(team, { admin: to }))).toMatchObject({ records: 3, hasGap: false });
  expect((await from.read()).stream.status).toBe("closed");
  expect(await ended).toBe("client/stream-changed");
  const { texts } = follow(await team.join("alice"));
  await world.eventually(() => expect(texts).toEqual(["one", "two", "three"]));
  expect(await refusal(team.join("mallory"))).toMatch(/removed/);
});
