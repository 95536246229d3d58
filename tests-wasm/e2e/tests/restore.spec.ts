/** The steps of `backup.md` as written, with the provider and the state in folders or in PostgreSQL. */
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { generateOwnerKeys, listTenants, streamSet } from "remuda/admin";
import { put, refusal } from "../support/hosted.js";
import { freePort } from "../support/ports.js";
import { Postgres } from "../support/postgres.js";
import { expect, PRODUCTION, type Programs, REMUDA, TOKEN, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";

const MANUAL = readFileSync(join(ROOT, "pkg/docs/operate/backup.md"), "utf8");
const [BACK_UP, TO_FOLDER, TO_DATABASE, DRILL] = Array.from(
  MANUAL.matchAll(/```console\n(.*?)```/gs),
  ([, block]) => block,
);

async function startSite(programs: Programs, database?: Postgres) {
  const [address, keys] = [`127.0.0.1:${await freePort()}`, generateOwnerKeys()];
  const path = (name: string): string => resolve(programs.folder, name);
  writeFileSync(path(".remuda-keys.json"), JSON.stringify(keys));
  writeFileSync(path("provider.key"), "7".repeat(64), { mode: 0o600 });
  const storage = database ? ["--database", database.url, "--key-file", "provider.key"] : ["--data", "data"];
  const host = await programs.start([PRODUCTION, ...storage, "--backups", "backups", "--listen", address]);
  const owner = { node: host.url, token: TOKEN, keys, state: database?.url ?? path(".remuda-state") };
  const env = { REMUDA_URL: host.url, REMUDA_STATE: owner.state, DATABASE: database?.url, BACKUP: "" };

  function type(block: string, more = {}) {
    const script = block
      .replaceAll("npx remuda", `"${REMUDA.join('" "')}"`)
      .replaceAll("/var/lib/remuda", programs.folder);
    return programs.run(["sh", "-ec", script], { ...env, ...more });
  }

  /** Appends a text on a new server, and returns the tenant's texts through it. */
  async function visit(name: string, text: string): Promise<string[]> {
    const stream = await streamSet({ ...owner, class: "standard", encrypted: true, authors: false }).get(name);
    await stream.addMember({ user: "alice" });
    const [remuda, texts] = [await stream.connect(), []];
    await put(remuda, text);
    for await (const { record, payload } of remuda.subscribe({ lanes: ["chat"] })) {
      if (record === "application") texts.push(new TextDecoder().decode(payload));
      if (texts.at(-1) === text) break;
    }
    await remuda.close();
    return texts;
  }

  await visit("acme", "saved");
  const { stdout, stderr } = await type(BACK_UP);
  expect(stderr).toMatch(/has the owner's state.*key file .* is not in it/s);
  env.BACKUP = path(JSON.parse(stdout).folder);
  const get = async (route: string) =>
    (await fetch(host.url + route, { headers: { authorization: `Bearer ${TOKEN}`, connection: "close" } })).text();
  return { backup: env.BACKUP, host, owner, path, type, visit, get };
}

const refused = (reason: string) => ({ code: 3, stderr: expect.stringContaining(reason) });

for (const place of ["a folder", "PostgreSQL"]) {
  test(`the manual restores the provider and the state in ${place}`, async ({ programs }) => {
    expect(MANUAL.match(/^\d+\. /gm).length).toBeLessThanOrEqual(4);
    const database = place === "PostgreSQL" ? await Postgres.start(programs) : undefined;
    const { host, owner, path, type, visit, get } = await startSite(programs, database);
    const restore = database ? TO_DATABASE : TO_FOLDER;
    await visit("acme", "lost");
    expect(await type(restore)).toMatchObject(refused("is running"));

    await host.end("SIGTERM");
    writeFileSync(path("other.json"), JSON.stringify(generateOwnerKeys()));
    expect(await type(restore, { REMUDA_KEYS_FILE: "other.json" })).toMatchObject(refused("another key file"));
    if (database) {
      expect(await type(restore)).toMatchObject(refused("Import into an empty one"));
      await database.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public");
      rmSync(path("provider.key"));
    } else {
      expect(await type(restore)).toMatchObject({ code: 0, stderr: expect.stringContaining("state is kept") });
      rmSync(owner.state, { recursive: true });
    }
    expect(await type(restore)).toMatchObject({ code: 0, stderr: expect.stringContaining("state is restored") });
    await host.start();
    expect((await type(BACK_UP)).code).toBe(0);
    expect(await listTenants(owner)).toMatchObject([{ name: "acme", node: host.url }]);
    expect([await visit("acme", "later"), await visit("young", "new")]).toEqual([["saved", "later"], ["new"]]);
    expect(await get("/health")).toBe('{"status":"ok"}');
  });
}

test("the manual's drill leaves a live system alone", async ({ programs }) => {
  const { owner, path, type, visit } = await startSite(programs);
  const readState = () => readdirSync(owner.state).map((name) => readFileSync(join(owner.state, name), "utf8"));
  const before = readState();
  const address = `127.0.0.1:${await freePort()}`;
  const drill = DRILL.replace("127.0.0.1:8439", address);
  expect(await type(drill.replace("--state .remuda-private/drill/state", ""))).toMatchObject(
    refused("--state is in use"),
  );
  const { steps } = JSON.parse((await type(drill.replace("--yes", "--dry-run"))).stdout);
  expect(steps.map(({ step }) => step)).toEqual(["choose-state", "place-data", "write-state", "recover"]);
  expect(readdirSync(programs.folder).filter((name) => /remuda-private|restoring/.test(name))).toEqual([]);
  // This stands for the draft of a restore into the live folder.
  writeFileSync(path("data.restoring"), "live");
  for (const _ of [1, 2])
    expect(await type(drill)).toMatchObject({ code: 0, stderr: expect.stringContaining("s left") });
  expect(readState()).toEqual(before);
  expect(readFileSync(path("data.restoring"), "utf8")).toBe("live");
  expect(await visit("acme", "live")).toEqual(["saved", "live"]);
  const spare = await programs.start([PRODUCTION, "--data", ".remuda-private/drill/data", "--listen", address]);
  Object.assign(owner, { node: spare.url, state: path(".remuda-private/drill/state") });
  expect(await visit("acme", "drill")).toEqual(["saved", "drill"]);
});

test("after a lost disk, the right backup can follow an older one", async ({ programs }) => {
  const { backup, host, path, type, visit } = await startSite(programs);
  await type("npx remuda stream remove-member acme bob --force");
  await visit("acme", "newer");
  cpSync(backup, path("old"), { recursive: true });
  cpSync(path(JSON.parse((await type(BACK_UP)).stdout).folder), path("new"), { recursive: true });
  await host.end("SIGTERM");
  await type("rm -r data backups .remuda-state provider.key; touch new/.DS_Store new/streams/.DS_Store");
  expect(await type(TO_FOLDER.replace("--yes", "--yes --remove eve"), { BACKUP: "old" })).toMatchObject({ code: 0 });
  const { code, stdout, stderr } = await type(TO_FOLDER, { BACKUP: "new" });
  expect(code, stderr).toBe(0);
  expect(JSON.parse(stdout).tenants).toMatchObject([{ members: ["alice"], removed: ["bob", "eve"], admitsNew: true }]);
  const [, aside] = /set aside in (.*)\./.exec(stderr);
  expect((await type("npx remuda stream list", { REMUDA_STATE: aside })).stdout).toContain("acme");
  await host.start();
  expect(await visit("acme", "later")).toEqual(["saved", "newer", "later"]);
});

test("the command, verify-backup and the metrics report a backup that cannot be restored", async ({ programs }) => {
  const { path, type, get } = await startSite(programs);
  await type("cp -R .remuda-state outdated; npx remuda stream remove-member acme bob --force");
  for (const [REMUDA_STATE, expected] of Object.entries({ missing: 1, outdated: 1, ".remuda-state": 0 })) {
    const { code, stdout } = await type(BACK_UP, { REMUDA_STATE });
    const check = await type(`npx remuda stream verify-backup ${JSON.parse(stdout).folder}`);
    expect([code, check.code], REMUDA_STATE).toEqual([expected, expected]);
    expect(await get("/metrics")).toContain(`remuda_last_backup_streams_without_state ${expected}`);
  }
  writeFileSync(path("other.json"), JSON.stringify(generateOwnerKeys()));
  for (const [REMUDA_KEYS_FILE, code] of Object.entries({ "absent.json": 0, "other.json": 1 }))
    expect(await type('npx remuda stream verify-backup "$BACKUP"', { REMUDA_KEYS_FILE })).toMatchObject({ code });
  const failed = await type(`rm -r backups; touch backups; ${BACK_UP}`);
  expect(failed).toMatchObject(refused("--backups folder has room"));
  expect(failed.stderr).not.toContain("Start the provider");
});

test("a provider on an unmarked backup of an earlier release says so until the restore", async ({ programs }) => {
  const { host, owner, type, visit, get } = await startSite(programs);
  await host.end("SIGTERM");
  await type("cd data; sha256sum provider.redb > SHA256SUMS");
  rmSync(owner.state, { recursive: true });
  await host.start();
  expect(JSON.parse(await get("/health"))).toEqual({ status: "degraded", restored: 1 });
  expect(await get("/metrics")).toContain("remuda_restored_streams 1");
  await expect.poll(() => host.output).toContain("restored from a backup");
  expect(await type('npx remuda stream restore "$BACKUP" --yes')).toMatchObject({ code: 0 });
  await host.end("SIGTERM");
  await host.start();
  expect([await visit("acme", "later"), await get("/health")]).toEqual([["saved", "later"], '{"status":"ok"}']);
});

test("the state authenticates only as its URL allows", async ({ programs }) => {
  const database = await Postgres.start(programs, { tls: true });
  const methods = { plain: "password", scram: "scram-sha-256", test: "trust" };
  const rules = Object.entries(methods).map(([user, method]) => `host all ${user} 127.0.0.1/32 ${method}\n`);
  writeFileSync(join(database.folder, "data/pg_hba.conf"), rules.join(""));
  await database.sql("SELECT pg_reload_conf()");
  for (const user of ["plain", "scram"]) await database.sql(`CREATE USER ${user} SUPERUSER PASSWORD 'secret'`);
  for (const [query, allowed] of Object.entries({
    "channel_binding=require": ["scram"],
    "channel_binding=require&sslmode=disable": [],
    "require_auth=scram-sha-256": ["scram"],
    "require_auth=!password": ["scram", "test"],
    "require_auth=password": ["plain"],
  }))
    for (const user of Object.keys(methods)) {
      const state = `${database.url.replace("test@", `${user}:secret@`)}?${query}`;
      const outcome = await refusal(listTenants({ keys: generateOwnerKeys(), state }));
      expect(outcome, state).toMatch(allowed.includes(user) ? /^accepted/ : /^admin\/state.*forbids/);
    }
});
