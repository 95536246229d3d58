/** What an operator does with `remuda-provider`, as `pkg/docs/operate/operations.md` describes it. */
import { once } from "node:events";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { connect as dial } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createStream, generateOwnerKeys, openStream } from "remuda/admin";
import { follow, PLAIN, put, refusal } from "../support/hosted.js";
import { freePort } from "../support/ports.js";
import { expect, PRODUCTION, TOKEN, test } from "../support/programs.js";

const call = (url: string, method = "GET", token = TOKEN) =>
  fetch(url, { method, headers: { authorization: `Bearer ${token}` } });
const ownerAt = (node: string) => ({
  node,
  token: TOKEN,
  keys: generateOwnerKeys(),
  ...PLAIN,
  state: undefined,
  name: "team",
});

test("metrics and the log name the stream, and the operator's routes need the token", async ({ programs }) => {
  const host = await programs.host();
  const admin = await createStream({ ...ownerAt(host.url), class: "standard" });
  const client = await programs.own(admin.connect());
  await put(client, "one");
  expect(await refusal(client.closeLane("ab".repeat(32)))).toContain("lane-not-found");
  await admin.revokeGrants();
  const metrics = await (await call(`${host.url}/metrics`)).text();
  expect(metrics).toContain(`remuda_appends_total{stream="${admin.streamId}"} 1`);
  expect(metrics).toContain(`remuda_refusals_total{stream="${admin.streamId}",code="LaneNotFound"}`);
  for (const text of ["refused: no such lane", "all grants were revoked"])
    await expect.poll(() => host.output.split("\n").find((line) => line.includes(text))).toContain(admin.streamId);

  const stream = `/admin/streams/${admin.streamId}`;
  const routes = ["GET /metrics", "GET /admin/streams", `DELETE ${stream}`, `POST ${stream}/erase`];
  for (const [method, path] of [...routes, "POST /admin/backups"].map((route) => route.split(" ")))
    expect((await call(host.url + path, method, "wrong")).status, path).toBe(401);
  expect((await (await call(`${host.url}/admin/backups`, "POST")).json()).code).toBe("no-backup-folder");
  expect((await (await call(`${host.url}${stream}/reopen-lanes`, "POST")).json()).code).toBe("invalid-request");
  for (const path of ["/demo/info", "/demo/control/lies", "/access"])
    expect((await call(host.url + path)).status, path).toBe(404);
});

test("a backup that is taken during writes has every record that was durable before it", async ({ programs }) => {
  const host = await programs.host(["--backups", "backups"]);
  const owner = ownerAt(host.url);
  const client = await programs.own((await createStream({ ...owner, class: "standard" })).connect());
  const durable = [];
  let isWriting = true;
  const writing = (async () => {
    for (let index = 0; isWriting; index++) durable.push(await put(client, `${index}`).then(() => `${index}`));
  })();
  await expect.poll(() => durable.length).toBeGreaterThan(20);
  const before = [...durable];
  const { folder, skipped } = await (await call(`${host.url}/admin/backups`, "POST")).json();
  isWriting = false;
  await writing;
  await host.end();
  expect(skipped).toEqual([]);
  expect(statSync(join(programs.folder, folder, "provider.redb")).mode & 0o077).toBe(0);

  const restored = await programs.host([], folder);
  const { texts } = follow(await programs.own((await openStream({ ...owner, node: restored.url })).connect()));
  await expect.poll(() => texts.slice(0, before.length)).toEqual(before);
});

test("the next token works beside the current one", async ({ programs }) => {
  const next = "n".repeat(32);
  const start = async (env: object) =>
    programs.start([PRODUCTION, "--data", "data", "--listen", `127.0.0.1:${await freePort()}`], undefined, env);
  const statuses = ({ url }) =>
    Promise.all([TOKEN, next].map(async (it) => (await call(`${url}/registry`, "GET", it)).status));
  const both = await start({ REMUDA_OPERATOR_TOKEN_NEXT: next });
  expect(await statuses(both)).toEqual([200, 200]);
  await both.end("SIGTERM");
  expect(await statuses(await start({ REMUDA_OPERATOR_TOKEN: next }))).toEqual([401, 200]);
});

test("a provider runs from variables and a token file, logs JSON, and outlasts SIGHUP", async ({ programs }) => {
  const { stdout: help } = await programs.run([PRODUCTION, "--help"]);
  expect(help.match(/\[env: REMUDA_/g)).toHaveLength(help.match(/^ {6}--/gm).length);
  writeFileSync(join(programs.folder, "token"), `${TOKEN}\n`);
  const host = await programs.start([PRODUCTION], /listening on/, {
    REMUDA_OPERATOR_TOKEN: "",
    REMUDA_OPERATOR_TOKEN_FILE: "token",
    REMUDA_PROVIDER_DATA: "data",
    REMUDA_PROVIDER_DATABASE: "",
    REMUDA_PROVIDER_BACKUPS: "backups",
    REMUDA_PROVIDER_LISTEN: "127.0.0.1:0",
    REMUDA_PROVIDER_ORIGIN: "https://a.example, https://b.example",
    REMUDA_PROVIDER_TRUST_PROXY: "1",
    REMUDA_PROVIDER_LOG_FORMAT: "json",
  });
  host.child.kill("SIGHUP");
  const logged = () => host.output.match(/^\{.*\}$/gm)?.map((line) => JSON.parse(line));
  await expect.poll(logged).toMatchObject([{ level: "INFO", message: expect.stringContaining("SIGHUP") }]);
  expect((await fetch(`${host.url}/health`, { headers: { origin: "https://b.example" } })).status).toBe(200);

  const admin = await createStream({ ...ownerAt(host.url), class: "standard" });
  const [client, jobs] = [await programs.own(admin.connect()), { lane: "jobs", group: "workers" }];
  await client.createGroup(jobs);
  for (const job of ["rejected", "second", "third"]) await put(client, job, "jobs");
  for await (const delivery of client.group(jobs)) {
    await delivery.reject("no");
    break;
  }
  await call(`${host.url}/admin/backups`, "POST");
  const metrics = await (await call(`${host.url}/metrics`)).text();
  const series = (name: string) => [...metrics.matchAll(new RegExp(`^remuda_${name}(\\{.*\\})? (\\d+)`, "gm"))];
  const [waiting, dead, backup] = ["queue_waiting_jobs", "queue_dead_letters", "last_backup_timestamp_seconds"].map(
    (name) => Number(series(name)[0][2]),
  );
  expect([waiting, dead, Math.abs(backup - Date.now() / 1_000) < 600]).toEqual([2, 1, true]);
  const labels = (name: string) => new Set(series(name).map(([, labels]) => labels));
  expect(labels("stream_limit_bytes")).toEqual(labels("stream_used_bytes"));
});

test("small records fill the files only in proportion to the limit", async ({ programs }) => {
  const [host, limit] = [await programs.host(), 200_000];
  const admin = await createStream({ ...ownerAt(host.url), class: "standard", config: { retainedBytesLimit: limit } });
  const client = await programs.own(admin.connect());
  for (let index = 0; index < 400; index++)
    await client.append({ lane: "chat", payload: "ten bytes.", ordered: false });
  await expect.poll(() => host.output).toContain("retained bytes are used up");
  await host.end("SIGTERM");
  const folder = join(programs.folder, "data/streams", admin.streamId);
  expect(readdirSync(folder).reduce((sum, name) => sum + statSync(join(folder, name)).size, 0)).toBeLessThan(5 * limit);
});

test("the provider raises its limit on open files, and drops a silent connection", async ({ programs }) => {
  const port = await freePort();
  const command = [PRODUCTION, "--data", "data", "--listen", `127.0.0.1:${port}`];
  const host = await programs.start(["sh", "-c", 'ulimit -Sn 256; exec "$@"', "sh", ...command]);
  if (process.platform === "linux")
    expect(
      Number(/open files\s+(\d+)/.exec(readFileSync(`/proc/${host.child.pid}/limits`, "utf8"))[1]),
    ).toBeGreaterThan(256);
  if (!process.env.REMUDA_FULL) return;
  const closed = once(dial(port, "127.0.0.1").resume(), "close").then(() => "closed");
  expect(await Promise.race([closed, sleep(45_000, "open", { ref: false })])).toBe("closed");
});

test("a new client is admitted by a provider whose clock is an hour behind, and writes by its time", async ({
  programs,
}) => {
  const host = await programs.host(["--clock-ahead-ms", "-3600000"]);
  const client = await programs.own((await createStream({ ...ownerAt(host.url), class: "standard" })).connect());
  const { texts } = follow(client);
  await put(client, "on time");
  expect(client.status.clockOffsetMs).toBeLessThan(-3_500_000);
  await expect.poll(() => texts).toEqual(["on time"]);
});
