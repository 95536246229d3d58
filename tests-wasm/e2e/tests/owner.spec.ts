/** The owner's commands as real processes, against the self-hosted provider. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createStream, deleteStream, listStreams, openStream } from "remuda/admin";
import { put, refusal } from "../support/hosted.js";
import { startOwned } from "../support/owner.js";
import { expect, REMUDA, test } from "../support/programs.js";

test("a quarantined stream is listed, skipped by a backup, and deleted", async ({ programs }) => {
  const team = await startOwned(programs, { class: "standard" }, ["--backups", "backups"]);
  const broken = await createStream({ ...team.owner, name: "broken" });
  const member = await team.join("member");
  await put(member, "a record to delete");
  await member.close();
  await team.host.end("SIGTERM");
  const folder = join(programs.folder, "data/streams", broken.streamId);
  for (const name of readdirSync(folder)) writeFileSync(join(folder, name), "damaged");
  await team.host.start();

  expect(await refusal(openStream({ ...team.owner, name: "broken" }))).toMatch(/^admin\/stream-quarantined/);
  expect((await team.run("stream usage broken")).json).toMatchObject({ status: "quarantined" });
  const { code, json } = await team.run("stream backup");
  expect([code, json.skipped, existsSync(resolve(programs.folder, json.folder))]).toEqual([1, [broken.streamId], true]);
  const stranger = { node: team.host.url, token: "f".repeat(32), streamId: broken.streamId };
  expect(await refusal(deleteStream(stranger))).toMatch(/^admin\/operator-token/);
  expect((await team.run("stream delete broken --yes")).code).toBe(0);
  expect((await team.run("stream usage")).json).toMatchObject([{ streamId: team.admin.streamId, status: "active" }]);

  expect(await refusal(team.admin.deleteDocument("plan"))).toMatch(/a fast stream/);
  expect(team.filesWith("a record to delete")).not.toEqual([]);
  await team.admin.deleteStream();
  expect([team.filesWith("a record to delete"), await listStreams(team.owner)]).toEqual([[], []]);
});

test("a backup without the owner's state fails, unless that is meant", async ({ programs }) => {
  const team = await startOwned(programs, {}, ["--backups", "backups"]);
  expect((await team.run("stream backup")).code).toBe(0);
  for (const name of readdirSync(programs.folder).filter((it) => it.startsWith(".")))
    rmSync(join(programs.folder, name), { recursive: true });
  expect(await team.run("stream backup")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("--without-state"),
  });
  const { code, json } = await team.run("stream backup --without-state");
  expect(code).toBe(0);
  expect(await team.run(`stream verify-backup ${json.folder}`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("It has no owner's state."),
  });
  expect((await team.run(`stream verify-backup ${json.folder} --without-state`)).code).toBe(0);

  // A copy of the keys alone is left by `backup-owner` while the state's database is down.
  const sum = createHash("sha256").update("{}").digest("hex");
  mkdirSync(join(programs.folder, "copy"));
  writeFileSync(join(programs.folder, "copy/.remuda-keys.json"), "{}");
  writeFileSync(join(programs.folder, "copy/SHA256SUMS"), `${sum}  .remuda-keys.json\n`);
  expect((await team.run("stream verify-backup copy")).code).toBe(1);
  expect((await team.run("stream verify-backup copy --without-state")).code).toBe(0);
});

test("a command confirms in a sentence at a terminal, unless it is asked for JSON", async ({ programs }) => {
  const team = await startOwned(programs);
  const env = { REMUDA_URL: team.host.url, NODE_OPTIONS: "--import=data:text/javascript,process.stdout.isTTY=true" };
  const run = async (...args) => (await programs.run([...REMUDA, "stream", ...args], env)).stdout;
  expect(await run("add-member", "team", "bob")).toBe('The stream "team" now admits "bob".\n');
  expect(JSON.parse(await run("remove-member", "team", "bob", "--json")).members).toMatchObject([{ isRemoved: true }]);
  expect(await run("usage", "team")).toMatch(/^The stream \w{64} is active, and takes [\d.]+ MiB on disk\.\n/);
  const [, folder] = /^The keys and the state are copied to "(.+)"\.\n$/.exec(await run("backup-owner", "copies"));
  expect(await run("verify-backup", folder)).toMatch(/^Files checked: \d+\.\n$/);
  expect(await run("recover", "team", "--dry-run")).toMatch(/^A recovery would copy 0 records \(0 proven\)/);
  expect(await run("delete", "team", "--yes")).toBe('The stream "team" is deleted.\n');
});
