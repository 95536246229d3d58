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
    const { url } = await start(kind);
    if (kind === "dev") await (await connect(url, { storage: { path: join(cwd, ".remuda-private/bot") } })).close();
    if (kind === "host") {
      await remuda("stream create team");
      await remuda("stream backup");
      const { folder } = JSON.parse(await remuda("stream backup-owner copies"));
      await remuda(`stream verify-backup ${folder}`);
      for (const name of [".env.keys.json", "state"]) rmSync(join(cwd, ".remuda-private", name), { recursive: true });
      await run("sh", "-c", `cp -Rp ${folder}/.remuda-* .`);
      expect(await remuda("stream list")).toContain("team");
      expect(files().join()).toMatch(/backups\/backup-\d+\/\.env\.provider\.redb/);
    }
    expect(files()).toContain(`.remuda-private/${kind}/.env.provider.redb`);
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

const EARLIER_PLACES = {
  "0.7.0": { keys: ".remuda-keys.json", prefix: ".remuda-" },
  "0.8.0": { keys: ".remuda-private/.env.keys.json", prefix: ".remuda-private/.git/" },
};

/** A project whose owner has created the stream `team`. Without a release, it has today's places. */
async function hostedProject(programs: Programs, release?: string) {
  const made = await project(programs);
  const { remuda, start, cwd } = made;
  const { keys, prefix } = EARLIER_PLACES[release] ?? {};
  if (prefix) mkdirSync(join(cwd, `${prefix}state`), { recursive: true });
  await remuda(keys ? `keygen --out ${keys}` : "keygen");
  const provider = await start("host", ...(prefix ? ["--data", `${prefix}host`, "--backups", "backups"] : []));
  await remuda("stream create team");
  await remuda("stream remove-member team bob --force");
  const { folder: backup } = JSON.parse(await remuda("stream backup"));
  await provider.end();
  return { ...made, backup };
}

/** Replaces the project's private folder by a copy that leaves out the files of version control. */
const COPY =
  "tar -cf - --exclude-vcs .remuda-private > copy.tar && rm -r .remuda-private && tar -xf copy.tar && rm copy.tar";

for (const release of Object.keys(EARLIER_PLACES))
  test(`after the manual's move, a project of release ${release} has its streams and exposes only its page`, async ({
    programs,
  }) => {
    const { remuda, run, start, staged, served } = await hostedProject(programs, release);
    const manual = readFileSync(join(ROOT, "pkg/docs/start/install.md"), "utf8");
    await run("sh", "-ec", /### Files of earlier releases.*?```console\n(.*?)```/s.exec(manual)[1]);
    await run("sh", "-ec", `rm -r backups; ${COPY}`);
    await start("host");
    expect(await remuda("stream show team")).toContain("streamId");
    expect([await staged(), await served()]).toEqual([[PAGE], [PAGE]]);
  });

test("a copy of a new project without version control has its data and its backup", async ({ programs }) => {
  const { remuda, run, start, staged, served, backup } = await hostedProject(programs);
  await run("sh", "-ec", COPY);
  await remuda(`stream verify-backup ${backup}`);
  await start("host");
  expect(await remuda("stream show team")).toContain("bob");
  expect([await staged(), await served()]).toEqual([[PAGE], [PAGE]]);
});

test("such a copy of a project of release 0.8.0 refuses to start, until its backup is restored", async ({
  programs,
}) => {
  const { remuda, run, start, served, backup } = await hostedProject(programs, "0.8.0");
  await run("sh", "-ec", COPY);
  const empty = await start("host");
  await expect(remuda("stream create team")).rejects.toThrow(
    /state is missing.*was in \.remuda-private\/\.git\/state/s,
  );
  await empty.end();

  await remuda(`stream restore ${backup} --data .remuda-private/host --yes`);
  await run("rm", "-r", "backups");
  await start("host");
  await remuda("stream create team");
  expect(await remuda("stream show team")).toContain("bob");
  expect(await served()).toEqual([PAGE]);
});
