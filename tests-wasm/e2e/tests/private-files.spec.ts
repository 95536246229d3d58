/** Neither `vite dev` nor `git add -A` exposes the secrets that the commands and the library write. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { connect } from "remuda";
import { backUpProvider, generateOwnerKeys } from "remuda/admin";
import { createServer } from "vite";
import { linkPlatformPackage } from "../support/platform-package.js";
import { expect, type Programs, REMUDA, TOKEN, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";

const PAGE = "index.html";

async function project(programs: Programs) {
  const cwd = programs.folder;
  const env = { ...linkPlatformPackage(programs), REMUDA_URL: "" };

  async function run(...command: string[]) {
    const { code, stdout, stderr } = await programs.run(command, env);
    if (code !== 0) throw new Error(stderr);
    return stdout;
  }

  async function start(...args: string[]) {
    const program = await programs.start([...REMUDA, ...args, "--listen", "127.0.0.1:0"], undefined, env);
    env.REMUDA_URL = program.url;
    return program;
  }

  writeFileSync(join(cwd, PAGE), "<!doctype html>");
  await run("git", "init", "--quiet");
  writeFileSync(join(cwd, ".git/info/exclude"), "/.modules-*");

  const files = () =>
    readdirSync(cwd, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && entry.name !== ".gitignore")
      .map(({ parentPath, name }) => relative(cwd, join(parentPath, name)))
      .filter((path) => !/^\.(git\/|modules-)/.test(path));

  async function staged() {
    await run("git", "add", "-A");
    return (await run("git", "ls-files")).split("\n").filter((path) => path && path !== ".gitignore");
  }

  async function served() {
    const server = { host: "127.0.0.1", port: 0, watch: null, ws: false as const };
    const vite = await createServer({ root: cwd, configFile: false, logLevel: "silent", appType: "mpa", server });
    await vite.listen();
    const found = [];
    for (const path of files()) {
      const urls = [path, `${path}?import&raw`, `@fs${cwd}/${path}`].map((it) => vite.resolvedUrls.local[0] + it);
      if ((await Promise.all(urls.map((url) => fetch(url)))).some(({ ok }) => ok)) found.push(path);
    }
    await vite.close();
    return found;
  }

  const remuda = (line: string) => run(...REMUDA, ...line.split(" "));
  return { cwd, run, remuda, start, files, staged, served };
}

for (const kind of ["dev", "host"])
  test(`a project that runs remuda ${kind} exposes only its page`, async ({ programs }) => {
    const { remuda, run, start, files, staged, served, cwd } = await project(programs);
    await remuda("keygen");
    await start(kind);
    if (kind === "host") {
      await remuda("stream create team");
      await remuda("stream backup");
      const { folder } = JSON.parse(await remuda("stream backup-owner copies"));
      await remuda(`stream verify-backup ${folder}`);
      for (const name of [".env.keys.json", ".git/state"])
        rmSync(join(cwd, ".remuda-private", name), { recursive: true });
      await run("sh", "-c", `cp -Rp ${folder}/.remuda-* .`);
      expect(await remuda("stream list")).toContain("team");
      expect(files().join()).toMatch(/backups\/backup-\d+\/provider\.redb/);
    }
    expect(files()).toContain(`.remuda-private/.git/${kind}/provider.redb`);
    expect(await staged()).toEqual([PAGE]);
    // The list of a backup's checksums is no secret.
    expect((await served()).filter((path) => !/^copies\/owner-\d+\/SHA256SUMS$/.test(path))).toEqual([PAGE]);
  });

test("git ignores the places that the user names, but no folder of the user's", async ({ programs }) => {
  const { remuda, start, staged, cwd } = await project(programs);
  writeFileSync(join(cwd, ".gitignore"), "dist");
  await remuda("keygen --out key[1].json");
  await start("host", "--data", "data", "--backups=backups");
  await remuda("stream create team --keys key[1].json --state members");
  await remuda("stream backup --keys key[1].json --state members");
  await remuda("stream backup-owner . --keys key[1].json --state members");
  const { url } = await start("dev", "--data", "dev-data");
  await (await connect(url, { storage: { path: join(cwd, "bot") } })).close();
  expect(await staged()).toEqual([PAGE]);
  expect(readFileSync(join(cwd, ".gitignore"), "utf8")).toMatch(/^dist\n/);

  mkdirSync(join(cwd, "src"));
  writeFileSync(join(cwd, "src/main.js"), "");
  await (await connect(url, { storage: { path: join(cwd, "src") } })).close();
  await (await connect(url, { storage: { path: join(cwd, "src") } })).close();
  expect(await staged()).toEqual([PAGE, "src/.gitignore", "src/main.js"]);
});

test("git ignores the data and the backups of a provider that is started directly", async ({ programs }) => {
  const { staged } = await project(programs);
  const { url } = await programs.host(["--backups", "backups"]);
  await backUpProvider({ node: url, token: TOKEN });
  expect(readdirSync(join(programs.folder, "backups"))).toHaveLength(2);
  expect(await staged()).toEqual([PAGE]);
});

test("a project of release 0.7.0 goes on with its files, and git ignores them", async ({ programs }) => {
  const { remuda, start, staged, cwd } = await project(programs);
  writeFileSync(join(cwd, ".remuda-keys.json"), JSON.stringify(generateOwnerKeys()));
  mkdirSync(join(cwd, ".remuda"));
  await expect(remuda("keygen")).rejects.toThrow(".remuda-keys.json exists");
  await start("dev");
  expect(existsSync(join(cwd, ".remuda/provider.redb"))).toBe(true);
  await start("host", "--data", ".remuda-host");
  await remuda("stream create team");
  expect(await remuda("stream list --keys .remuda-keys.json --state .remuda-state")).toContain("team");
  expect(existsSync(join(cwd, ".remuda-private"))).toBe(false);
  expect(await staged()).toEqual([PAGE]);

  mkdirSync(join(cwd, ".remuda-private/.git/state"), { recursive: true });
  await expect(remuda("stream list")).rejects.toThrow("both .remuda-private/.git/state and .remuda-state exist");
  expect(await remuda("stream list --state .remuda-state")).toContain("team");
});

test("after the manual's move, a project of release 0.7.0 has its streams and exposes only its page", async ({
  programs,
}) => {
  const { remuda, run, start, staged, served, cwd } = await project(programs);
  const host = ["host", "--data", ".remuda-host", "--backups", ".remuda-backups"];
  writeFileSync(join(cwd, ".remuda-keys.json"), JSON.stringify(generateOwnerKeys()));
  const earlier = await start(...host);
  await remuda("stream create team");
  await remuda("stream backup");
  await earlier.end();

  const manual = readFileSync(join(ROOT, "pkg/docs/start/install.md"), "utf8");
  await run("sh", "-ec", /### Files of release 0\.7\.0.*?```console\n(.*?)```/s.exec(manual)[1]);
  await start("host");
  expect(await remuda("stream show team")).toContain("streamId");
  expect([await staged(), await served()]).toEqual([[PAGE], [PAGE]]);
});
