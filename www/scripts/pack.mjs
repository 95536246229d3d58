// Packs the team wiki with all that it needs to run, and prints the path of each tarball:
//
//   npm run pack -w www -- --out FOLDER REMUDA_TARBALL PLATFORM_TARBALL…
//
// Each platform package gives one tarball, which installs without a registry.
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { build } from "vite";

const WWW = fileURLToPath(new URL("..", import.meta.url));
const ROOT = join(WWW, "..");
/** The server's imports. The export and `remuda/yjs` must share one copy of the last two. */
const DEPENDENCIES = ["@hono/node-server", "hono", "openid-client", "y-protocols", "yjs"];

/** @typedef {{ name: string, version: string, license: string, engines?: object, os?: string[], cpu?: string[], libc?: string[], dependencies?: object }} Manifest */

/** @type {(folder: string) => Manifest} */
const readManifest = (folder) => JSON.parse(fs.readFileSync(join(folder, "package.json"), "utf8"));

/** @type {(folder: string, manifest: object) => void} */
const writeManifest = (folder, manifest) =>
  fs.writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);

/** @type {(tarball: string, modules: string) => Manifest} Unpacks a package into `modules`. */
function unpack(tarball, modules) {
  execFileSync("tar", ["-xzf", tarball, "-C", modules]);
  const manifest = readManifest(join(modules, "package"));
  fs.renameSync(join(modules, "package"), join(modules, manifest.name));
  return manifest;
}

/** @type {(stage: string) => Promise<void>} The layout is that of `www`, so the server finds its files in both. */
async function stageWiki(stage) {
  const license = { fileName: "third-party-licenses.md" };
  const into = (/** @type {string} */ folder) => ({ outDir: relative(WWW, join(stage, folder)), license });
  await build({ root: WWW, logLevel: "error", build: into("dist") });
  await build({
    root: WWW,
    configFile: join(WWW, "server/vite.config.ts"),
    logLevel: "error",
    ssr: { noExternal: true, external: DEPENDENCIES },
    build: into("server/dist"),
  });
  for (const name of fs.readdirSync(join(WWW, "server")).filter((name) => name.endsWith(".mjs")))
    fs.copyFileSync(join(WWW, "server", name), join(stage, "server", name));
  for (const name of ["LICENSE-APACHE", "LICENSE-MIT"]) fs.copyFileSync(join(ROOT, name), join(stage, name));
  const manual = "The manual is `node_modules/remuda/docs/operate/wiki.md` in this package.";
  fs.writeFileSync(
    join(stage, "README.md"),
    `# remuda-wiki\n\nAn encrypted team wiki. Start it with \`remuda-wiki --data wiki-data\`.\n${manual}\n`,
  );
  const all = new Set(DEPENDENCIES);
  for (const name of all) {
    const installed = join(ROOT, "node_modules", name);
    fs.cpSync(installed, join(stage, "node_modules", name), { recursive: true });
    for (const next of Object.keys(readManifest(installed).dependencies ?? {}))
      if (!fs.existsSync(join(installed, "node_modules", next))) all.add(next);
  }
}

const { values, positionals } = parseArgs({ options: { out: { type: "string" } }, allowPositionals: true });
// npm runs a workspace's script in the workspace's folder.
const given = (/** @type {string} */ path) => resolve(process.env.INIT_CWD ?? ".", path);
const [main, ...platforms] = positionals.map(given);
if (!values.out || !main || platforms.length === 0)
  throw new Error("usage: npm run pack -w www -- --out FOLDER REMUDA_TARBALL PLATFORM_TARBALL…");
const [out, stage] = [given(values.out), fs.mkdtempSync(join(tmpdir(), "remuda-wiki-"))];
const modules = join(stage, "node_modules");
try {
  await stageWiki(stage);
  const { name, version, license, engines } = unpack(main, modules);
  if (name !== "remuda") throw new Error(`${main} holds ${name}. Give the tarball of remuda first.`);
  fs.mkdirSync(out, { recursive: true });
  for (const tarball of platforms) {
    const { name: provider, os, cpu, libc, ...platform } = unpack(tarball, modules);
    if (!provider.startsWith("remuda-provider-") || platform.version !== version)
      throw new Error(`${tarball} is not a platform package of version ${version}.`);
    fs.rmSync(join(modules, provider, "bin/remuda-dev-provider"));
    const bundled = [...DEPENDENCIES, name, provider];
    writeManifest(stage, {
      name: "remuda-wiki",
      version,
      description: "An encrypted team wiki, with its server and its provider.",
      type: "module",
      bin: { "remuda-wiki": "server/main.mjs" },
      files: ["dist", "server", "LICENSE-*"],
      dependencies: Object.fromEntries(bundled.map((it) => [it, readManifest(join(modules, it)).version])),
      bundleDependencies: bundled,
      ...{ license, engines, os, cpu, libc },
    });
    const packed = execFileSync("npm", ["pack", "--loglevel=error", "--ignore-scripts"], {
      cwd: stage,
      encoding: "utf8",
    });
    const target = join(out, `${provider.replace("provider", "wiki")}-${version}.tgz`);
    fs.copyFileSync(join(stage, packed.trim()), target);
    fs.rmSync(join(modules, provider), { recursive: true });
    console.log(target);
  }
} finally {
  fs.rmSync(stage, { recursive: true });
}
