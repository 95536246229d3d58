/** Servers and commands of the last release beside today's, on one owner's state. */
import { generateKeyPairSync } from "node:crypto";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import * as today from "remuda/admin";
import { lastReleasePackage } from "../../support/last-release.mjs";
import { refusal } from "../support/hosted.js";
import { Postgres } from "../support/postgres.js";
import { expect, type Programs, REMUDA, TOKEN, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";

function device() {
  const hex = ({ publicKey }) => publicKey.export({ format: "der", type: "spki" }).subarray(-32).toString("hex");
  return { holderKey: hex(generateKeyPairSync("ed25519")), memberKey: hex(generateKeyPairSync("x25519")) };
}

/** A running stream set of the last release. Alice is in both tenants, and Bob was removed from the set. */
async function startOldSite(programs: Programs, database?: Postgres) {
  const folder = lastReleasePackage();
  const old: typeof today = await import(pathToFileURL(join(folder, "dist/admin-node.js")).href);
  const host = await programs.host(["--backups", "backups"]);
  const state = database?.url ?? join(programs.folder, "state");
  const owner = { node: host.url, token: TOKEN, keys: today.generateOwnerKeys(), state };
  writeFileSync(join(programs.folder, ".remuda-keys.json"), JSON.stringify(owner.keys));
  const options = { ...owner, encrypted: true, authors: true };
  const oldSet = old.streamSet(options);
  for (const name of ["acme", "idle"])
    for (const user of ["alice", "bob"]) await (await oldSet.get(name)).access({ user, ...device() });
  await oldSet.removeMember("bob");
  const run = (program: string[], line: string) =>
    programs.run([...program, "stream", ...line.split(" ")], { REMUDA_URL: host.url, REMUDA_STATE: state });
  return {
    old,
    host,
    owner,
    options,
    oldSet,
    oldCommand: (line: string) => run([process.execPath, join(folder, "bin/remuda.mjs")], line),
    command: (line: string) => run(REMUDA, line),
    readState: async () =>
      database
        ? database.sql("SELECT key, value FROM remuda_state ORDER BY key")
        : readdirSync(state).map((name) => [name, readFileSync(join(state, name), "utf8")]),
  };
}

async function expectMembers(streams: today.StreamSet): Promise<void> {
  for (const name of ["acme", "idle"]) {
    const stream = await streams.get(name);
    expect(await refusal(stream.access({ user: "alice", ...device() }))).toBe("accepted");
    expect(await refusal(stream.access({ user: "bob", ...device() }))).toMatch(/^admin\/member-removed/);
  }
}

for (const place of ["a folder", "PostgreSQL"])
  test(`a new server and the last release share a state in ${place}`, async ({ programs }) => {
    const database = place === "PostgreSQL" ? await Postgres.start(programs) : undefined;
    const { options, oldSet, oldCommand, command, readState } = await startOldSite(programs, database);
    const untouched = await readState();
    for (const line of ["list", "backup", "recover --all --dry-run"])
      expect(await command(line), line).toMatchObject({ code: 0 });
    expect(await readState(), "a command that only reads changes nothing").toEqual(untouched);

    const streams = today.streamSet(options);
    await expectMembers(streams);
    await expectMembers(oldSet);

    const admit = async (set: today.StreamSet, user: string) =>
      refusal((await set.get("idle")).access({ user, ...device() }));
    expect(await streams.removeMember("alice")).toEqual(["acme", "idle"]);
    expect(await admit(oldSet, "alice")).toMatch(/^admin\/member-removed/);
    expect(await admit(streams, "carol")).toBe("accepted");
    expect(await oldCommand("remove-member idle carol")).toMatchObject({ code: 0 });
    expect(await admit(streams, "carol")).toMatch(/^admin\/member-removed/);
  });

for (const state of ["lost", "old", "opened"])
  test(`a backup of the last release restores over a state that is ${state}`, async ({ programs }) => {
    const { host, owner, options, oldCommand, command } = await startOldSite(programs);
    const backup = resolve(programs.folder, JSON.parse((await oldCommand("backup")).stdout).folder);
    if (state === "opened") await today.streamSet(options).get("acme");
    await host.end("SIGTERM");
    if (state === "lost") rmSync(owner.state, { recursive: true });
    const restore = `restore ${backup} --data data --yes`;
    const outcome = state === "lost" ? "state is restored" : "state is kept";
    expect(await command(restore)).toMatchObject({ code: 0, stderr: expect.stringContaining(outcome) });
    await host.start();
    await expectMembers(today.streamSet(options));
  });

test("the last release restores a backup of this one", async ({ programs }) => {
  const { old, host, owner, options, oldCommand, command } = await startOldSite(programs);
  await today.streamSet(options).get("acme");
  const backup = resolve(programs.folder, JSON.parse((await command("backup")).stdout).folder);
  await host.end("SIGTERM");
  rmSync(owner.state, { recursive: true });
  expect(await oldCommand(`restore ${backup} --data data --yes`)).toMatchObject({ code: 0 });
  await host.start();
  await expectMembers(old.streamSet(options));
});

test("a new tab and the last release share a state in IndexedDB", async ({ programs, page, context }) => {
  const { url } = await programs.dev();
  const folders = { old: lastReleasePackage(), today: join(ROOT, "pkg") };
  await context.route(`${url}/packages/**`, (route) => {
    const [, , release, ...path] = new URL(route.request().url()).pathname.split("/");
    return route.fulfill(release ? { path: join(folders[release], ...path) } : { contentType: "text/html", body: "" });
  });
  await page.goto(`${url}/packages/`);
  const members = await page.evaluate(async () => {
    const [old, today] = await Promise.all(["old", "today"].map((it) => import(`/packages/${it}/dist/admin.js`)));
    const owner = { node: location.origin, keys: old.generateOwnerKeys(), state: "owner" };
    const idle = await old.createStream({ ...owner, name: "idle" });
    await idle.addMember({ user: "alice" });
    const opened = await today.openStream({ ...owner, name: "idle" });
    await opened.addMember({ user: "bob" });
    await idle.addMember({ user: "carol" });
    return opened.members();
  });
  expect(members.map(({ user }) => user)).toEqual(["alice", "bob", "carol"]);
});

for (const copy of ["migration", "recovery"])
  for (const step of ["copy", "redirect", copy === "migration" ? "close" : "recovered"])
    test(`a ${copy} of the last release resumes after the step ${step}`, async ({ programs }) => {
      const old: typeof today = await import(pathToFileURL(join(lastReleasePackage(), "dist/admin-node.js")).href);
      const host = await programs.host();
      const rows = new Map<string, string>();
      const owner = { node: host.url, token: TOKEN, keys: today.generateOwnerKeys(), state: rows, name: "team" };
      const stream = await old.createStream(owner);
      for (const user of ["alice", "bob"]) await stream.addMember({ user });
      await stream.removeMember("bob");
      {
        await using client = await stream.connect();
        const chat = await client.messages("chat");
        for (const text of ["erased", "kept"]) await (await chat.append(text)).durable;
        for await (const { data, position } of await client.messages("chat", { through: "now" }))
          if (data === "erased") await stream.erase(position);
      }
      const run = async (admin: typeof today, state: today.StateStore): Promise<today.StreamAdmin> => {
        if (copy === "recovery") return (await admin.recoverStream({ ...owner, state, confirm: () => true })).stream;
        const from = await admin.openStream({ ...owner, state });
        const to = await admin.createStream({ ...owner, state, name: "next" });
        await admin.migrateStream({ from, to, redirect() {} });
        return to;
      };
      // The state takes no write after that of the step, as if the process had died there.
      const set = (key: string, value: string) => {
        if (rows.get(stream.streamId).includes(`":"${step}"`)) throw new Error("interrupted");
        rows.set(key, value);
      };
      expect(await refusal(run(old, { get: (key) => rows.get(key), set }))).toMatch(/interrupted/);

      const next = await run(today, rows);
      expect(await next.members()).toMatchObject([{ isRemoved: false }, { user: "bob", isRemoved: true }]);
      await using client = await next.connect();
      const texts = [];
      for await (const { data } of await client.messages("chat", { through: "now", onSkip() {} })) texts.push(data);
      expect(texts).toEqual(["kept"]);
      const { streamId } = stream;
      const source = await today.openStream({ node: host.url, token: TOKEN, keys: owner.keys, state: rows, streamId });
      expect((await source.read()).stream.status).toBe("closed");
    });
