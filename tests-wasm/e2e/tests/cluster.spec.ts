/** Several provider nodes on a real PostgreSQL server. `cluster-faults.spec.ts` has the seeded faults. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import pg from "pg";
import {
  backUpProvider,
  createStream,
  deleteStream,
  generateOwnerKeys,
  listStreams,
  openStream,
  postgresStore,
  recoverStream,
} from "remuda/admin";
import { getFileBlob, putFile } from "remuda/files";
import { openMls } from "remuda/streaming/mls";
import { FULL } from "../../support/machine.mjs";
import { Cluster, metric } from "../support/cluster.js";
import { follow, PLAIN, put, refusal, startHosted } from "../support/hosted.js";
import { freePort } from "../support/ports.js";
import { Postgres } from "../support/postgres.js";
import { expect, PRODUCTION, type Programs, REMUDA, TOKEN, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { bearer, hostTopics, SECRET } from "../support/topics-host.js";

async function startCluster(programs: Programs, count: number, flags: string[] = []) {
  const cluster = new Cluster(programs, await Postgres.start(programs), await freePort()).writeKey();
  await Promise.all([
    cluster.balance(),
    ...Array.from({ length: count }, () => cluster.add(flags, { REMUDA_TOPICS_SECRET: SECRET })),
  ]);
  return {
    cluster,
    owner: { node: cluster.url, token: TOKEN, keys: generateOwnerKeys(), ...PLAIN, state: cluster.database.url },
  };
}

test("another node continues after the stream's node is killed, and after the next one is stopped", async ({
  programs,
}) => {
  const { cluster, owner } = await startCluster(programs, 3);
  const admin = await createStream({ ...owner, name: "team", class: "standard", encrypted: true });
  const clients = await Promise.all([1, 2, 3].map(() => programs.own(admin.connect())));
  const [readers, written] = [clients.map((client) => follow(client)), []];
  for (const signal of ["SIGKILL", "SIGTERM", null] as const) {
    for (const client of clients) {
      written.push(`record ${written.length}`);
      await put(client, written.at(-1));
    }
    if (signal === "SIGKILL") {
      const forwarded = await Promise.all(cluster.nodes.map((node) => metric(node, "forwarded_requests_total")));
      expect(forwarded.filter((count) => count > 0).length).toBeGreaterThan(0);
    }
    if (signal) await (await cluster.owner(admin.streamId)).end(signal);
  }
  for (const { texts } of readers) await expect.poll(() => texts).toEqual(written);
  const last = await cluster.owner(admin.streamId);
  expect(last.output).toMatch(/broker epoch begins epoch=\d+ kind="Clean"/);
  expect(await cluster.database.sql("SELECT count(*) > 0 FROM remuda_state")).toBe("t");
  const key = readFileSync(join(programs.folder, "provider.key"), "utf8").trim();
  expect(await cluster.database.sql(`SELECT key FROM remuda_rows WHERE position('\\x${key}' IN value) > 0`)).toBe("");
});

test("a database that went back stops its streams on every node, until the owner recovers them", async ({
  programs,
}) => {
  test.skip(!FULL, "runs with --full");
  const { cluster, ...started } = await startCluster(programs, 2, ["--lease-ms", "3000"]);
  const [owner, { database }] = [{ ...started.owner, state: join(programs.folder, "state") }, cluster];
  const names = ["standard", "fast"] as const;
  const streams = await Promise.all(names.map((name) => createStream({ ...owner, name, class: name })));
  const write = async (admin, text: string) => {
    const client = await admin.connect();
    await put(client, text).finally(() => client.close());
  };
  await Promise.all(streams.map((admin) => write(admin, "replicated")));
  const restart = async (script: string) => {
    await database.crash();
    execFileSync("sh", ["-ec", script], { cwd: database.folder });
    await database.resume();
    await expect.poll(() => refusal(Promise.all(streams.map((admin) => admin.read())))).toBe("accepted");
  };
  await restart("cp -Rp data replica");
  await Promise.all(streams.map((admin) => write(admin, "lost")));
  await restart("mv data primary; mv replica data");

  const health = () => Promise.all(cluster.nodes.map(async ({ url }) => (await fetch(`${url}/health`)).json()));
  await expect.poll(health).toEqual(Array(2).fill({ status: "degraded", quarantined: 2 }));
  for (const node of cluster.nodes) expect(await metric(node, "stopped_streams")).toBe(2);
  const report = async ({ streamId }) => (await listStreams(owner)).find((it) => it.streamId === streamId);
  for (const admin of streams) {
    await expect
      .poll(() => report(admin))
      .toMatchObject({ status: "quarantined", problem: expect.stringContaining("went back") });
    const client = await admin.connect();
    const writing = refusal(put(client, "a second history"));
    const refused = new RegExp(`refused: the provider's storage has lost records.*${admin.streamId}`);
    await expect.poll(() => cluster.nodes.map(({ output }) => output).join()).toMatch(refused);
    await client.close({ discard: true });
    expect(await writing).not.toBe("accepted");
  }

  for (const name of names) {
    const { stream } = await recoverStream({ ...owner, name, confirm: () => true });
    const client = await programs.own(stream.connect());
    const { texts } = follow(client, "chat", { from: "start" });
    await put(client, "after");
    await expect.poll(() => texts).toEqual(["replicated", "after"]);
  }
  await expect.poll(health).toEqual(Array(2).fill({ status: "ok" }));
});

test("an interrupted import moves a data folder, and its clients continue", async ({ programs }) => {
  const [team, database] = await Promise.all([startHosted(programs, { encrypted: true }), Postgres.start(programs)]);
  const [alice, bob] = [await team.join("alice"), await team.join("bob")];
  const { texts } = follow(bob);
  await bob.subscribe({ lanes: ["chat"] }).caughtUp();
  await put(alice, "before");
  const bytes = new Uint8Array(randomBytes(600_000));
  const file = await putFile(alice, bytes, { lane: "chat" });
  await createStream({ ...team.owner, name: "gone" });
  await deleteStream({ ...team.owner, name: "gone" });

  const node = [PRODUCTION, "--database", database.url, "--key-file", "provider.key"];
  const importing = async () => {
    const { code, stderr } = await programs.run([...node, "--import", "data"]);
    return code === 0 ? "imported" : stderr;
  };
  expect(await importing()).toContain("another process has the database open");
  await team.host.end("SIGTERM");
  // The database refuses the file's chunks.
  await database.sql("ALTER TABLE remuda_rows ADD CONSTRAINT full_disk CHECK (length(value) < 50000)");
  expect(await importing()).toContain("was not imported");
  expect((await programs.run([...node, "--listen", "127.0.0.1:0"])).stderr).toContain("Run --import again");
  await database.sql("ALTER TABLE remuda_rows DROP CONSTRAINT full_disk");
  // The folder may be served until the import is complete.
  await team.host.start();
  await put(alice, "between");
  await team.host.end("SIGTERM");
  expect([await importing(), await importing()]).toEqual(["imported", "imported"]);
  await expect(team.host.start()).rejects.toThrow("was imported into PostgreSQL");

  await programs.start([...node, "--listen", new URL(team.host.url).host]);
  const copied = await programs.run([...REMUDA, "stream", "copy-state", "state", "--state", database.url]);
  expect(copied.code, copied.stderr).toBe(0);
  team.admin = await openStream({ ...team.owner, state: database.url });
  for (const client of [alice, bob]) client.online(true);
  await put(alice, "after");
  await expect.poll(() => texts).toEqual(["before", "between", "after"]);
  const copy = await getFileBlob(await team.join("carol"), file);
  expect(Buffer.from(await copy.arrayBuffer()).equals(bytes)).toBe(true);
  expect((await team.admin.members()).map(({ user }) => user)).toEqual(["alice", "bob", "carol"]);
  expect(await refusal(createStream({ ...team.owner, name: "gone" }))).toContain("was deleted");
});

test.describe(() => {
  test.skip(!FULL, "runs with --full");

  test("an idle stream closes, expires without a visitor, and is listed and backed up by any node", async ({
    programs,
  }) => {
    const { cluster, owner } = await startCluster(programs, 2, ["--idle-ms", "1000", "--backups", "backups"]);
    const create = (name: string, config = {}) => createStream({ ...owner, name, class: "standard", config });
    const [kept, short] = [
      await create("kept"),
      await create("short", { retentionMs: 6_000, idempotencyHorizonMs: 6_000 }),
    ];
    const connected = await programs.own(kept.connect());
    const leaving = await short.connect();
    await Promise.all([put(connected, "kept"), put(leaving, "expires")]);
    await leaving.close();
    const recordBytes = async (node: string) =>
      (await listStreams({ node, token: TOKEN })).find(({ streamId }) => streamId === short.streamId).recordBytes;
    await expect.poll(() => cluster.owner(short.streamId)).toBeUndefined();
    for (const { url } of cluster.nodes) expect(await recordBytes(url)).toBeGreaterThan(0);
    await expect.poll(() => recordBytes(cluster.url)).toBe(0);
    const { output } = await cluster.owner(kept.streamId);
    expect(output.split("\n").filter((line) => line.includes(kept.streamId) && /epoch begins/.test(line))).toHaveLength(
      1,
    );

    const { folder, skipped } = await backUpProvider(owner);
    expect(skipped).toEqual([]);
    cpSync(join(programs.folder, folder), join(programs.folder, "data"), { recursive: true });
    const restored = await openStream({ ...owner, node: (await programs.host()).url, name: "kept" });
    const { texts } = follow(await programs.own(restored.connect()));
    await expect.poll(() => texts).toEqual(["kept"]);

    await deleteStream({ ...owner, name: "kept" });
    for (const { url: node } of cluster.nodes) {
      expect(await refusal(openStream({ ...owner, node, name: "kept" }))).toContain("admin/no-stream");
      await expect.poll(() => listStreams({ node, token: TOKEN })).toMatchObject([{ streamId: short.streamId }]);
    }
  });

  test("clients of the other nodes do not wait for a paused node, which signs nothing afterwards", async ({
    programs,
  }) => {
    const { cluster, owner } = await startCluster(programs, 2);
    const [paused, other] = cluster.nodes;
    const { streamId } = await createStream({ ...owner, node: paused.url, name: "team", class: "standard" });
    const connect = async ({ url }) =>
      programs.own((await openStream({ ...owner, node: url, name: "team" })).connect());
    const [stranded, forwarded] = [await connect(paused), await connect(other)];
    await Promise.all([put(stranded, "before"), put(forwarded, "before")]);
    expect(await cluster.owner(streamId)).toBe(paused);
    paused.child.kill("SIGSTOP");
    const late = put(stranded, "sent to the paused node");
    await put(forwarded, "meanwhile");
    paused.child.kill("SIGCONT");
    await late;
    for (const { texts } of [follow(stranded), follow(forwarded)])
      await expect.poll(() => texts).toEqual(["before", "before", "meanwhile", "sent to the paused node"]);
    expect([await cluster.owner(streamId), await metric(paused, "lost_leases_total")]).toEqual([other, 1]);
  });

  test("an MLS group continues on another node, and its topics are in a backup", async ({ programs }) => {
    const { cluster, owner } = await startCluster(programs, 3, ["--topics", "--backups", "backups"]);
    const worker = () => new Worker(join(ROOT, "tests-wasm/e2e/support/mls-thread.mjs"), { execArgv: [] });
    const options = { endpoint: cluster.url, allowLoopback: true, worker, storage: "memory" as const };
    const open = (identity: string) =>
      programs.own(openMls({ ...options, identity, authorization: () => bearer(identity) }));
    const [alice, bob] = [await open("alice"), await open("bob")];
    await bob.publishKeyPackage();
    const group = await alice.createGroup();
    await alice.confirmed(group, (await alice.addMembers(group, [(await bob.self()).installation])).number);
    const messages = bob.messages();
    for (const signal of ["SIGKILL", "SIGTERM"] as const) {
      await (await cluster.owner("topics")).end(signal);
      await alice.confirmed(group, (await alice.send(group, signal)).number);
      let { value } = await messages.next();
      while (value.kind !== "application") ({ value } = await messages.next());
      expect(new TextDecoder().decode(value.content)).toBe(signal);
    }
    const stored = await metric(await cluster.owner("topics"), "topics_envelopes");
    const { folder } = await backUpProvider(owner);
    expect(await metric(await hostTopics(programs, ["--data", folder]), "topics_envelopes")).toBe(stored);
  });

  test("a database outage gives retryable errors, and ends by itself", async ({ programs }) => {
    const { cluster, owner } = await startCluster(programs, 2);
    const admin = await createStream({ ...owner, name: "team" });
    const client = await programs.own(admin.connect());
    await put(client, "before");
    await cluster.database.crash();
    const writing = put(client, "during");
    const health = () => Promise.all(cluster.nodes.map(async ({ url }) => (await fetch(`${url}/health`)).status));
    await expect.poll(health).toEqual([503, 503]);
    await expect(listStreams(owner)).rejects.toMatchObject({ code: "admin/unreachable", remedy: "retry" });
    await expect(admin.members()).rejects.toMatchObject({ code: "admin/state" });
    await expect.poll(() => client.status.connection).not.toBe("open");
    await cluster.database.resume();
    await expect.poll(health).toEqual([200, 200]);
    await writing;
    await admin.removeMember("mallory", { force: true });
  });

  test("/health fails while commits stall, although leases are renewed", async ({ programs }) => {
    const { cluster } = await startCluster(programs, 1);
    const health = async () => (await fetch(`${cluster.url}/health`)).status;
    const session = new pg.Client(cluster.database.url);
    await session.connect();
    await session.query("BEGIN; LOCK remuda_rows");
    await expect.poll(health, { timeout: 30_000 }).toBe(503);
    await session.end();
    await expect.poll(health, { timeout: 30_000 }).toBe(200);
  });

  test("a node checks the database's certificate and its own key", async ({ programs }) => {
    const database = await Postgres.start(programs, { tls: true });
    const key = { REMUDA_PROVIDER_SECRET_KEY: randomBytes(32).toString("hex") };
    const node = (url: string) => [PRODUCTION, "--listen", "127.0.0.1:0", "--database", url];
    const named = database.url.replace("127.0.0.1", "localhost");
    const authority = `sslmode=verify-full&sslrootcert=${join(database.folder, "ca.pem")}`;
    await programs.start(node(`${named}?${authority}`), /listening on/, key);
    const sessions = "pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE application_name = 'remuda-provider'";
    expect(await database.sql(`SELECT bool_and(ssl) FROM ${sessions}`)).toBe("t");
    writeFileSync(join(programs.folder, "windows.key"), `\ufeff${randomBytes(32).toString("hex")}\r\n`, "utf16le");
    for (const [command, env, cause] of [
      [node(`${named}?sslmode=verify-full`), key, "UnknownIssuer"],
      [node(`${database.url}?${authority}`), key, "not valid for name"],
      [node(database.url), {}, "pass --key-file"],
      [[...node(database.url), "--key-file", "windows.key"], {}, "Give every node the same key"],
    ] as const)
      expect((await programs.run([...command], env)).stderr).toContain(cause);
  });

  test("access endpoints share their state through pools of their own", async ({ programs }) => {
    const [database, host] = await Promise.all([Postgres.start(programs), programs.host()]);
    const owner = { node: host.url, token: TOKEN, keys: generateOwnerKeys(), ...PLAIN, name: "team", encrypted: true };
    const open = () => {
      const pool = new pg.Pool({ connectionString: database.url, max: 1 });
      programs.cleanups.push(() => pool.end());
      return createStream({ ...owner, state: postgresStore(pool) });
    };
    const servers = await Promise.all([open(), open(), open()]);
    const users = Array.from({ length: 12 }, (_, index) => `user ${index}`);
    await Promise.all(users.map((user, index) => servers[index % 3].addMember({ user })));
    await Promise.all(servers.map((server, index) => server.removeMember(users[index])));
    const members = await servers[0].members();
    expect(members.flatMap(({ user, isRemoved }) => (isRemoved ? user : [])).sort()).toEqual(users.slice(0, 3));
    expect(members).toHaveLength(users.length);
  });
});

test("an erasure does not say that PostgreSQL's files have lost the text", async ({ programs }) => {
  const { owner } = await startCluster(programs, 1);
  const admin = await createStream({ ...owner, name: "team" });
  const chat = await (await programs.own(admin.connect())).messages("chat");
  await (await chat.append("a password")).durable;
  const { value } = await chat[Symbol.asyncIterator]().next();
  expect(await admin.erase(value.position)).toMatchObject({ messages: 1, goneAtMs: Infinity });
});
