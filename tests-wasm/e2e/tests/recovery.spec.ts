/** Recovery after a restore or a lost provider, with the manual's shell commands and a real browser. */
import { appendFileSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import type { BrowserContext, Page } from "@playwright/test";
import { createStream, openStream, readStream, streamSet } from "remuda/admin";
import { put, refusal } from "../support/hosted.js";
import { startOwned } from "../support/owner.js";
import { expect, type Programs, REMUDA, test } from "../support/programs.js";

type Team = Awaited<ReturnType<typeof startOwned>>;

/** A member's tab, with `client`, its `failures`, and `openText(name)`. */
async function tab(context: BrowserContext, { url }: Team): Promise<Page> {
  await context.addCookies([{ name: "user", value: "alice", url }]);
  const page = await context.newPage();
  await page.goto(`${url}/team.html`);
  await page.evaluate(async () => {
    // This page has Yjs, and the script of the other one has `connect`.
    await import(/src="(.*?)"/.exec(await (await fetch("app.html")).text())[1]);
    window.client = await app.remuda.connect("/access");
    window.failures = [];
    client.addEventListener("failure", ({ detail }) => failures.push(detail.failure.code));
    window.write = async (name, text, until = "whenDurable") => {
      const provider = new team.RemudaProvider(client, name, new team.Y.Doc());
      await provider.whenLoaded;
      provider.doc.getText().insert(provider.doc.getText().length, text);
      await provider[until]();
    };
  });
  return page;
}

/** The steps of release 0.5.0, which operators have in their scripts. `restore.spec.ts` runs today's. */
const STEPS = {
  "Back up": "npx remuda stream backup; npx remuda stream backup-owner owner-backups",
  Restore: `npx remuda stream verify-backup "$BACKUP"
    mv /var/lib/remuda/data /var/lib/remuda/data.damaged
    cp -R "$BACKUP" /var/lib/remuda/data
    chown -R remuda: /var/lib/remuda/data`,
  "Restore the owner's files": 'npx remuda stream verify-backup "$OWNER_BACKUP"; cp -Rp "$OWNER_BACKUP"/.remuda-* .',
  Recover: "npx remuda stream recover --all --remove bob --yes",
};

/** Runs a step in a shell. Returns its output. */
async function runManual(programs: Programs, team: Team, heading: keyof typeof STEPS, env = {}): Promise<string> {
  const script = STEPS[heading]
    .replaceAll("npx remuda", REMUDA.map((it) => `"${it}"`).join(" "))
    .replaceAll("/var/lib/remuda", programs.folder)
    .replace("chown -R remuda:", `chown -R ${process.getuid()}`);
  const { code, stdout, stderr } = await programs.run(["sh", "-ec", script], { REMUDA_URL: team.host.url, ...env });
  expect(code, stderr).toBe(0);
  return stdout + stderr;
}

test("the manual's backup and restore lose nothing that a member holds", async ({ context, programs }) => {
  const team = await startOwned(programs, { encrypted: true }, ["--backups", "backups"]);
  const [before, bob] = [await tab(context, team), await team.join("bob")];
  await before.evaluate(() => write("plan", "yesterday", "whenArchived"));
  await (await team.open(bob, "bob's")).type("by bob").whenArchived();
  await (await team.open(bob, "no snapshot")).type("only a record").whenDurable();
  await put(bob, "hello");
  await bob.close();
  const printed = await runManual(programs, team, "Back up");
  const [backup, ownerBackup] = Array.from(printed.matchAll(/"folder": "(.*)"/g), ([, it]) =>
    resolve(programs.folder, it),
  );
  expect([backup, ownerBackup].map((it) => statSync(it).mode & 0o077)).toEqual([0, 0]);

  await team.admin.removeMember("bob");
  await before.evaluate(() => Promise.all([write("plan", " today", "whenArchived"), write("new", "after the backup")]));
  await team.host.end();
  await before.evaluate(() => write("plan", " offline", "whenStored"));
  await before.evaluate(async () => void (await client.append({ lane: "later", payload: "unsent" })));
  await before.close();
  await runManual(programs, team, "Restore", { BACKUP: backup });
  for (const name of [".remuda-keys.json", ".remuda-state"]) rmSync(join(programs.folder, name), { recursive: true });
  await runManual(programs, team, "Restore the owner's files", { OWNER_BACKUP: ownerBackup });
  await team.host.start();

  const [first, second] = Array.from(
    readFileSync(join(backup, "SHA256SUMS"), "utf8").matchAll(/ {2}(.*)/g),
    ([, it]) => it,
  );
  appendFileSync(join(backup, first), "x");
  renameSync(join(backup, second), join(backup, "moved"));
  expect(await team.run(`stream verify-backup ${backup}`)).toMatchObject({
    code: 1,
    json: { damaged: [first], missing: [second], unlisted: ["moved"] },
  });

  expect(await team.run("stream recover team")).toMatchObject({
    code: 3,
    stderr: expect.stringMatching(/new keys:\n {2}"alice"\n {2}"bob".*admin\/not-confirmed/s),
  });
  expect(await team.run("stream recover team --remove bob --dry-run")).toMatchObject({
    code: 0,
    json: { documents: 3, members: ["alice"], removed: ["bob"] },
  });
  expect(await runManual(programs, team, "Recover")).toMatch(/"documents": 3.*removed \["bob"\]/s);
  expect((await readStream({ ...team.owner, streamId: team.admin.streamId })).stream.status).toBe("closed");
  expect(await refusal(team.join("bob"))).toMatch(/removed/);
  const documents = ["plan", "bob's", "no snapshot", "new"];
  team.rights.newcomer = { documents };
  const texts = () => Promise.all(documents.map((name) => team.newcomerText(name)));
  expect(await texts()).toEqual(["yesterday", "by bob", "only a record", ""]);

  const after = await tab(context, team);
  await after.evaluate(() => write("unrelated", "opens no other document"));
  await expect.poll(texts).toEqual(["yesterday today offline", "by bob", "only a record", "after the backup"]);
  const carol = await team.join("carol");
  await expect.poll(() => carol.status.connection).toBe("open");
  // A new subscriber of a fast stream starts at its head, so the kept records are read from the provider's history.
  const kept = async (lane: string): Promise<string[]> =>
    (await carol.worker.call("history", [await carol.lane(lane), ""])).batches.flatMap(({ records }) =>
      records.map(({ payload }) => new TextDecoder().decode(payload)),
    );
  await expect.poll(() => Promise.all(["chat", "later"].map(kept))).toEqual([["hello"], ["unsent"]]);
  expect([await after.evaluate(() => failures), team.errors]).toEqual([[], []]);
  expect((await createStream({ ...team.owner, encrypted: true })).streamId).not.toBe(team.admin.streamId);

  rmSync(team.owner.state, { recursive: true });
  team.admin = await openStream(team.owner);
  await team.admin.confirmMembers(["newcomer"]);
  expect(await team.newcomerText(), "the successor is found without the state").toBe("yesterday today offline");
});

test("the manual's commands restore 200 tenants", async ({ programs }) => {
  test.setTimeout(1_200_000);
  const team = await startOwned(programs, {}, ["--backups", "backups"]);
  const { name: _, ...owner } = team.owner;
  const streams = streamSet({ ...owner, class: "standard", encrypted: true });
  const names = Array.from({ length: 200 }, (_, index) => `tenant-${index}`);
  const [early, late, deleted] = [names.slice(0, 190), names.slice(190), names.slice(0, 5)];
  /** Appends a text, and returns the tenant's texts through it. */
  const visit = async (name: string, text: string): Promise<string[]> => {
    const stream = await streams.get(name);
    await stream.addMember({ user: "alice" });
    const [remuda, texts] = [await stream.connect(), []];
    await put(remuda, text);
    for await (const { record, payload } of remuda.subscribe({ lanes: ["chat"] })) {
      if (record === "application") texts.push(new TextDecoder().decode(payload));
      if (texts.at(-1) === text) break;
    }
    await remuda.close();
    return texts;
  };
  for (const name of early) await visit(name, name);
  const [, backup] = /"folder": "(.*)"/.exec(await runManual(programs, team, "Back up"));
  for (const name of late) await visit(name, name);
  for (const name of deleted) await (await streams.get(name)).deleteStream();

  await team.host.end();
  await runManual(programs, team, "Restore", { BACKUP: resolve(programs.folder, backup) });
  await team.host.start();
  const printed = await runManual(programs, team, "Recover");
  const count = (action: string): number => printed.split(`"action": "${action}"`).length - 1;
  // The stream "team" is copied too.
  expect(["copy", "lost", "delete"].map(count)).toEqual([186, 10, 5]);
  for (const name of deleted) expect(await refusal(visit(name, "again"))).toMatch(/deleted/);
  for (const name of names.slice(5))
    expect(await visit(name, "again")).toEqual(late.includes(name) ? ["again"] : [name, "again"]);
  const stored = (await team.run("stream usage")).json.map(({ name }) => name);
  expect(stored.filter((name) => !name || deleted.includes(name))).toEqual([]);
});
