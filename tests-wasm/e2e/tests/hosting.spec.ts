/** The self-hosted provider and `remuda/admin`, from Node. */
import { once } from "node:events";
import { cpSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, generateHolderKey, generateMemberKey } from "remuda";
import * as admin from "remuda/admin";
import { WebSocket } from "ws";
import { follow, PLAIN, put, refusal, startHosted } from "../support/hosted.js";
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

test("the host limits streams, stored bytes and request rates, and needs a token", async ({ programs }) => {
  const host = await programs.host(["--max-streams", "1", "--requests-per-second", "30", "--trust-proxy"]);
  const owner = { node: host.url, token: TOKEN, keys: admin.generateOwnerKeys(), ...PLAIN, state: undefined };
  expect(await refusal(admin.createStream({ ...owner, name: "one", token: undefined }))).toMatch(
    /^admin\/operator-token.*missing/,
  );
  expect(await refusal(admin.createStream({ ...owner, name: "one", token: "wrong" }))).toMatch(
    /^admin\/operator-token.*wrong/,
  );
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
  await Promise.all(Array.from({ length: 100 }, () => stream.read()));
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

test("keygen, stream and grant", async ({ programs }) => {
  const host = await programs.host();
  const remuda = (line: string) =>
    programs.run([...REMUDA, ...line.split(" "), ...(line === "keygen" ? [] : ["--node", host.url])]);
  const json = async (line: string) => JSON.parse((await remuda(line)).stdout);
  expect((await remuda("stream create jobs")).stderr).toContain("remuda keygen");
  expect([(await remuda("keygen")).code, (await remuda("keygen")).code]).toEqual([0, 3]);
  const keys = join(programs.folder, ".remuda-private/.env.keys.json");
  expect(statSync(keys).mode & 0o777).toBe(0o600);
  writeFileSync(keys, `\ufeff${readFileSync(keys)}`, "utf16le");
  expect(await json("stream create jobs --class standard --no-encrypted --set maxLanes=9")).toMatchObject({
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
