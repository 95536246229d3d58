/** The self-hosted provider and `remuda/admin`, from Node. */
import { once } from "node:events";
import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, generateHolderKey, generateMemberKey } from "remuda";
import * as admin from "remuda/admin";
import { RemudaProvider } from "remuda/yjs";
import { WebSocket } from "ws";
import * as Y from "yjs";
import { follow, put, refusal, startHosted } from "../support/hosted.js";
import { expect, PROVIDER, REMUDA, TOKEN, test } from "../support/programs.js";

const ENCRYPTED = { class: "standard", encrypted: true };
const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

/** Explicit options for one transport, without renewal. */
async function direct(team, scheme: string, user = "mallory") {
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

test("every route refuses a caller without the right credential, and nothing changes", async ({ programs }) => {
  const team = await startHosted(programs);
  const { streamId } = team.admin;
  const before = await team.admin.read();
  const ask = async (method: string, path: string, headers = {}, body = undefined) =>
    (
      await fetch(team.host.url + path, {
        method,
        headers: { "content-type": "application/octet-stream", ...headers },
        body,
      })
    ).status;
  const close = await admin.encodeInstruction({ type: "CloseStream", streamId });
  const instructions = `/instructions?sender=${team.owner.keys.owner}`;
  const operator = { authorization: `Bearer ${TOKEN}` };
  for (const headers of [{}, { authorization: "Bearer wrong" }]) {
    expect([await ask("GET", "/registry", headers), await ask("POST", instructions, headers, close)]).toEqual([
      401, 401,
    ]);
  }
  expect(await ask("POST", `/instructions?sender=${"1".repeat(40)}`, operator, close)).toBe(403);
  expect(await ask("POST", instructions, operator, Buffer.alloc(33_000))).toBe(413);
  expect(await ask("POST", instructions, operator, close.subarray(1))).toBe(400);
  for (const route of [
    "heads",
    "open",
    "due",
    ...["get", "put", "history"].map((action) => `${"0".repeat(64)}/${action}`),
  ]) {
    expect(await ask("POST", `/snapshots/${streamId}/${route}`, operator, "{}"), route).toBe(401);
  }
  for (const path of [
    "/",
    "/access",
    "/cbqs",
    "/demo/info",
    "/demo/grant",
    "/demo/control/lies",
    "/app/join",
    "/app/members",
    `/streams/${streamId}/demo/info`,
  ]) {
    expect([await ask("GET", path, operator), await ask("POST", path, operator)], path).toEqual([404, 404]);
  }
  const foreign = { origin: "https://other.example" };
  expect([await ask("GET", "/health"), await ask("GET", "/health", foreign)]).toEqual([200, 403]);
  const [error] = await once(new WebSocket(`${team.host.url}/streams/${streamId}/cbqs`, foreign), "error");
  expect(error.message).toContain("403");

  const { adminSeed } = admin.generateOwnerKeys();
  const forger = {
    context: team.admin.context,
    adminSeed,
    stream: { ...before.stream, adminKey: await admin.derivePublicKey(adminSeed) },
  };
  for (const scheme of ["ws", "http"]) {
    const options = await direct(team, scheme);
    const grant = await admin.issueGrant(forger, {
      holderKey: (await admin.decodeGrant(options.grant)).holderSigningKey,
    });
    expect(await follow(await programs.own(connect({ ...options, grant }))).ended).toBe("provider/invalid-grant");
  }
  expect(await refusal(team.join(""))).toMatch(/^client\/access-denied.*token or cookie is missing/);
  expect(await follow(await team.join("alice", { providerKey: "1".repeat(64) })).ended).toBe(
    "client/provider-key-mismatch",
  );
  expect(await team.admin.read()).toEqual(before);
});

test("a removed member reads no later record, and the provider never holds a secret", async ({ programs }) => {
  const team = await startHosted(programs, ENCRYPTED);
  const alice = await team.join("alice");
  const readers = [follow(await team.join("mallory"))];
  for (const scheme of ["ws", "http"]) readers.push(follow(await programs.own(connect(await direct(team, scheme)))));
  const device = await direct(team, "ws");
  await put(alice, "before removal");
  for (const { texts } of readers) await expect.poll(() => texts.length).toBe(1);

  await team.admin.removeMember("mallory");
  await put(alice, "after removal");
  const stale = "provider/authorization-generation-stale";
  expect(await Promise.all(readers.map(({ ended }) => ended))).toEqual(["client/access-denied", stale, stale]);
  expect(readers.map(({ texts }) => texts.length)).toEqual([1, 1, 1]);
  team.admin = await admin.openStream(team.owner);
  expect(await refusal(team.join("mallory"))).toMatch(/^client\/access-denied.*removed/);

  // Even with the ciphertext and the whole key stream, the removed device's key opens only the old generation.
  const leak = await direct(team, "ws", "carol");
  const spy = await programs.own(
    connect({ ...leak, keyStream: { ...leak.keyStream, memberKey: device.keyStream.memberKey } }),
  );
  follow(spy);
  const stored = async () => (await spy.subscribe({ lanes: ["chat"] }).read(0, 1 << 20)).map(({ sealed }) => sealed);
  await expect.poll(stored).toEqual([null, "encryption/no-key"]);

  team.rights.erin = { history: false };
  const [dave, erin] = [follow(await team.join("dave")), follow(await team.join("erin"))];
  await expect
    .poll(() => [...dave.texts, ...erin.texts])
    .toEqual(["before removal", "after removal", "encryption/no-key", "after removal"]);

  const { root, adminSeed } = team.owner.keys;
  const of = { root, streamId: team.admin.streamId };
  const secrets = [
    root,
    adminSeed,
    (await admin.deriveRotationKey(of)).seed,
    hex(await admin.deriveDataKey({ ...of, generation: 1 })),
    hex(Buffer.from("after removal")),
  ];
  const files = readdirSync(programs.folder, { recursive: true }).filter((name) => /\.(redb|json)$/.test(name));
  const disk = Buffer.concat(files.map((name) => readFileSync(join(programs.folder, name))));
  expect([files.length, ...secrets.filter((secret) => disk.includes(secret, "hex") || disk.includes(secret))]).toEqual([
    4,
  ]);
  expect(team.errors).toEqual([]);
});

test("an interrupted removal is finished later, and its unused key is skipped for the next removed member", async ({
  programs,
}) => {
  const team = await startHosted(programs, ENCRYPTED);
  for (const user of ["bob", "carol"])
    await team.admin.addMember({ user, memberKey: (await generateMemberKey()).publicKey });
  const crashing = await admin.openStream({ ...team.owner, submit: () => Promise.reject(new Error("crash")) });
  expect(await refusal(crashing.removeMember("bob"))).toBe("crash");
  // Carol has an envelope of generation 1, which was published but never activated.
  await team.admin.removeMember("carol");
  expect((await team.admin.read()).stream.encryptionGeneration).toBe(2n);
  expect(await refusal(crashing.revokeGrants())).toBe("crash");
  await put(await team.join("alice"), "hello");
  expect((await team.admin.read()).stream.encryptionGeneration).toBe(3n);
});

test("a client outlasts many revocations and an outage of the access endpoint", async ({ programs }) => {
  const team = await startHosted(programs, { class: "standard" });
  const alice = await team.join("alice");
  const { texts } = follow(alice);
  for (let round = 0; round < 8; round++) {
    await put(alice, String(round));
    team.portal = round === 7 ? 403 : 0;
    team.requests = 0;
    await team.admin.revokeGrants();
  }
  await expect.poll(() => team.requests).toBeGreaterThan(1);
  team.portal = 0;
  await put(alice, "8");
  await expect.poll(() => texts.join("")).toBe("012345678");
});

test("grants are scoped by lane and document names", async ({ programs }) => {
  const team = await startHosted(programs, { encrypted: true });
  team.rights = { bob: { lanes: ["café"], documents: ["notes"] }, carol: { verbs: ["APPEND", "CONSUME", "REPLAY"] } };
  const bob = await team.join("bob");
  await put(bob, "mine", "cafe\u0301");
  expect(await refusal(put(bob, "theirs"))).toMatch(/^provider\/lane-scope-denied/);
  expect(await refusal(put(bob, "typo", "a".repeat(63)))).toMatch(/^client\/invalid-argument.*64 hex digits/);
  expect(await refusal(put(await team.join("carol"), "no LANE_ADMIN"))).toMatch(/^provider\/lane-not-found/);
  const open = (remuda) => {
    const provider = new RemudaProvider(remuda, "notes", new Y.Doc());
    programs.cleanups.push(
      () => provider.doc.destroy(),
      () => provider.destroy(),
    );
    return provider;
  };
  const author = open(bob);
  author.doc.getText().insert(0, "hello");
  await author.whenArchived();
  await team.admin.removeMember("bob");
  const reader = open(await team.join("alice"));
  await expect.poll(() => reader.synced && String(reader.doc.getText())).toBe("hello");
});

test("mistakes of an owner or a caller name their cause and change nothing", async ({ programs }) => {
  const team = await startHosted(programs, ENCRYPTED);
  const { owner } = team;
  const before = await team.admin.read();
  const mistakes: [object, RegExp][] = [
    [{ token: undefined }, /^admin\/operator-token.*missing/],
    [{ token: "wrong" }, /^admin\/operator-token.*wrong/],
    [{ keys: { ...owner.keys, adminSeed: "1".repeat(64) } }, /^admin\/wrong-key.*adminSeed/],
    [{ keys: { ...owner.keys, root: "1".repeat(64) } }, /^admin\/wrong-key.*root/],
    [{ keys: { ...owner.keys, root: "secret" } }, /^client\/invalid-argument.*keys.root.*not this string/],
    [{ providerKey: "1".repeat(64) }, /^admin\/wrong-key.*providerKey/],
    [{ encrypted: false }, /^admin\/stream-exists/],
    [{ name: "new", config: { retentionMs: 0 } }, /^admin\/refused.*retentionMs/],
    [{ name: "new", config: { retention: 5 } }, /^client\/invalid-argument.*not retention/],
    [{ node: "localhost:8339" }, /^client\/invalid-argument.*https:/],
    [{ node: team.url }, /^admin\/unreachable.*not a Remuda provider/],
  ];
  for (const [change, message] of mistakes)
    expect(await refusal(admin.createStream({ ...owner, ...ENCRYPTED, ...change }))).toMatch(message);
  expect(await refusal(admin.openStream({ ...owner, name: "new" }))).toMatch(/^admin\/no-stream/);
  expect(await refusal(team.admin.removeMember(""))).toMatch(/^client\/invalid-argument.*user/);
  const holderKey = hex((await generateHolderKey()).publicKey);
  const post = async (body: string, type = "application/json") =>
    (await fetch(`${team.url}/access`, { method: "POST", headers: { "content-type": type, cookie: "user=bob" }, body }))
      .status;
  const zeroKey = JSON.stringify({ holderKey, memberKey: "0".repeat(64) });
  expect([await post("{"), await post(zeroKey), await post(" ".repeat(5_000)), await post("{}", "text/plain")]).toEqual(
    [400, 400, 413, 415],
  );
  const grant = await team.admin.issueGrant({ holderKey, memberKey: (await generateMemberKey()).publicKey });
  const later = { context: team.admin.context, stream: before.stream, nowMs: Date.now() + 7_200_000 };
  expect(await refusal(admin.verifyGrant(grant, later))).toMatch(/^admission\/grant-expired/);
  expect([await team.admin.read(), await team.admin.members()]).toEqual([before, []]);
});

test("the host limits streams, stored bytes and request rates, and needs a token", async ({ programs }) => {
  const host = await programs.host(["--max-streams", "1", "--requests-per-second", "30", "--trust-proxy"]);
  const owner = { node: host.url, token: TOKEN, keys: admin.generateOwnerKeys() };
  const stream = await admin.createStream({ ...owner, name: "one", config: { retainedBytesLimit: 2_000 } });
  expect(await refusal(admin.createStream({ ...owner, name: "two" }))).toMatch(/--max-streams/);
  const client = await programs.own(stream.connect());
  await put(client, "x".repeat(2_000));
  const [failed, waiting] = [once(client, "failure"), put(client, "more")];
  expect((await failed)[0].detail.failure.meaning).toContain("retained bytes");
  await stream.configure({ retainedBytesLimit: 10_000, fastBatchMaxRecords: 1 });
  await waiting;
  const health = (client: string) => fetch(`${host.url}/health`, { headers: { "x-forwarded-for": client } });
  const burst = () =>
    Promise.all(Array.from({ length: 70 }, async () => (await health("192.0.2.1")).headers.get("retry-after")));
  await expect.poll(burst).toContain("1");
  expect((await health("192.0.2.2")).status).toBe(200);
  expect((await programs.run([PROVIDER, "host", "--data", "x"], { REMUDA_OPERATOR_TOKEN: "" })).stderr).toContain(
    "Set REMUDA_OPERATOR_TOKEN",
  );
});

test("records survive kill -9 and a restored backup", async ({ programs }) => {
  const team = await startHosted(programs, ENCRYPTED);
  const [data, backup] = ["data", "backup"].map((name) => join(programs.folder, name));
  const alice = await team.join("alice");
  await put(alice, "one");
  await team.host.end();
  await team.host.start();
  await put(alice, "two");
  await team.host.end("SIGTERM");
  cpSync(data, backup, { recursive: true });
  expect((await programs.run([PROVIDER, "serve", "--data", data, "--listen", "127.0.0.1:0"])).stderr).toContain(
    "belongs to `host`",
  );
  rmSync(join(data, "streams"), { recursive: true });
  await team.host.start();
  expect(await refusal(team.admin.read())).toContain("admin/stream-quarantined");
  await team.host.end("SIGTERM");
  cpSync(backup, data, { recursive: true });
  await team.host.start();
  await put(alice, "three");
  const { texts } = follow(await team.join("bob"));
  await expect.poll(() => texts).toEqual(["one", "two", "three"]);
});

test("a migration to another provider resumes, and closes the old stream last", async ({ programs }) => {
  const team = await startHosted(programs, ENCRYPTED);
  const alice = await team.join("alice");
  await team.admin.addMember({ user: "mallory" });
  await put(alice, "one");
  await team.admin.removeMember("mallory");
  await put(alice, "two");
  const { ended } = follow(alice);
  const target = { ...team.owner, ...ENCRYPTED, node: (await programs.host([], "other")).url };
  const seeded = async (name: string, text: string) => {
    const stream = await admin.createStream({ ...target, name });
    await put(await programs.own(stream.connect()), text);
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
  await expect.poll(() => texts).toEqual(["one", "two", "three"]);
  expect(await refusal(team.join("mallory"))).toMatch(/removed/);
});

test("keygen, stream and grant", async ({ programs }) => {
  const host = await programs.host();
  const remuda = (line: string) =>
    programs.run([...REMUDA, ...line.split(" "), ...(line === "keygen" ? [] : ["--node", host.url])]);
  const json = async (line: string) => JSON.parse((await remuda(line)).stdout);
  expect((await remuda("stream create jobs")).stderr).toContain("remuda keygen");
  expect([(await remuda("keygen")).code, (await remuda("keygen")).code]).toEqual([0, 3]);
  const keys = join(programs.folder, ".remuda-keys.json");
  expect(statSync(keys).mode & 0o777).toBe(0o600);
  writeFileSync(keys, `\ufeff${readFileSync(keys)}`, "utf16le");
  expect(await json("stream create jobs --class standard --set maxLanes=9")).toMatchObject({
    deliveryClass: "standard",
    config: { maxLanes: 9 },
  });
  const { stdout } = await remuda(
    `grant issue jobs --holder ${hex((await generateHolderKey()).publicKey)} --verbs consume,replay --lane a`,
  );
  writeFileSync(join(programs.folder, "grant.txt"), stdout);
  expect(await json("grant verify grant.txt")).toMatchObject({
    verbs: ["CONSUME", "REPLAY"],
    laneScope: [expect.any(String)],
  });
  await remuda("stream revoke jobs");
  expect((await remuda(`grant verify ${stdout}`)).stderr).toContain("admission/authorization-generation");
  expect((await remuda("stream close jobs")).stderr).toContain("--yes");
  expect((await json("stream close jobs --yes")).status).toBe("closed");
});
