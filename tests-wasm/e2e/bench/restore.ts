/** The disk space and the time of `remuda stream restore` after a lost disk, for an encrypted tenant with authors. */
import { randomBytes } from "node:crypto";
import { readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { expect, REMUDA, TOKEN, test } from "../support/programs.js";

const SHAPES = [
  { streamClass: "fast", records: 0, bytes: 150 },
  { streamClass: "fast", records: 2_000, bytes: 150 },
  { streamClass: "standard", records: 2_000, bytes: 150 },
] as const;
const APPENDS_AT_ONCE = 100;
const SAMPLE_MS = 200;

/** The blocks in use. A file or folder may vanish while the restore runs. */
function megabytes(path: string): number {
  try {
    const entry = statSync(path);
    const names = entry.isDirectory() ? readdirSync(path) : [];
    return names.reduce((sum, name) => sum + megabytes(join(path, name)), (entry.blocks * 512) / 1e6);
  } catch (thrown) {
    if (thrown.code === "ENOENT") return 0;
    throw thrown;
  }
}

for (const { streamClass, records, bytes } of SHAPES) {
  const title = `restore, ${streamClass}, ${records} records of ${bytes} bytes`;
  test(title, async ({ programs }) => {
    const path = (name: string): string => resolve(programs.folder, name);
    const host = await programs.host(["--backups", "backups"]);
    const owner = { node: host.url, token: TOKEN, keys: generateOwnerKeys(), state: path(".remuda-state") };
    writeFileSync(path(".remuda-keys.json"), JSON.stringify(owner.keys));
    const kind = { class: streamClass, encrypted: true, authors: true, config: { retentionMs: Infinity } };
    const writer = await programs.own((await createStream({ ...owner, ...kind, name: "acme" })).connect());
    const add = async () => (await writer.append({ lane: "log", payload: randomBytes(bytes), ordered: false })).durable;
    for (let done = 0; done < records; done += APPENDS_AT_ONCE)
      await Promise.all(Array.from({ length: APPENDS_AT_ONCE }, add));
    await writer.close();
    const env = { REMUDA_URL: host.url, TIMEFORMAT: "%R %U %S" };
    const backup = path(JSON.parse((await programs.run([...REMUDA, "stream", "backup"], env)).stdout).folder);
    await host.end("SIGTERM");
    for (const lost of [path("data"), owner.state]) rmSync(lost, { recursive: true });

    const sizes: number[] = [];
    const sampler = setInterval(() => sizes.push(megabytes(path("disk"))), SAMPLE_MS);
    const restore = [...REMUDA, "stream", "restore", backup, "--data", "disk/data", "--yes"];
    // The shell's times include the provider that the command starts.
    const { code, stdout, stderr } = await programs.run(["bash", "-c", 'time "$@"', "bash", ...restore], env);
    clearInterval(sampler);
    expect(code, stderr).toBe(0);
    expect(JSON.parse(stdout).tenants).toMatchObject([{ records }]);
    const [wall, user, system] = stderr.trim().split("\n").at(-1).split(" ").map(Number);
    console.log(`bench: ${title}, backup = ${megabytes(backup).toFixed(1)} MB`);
    console.log(`bench: ${title}, peak disk space = ${Math.max(...sizes).toFixed(1)} MB`);
    console.log(`bench: ${title}, processor time = ${(user + system).toFixed(1)} s`);
    console.log(`bench: ${title}, time = ${wall.toFixed(1)} s`);
  });
}
