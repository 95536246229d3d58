// Installs the packed package into small projects and runs each: node run.mjs TARBALL PLATFORM_TARBALL FOLDER [NAME…]
//
// FOLDER is where this folder is copied to, with the packages of its lockfile. CHROMIUM, FIREFOX and WEBKIT name the browsers,
// REMUDA_DEV_PROVIDER the provider whose checkpoints are verified. Prints a line for each project and their counts, and ends with 1
// when one failed.
import { execFile, spawn } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { ENGINES } from "../support/machine.mjs";
import { bundledServer } from "./bundled-server.mjs";
import { deploy } from "./deploy.mjs";
import { nextGuide, nodeGuides, pageGuide, testingGuide, viteSetting } from "./guides.mjs";
import { init } from "./init.mjs";
import { POLICY, expect, show, showFolder } from "./pages.mjs";
import { lowestPeers } from "./peers.mjs";
import { platform } from "./platform.mjs";
import { quickstart } from "./quickstart.mjs";
import { checkViteDev } from "./secrets.mjs";

const run = promisify(execFile);
const here = dirname(fileURLToPath(import.meta.url));
const root = resolve(here, "../..");
const [tarball, platformTarball, folder] = process.argv.slice(2, 5).map((path) => resolve(path));
const chosen = process.argv.slice(5);

const SAMPLE = join(root, "www/public/samples/honest-fast.audit");
const PATIENCE_MS = 60_000;

/** Builds what is to be built, and returns what runs it. */
const projects = {
  quickstart: () => quickstart(tarball),
  platform: () => platform(tarball, platformTarball),
  deploy: () => deploy(tarball, platformTarball),
  peers: () => lowestPeers(tarball),
  guides: () => nodeGuides(tarball, platformTarball),
  init: () => init(tarball, platformTarball),
  testing: () => testingGuide(tarball, platformTarball),
  tutorial: () => pageGuide("tutorial", tarball, platformTarball),
  tiptap: () => pageGuide("tiptap", tarball),
  react: () => pageGuide("react", tarball),
  vue: () => pageGuide("vue", tarball),
  "sign-in": () => pageGuide("sign-in", tarball),
  "vite-secrets": () => viteSetting(tarball),
  "demo-secrets": () => checkViteDev(join(root, "www"), join(root, ".cache")),
  offline: () => pageGuide("offline", tarball),
  nextjs: () => nextGuide(tarball, platformTarball),
  git: () => quickstart(`git+file://${root}`),
  publint: () => tool("publint", ["--strict", "--pack", "false", "node_modules/remuda"]),
  types: () => tool("attw", [tarball, "--profile", "esm-only", "--exclude-entrypoints", ...wasmEntries()]),
  node: async () => {
    const { stdout } = await run(process.execPath, ["node/main.js", SAMPLE, provider.url], { cwd: folder });
    expect(JSON.parse(stdout), ({ verdict, verified, durable }) => verdict === "consistent" && verified > 0 && durable);
  },
  command: async () => {
    const remuda = (...args) => run(join(folder, "node_modules/.bin/remuda"), args, { cwd: folder, timeout: PATIENCE_MS });
    const { stdout } = await remuda("tail", provider.url, "--count", "3", "--json");
    const items = stdout.trim().split("\n").map((line) => JSON.parse(line));
    expect(items, () => items.length === 3 && items.every(({ assurance }) => assurance === "full-batch" || assurance === "transition"));
    const painted = await remuda("tail", provider.url, "--count", "1", "--unverified");
    expect(painted.stdout, (text) => / none /.test(text));
    const unconfirmed = await remuda("audit", SAMPLE).catch((failure) => failure);
    expect(unconfirmed, ({ code, stdout }) => code === 4 && stdout.startsWith("verdict: consistent"));
    expect((await remuda("inspect", SAMPLE)).stdout, (text) => /\d+ items: /.test(text));
    expect((await remuda("inspect", SAMPLE, "--item", "1")).stdout, (text) => text.length > 20);
  },
  plain: async () => {
    for (const name of ["index.html", "main.js"]) cpSync(join(folder, "plain", name), join(folder, name));
    await inPage(folder, { engines: ENGINES });
  },
  vite: async () => {
    await tool("vite", ["build", "app", "--config", "vite/vite.config.js", "--outDir", "../vite/dist", "--emptyOutDir"]);
    await inPage(join(folder, "vite/dist"), { engines: ENGINES });
  },
  "vite-dev": async () => {
    const { createServer: createVite } = await import(join(folder, "node_modules/vite/dist/node/index.js"));
    const server = await createVite({
      ...{ root: join(folder, "app"), configFile: join(folder, "vite/vite.config.js"), logLevel: "error" },
      server: { port: 0, host: "127.0.0.1", headers: { "content-security-policy": POLICY } },
    });
    await server.listen();
    try {
      await show(`http://127.0.0.1:${server.httpServer.address().port}/`, provider.url, proven);
    } finally {
      await server.close();
    }
  },
  webpack: async () => {
    await tool("webpack", ["--config", "webpack/webpack.config.js"]);
    await inPage(withPage("webpack/dist"));
  },
  rollup: async () => {
    await tool("rollup", ["--config", "rollup/rollup.config.js"]);
    await inPage(withPage("rollup/dist"));
  },
  esbuild: async () => {
    const { esbuild } = documented();
    await tool("esbuild", esbuild.map((word) => word.replace("main.js", "esbuild/main.js").replace("dist", "esbuild/dist")));
    await inPage(withPage("esbuild/dist"));
  },
  inline: async () => {
    await tool("esbuild", ["main=inline/main.js", "--bundle", "--format=esm", "--outdir=inline/dist"]);
    await inPage(withPage("inline/dist"), { policy: "script-src 'self' 'wasm-unsafe-eval'; worker-src blob:" });
  },
  parcel: async () => {
    await tool("parcel", ["build", "parcel/index.html", "--dist-dir", "parcel/dist", "--no-cache", "--no-source-maps"]);
    await inPage(join(folder, "parcel/dist"));
  },
  next: async () => {
    cpSync(join(folder, "app/first.js"), join(folder, "next/first.js"));
    await tool("next", ["build", "next"]);
    // Its pages begin with scripts inline.
    await inPage(join(folder, "next/out"), { policy: "script-src 'self' 'unsafe-inline' 'wasm-unsafe-eval'; worker-src 'self'" });
  },
  "bundled-server": () => bundledServer(folder, tool, SAMPLE),
  vitest: () => tool("vitest", ["run", "--root", "vitest"]),
  workerd: async () => {
    await tool("esbuild", ["workerd/main.js", "--bundle", "--format=esm", "--conditions=workerd,worker,browser", "--outdir=workerd/dist"]);
    await tool("workerd", ["test", "workerd/config.capnp"]);
  },
  "service-worker": async () => {
    for (const name of ["index.html", "main.js", "worker.js"]) cpSync(join(folder, "service-worker", name), join(folder, name));
    cpSync(SAMPLE, join(folder, "sample.audit"));
    await showFolder(folder, provider.url, ({ verdict, verified }) => verdict === "consistent" && verified > 0);
  },
};

/** The commands of the documentation's page on installing, by program: their arguments. */
function documented() {
  const page = readFileSync(join(folder, "node_modules/remuda/docs/start/install.md"), "utf8");
  const commands = [...page.matchAll(/^```sh\n(\w+) (.+)\n```$/gm)];
  return Object.fromEntries(commands.map(([, program, words]) => [program, words.split(" ")]));
}

function wasmEntries() {
  const { exports } = JSON.parse(readFileSync(join(folder, "node_modules/remuda/package.json"), "utf8"));
  return Object.keys(exports).filter((name) => name.endsWith(".wasm"));
}

async function tool(name, args) {
  const env = { ...process.env, NODE_ENV: "production", NEXT_TELEMETRY_DISABLED: "1", NO_COLOR: "1" };
  try {
    await run(join(folder, "node_modules/.bin", name), args, { cwd: folder, env, maxBuffer: 1 << 26 });
  } catch (error) {
    throw new Error(`${name} ${args.join(" ")}: ${error.code}\n${error.stdout}${error.stderr}`);
  }
}

/** The page beside what a bundler made of its script. */
function withPage(out) {
  mkdirSync(join(folder, out), { recursive: true });
  cpSync(join(folder, "app/index.html"), join(folder, out, "index.html"));
  return join(folder, out);
}

const proven = ({ assurance, checkpoint }) => assurance === "lane-set" && /^[0-9a-f]{64}$/.test(checkpoint);
const inPage = (served, options) => showFolder(served, provider.url, proven, options);

/** The provider whose stream every page follows. */
async function startProvider() {
  const data = join(folder, "provider");
  rmSync(data, { recursive: true, force: true });
  const args = ["serve", "--data", data, "--listen", "127.0.0.1:0", "--writer", "20", "--batch-ms", "100"];
  const child = spawn(process.env.REMUDA_DEV_PROVIDER, args, { stdio: ["ignore", "pipe", "ignore"] });
  const url = await new Promise((listening, failed) => {
    child.once("error", failed);
    child.once("exit", (code) => failed(new Error(`the provider ended with ${code}`)));
    createInterface(child.stdout).on("line", (line) => {
      const [, address] = /listening on (\S+)/.exec(line) ?? [];
      if (address) listening(new URL(address).origin);
    });
  });
  return { url, end: () => child.kill("SIGKILL") };
}

/** The packages of the lockfile, once; then the package as it is now, from its tarball. */
async function install() {
  const [locked, installed] = [here, folder].map((at) => join(at, "package-lock.json"));
  const isCurrent = existsSync(installed) && readFileSync(locked).equals(readFileSync(installed));
  if (!isCurrent) rmSync(join(folder, "node_modules/.installed"), { force: true });
  cpSync(here, folder, { recursive: true });
  cpSync(join(root, ".npmrc"), join(folder, ".npmrc"));
  if (!existsSync(join(folder, "node_modules/.installed"))) {
    await run("npm", ["ci", "--ignore-scripts"], { cwd: folder });
    writeFileSync(join(folder, "node_modules/.installed"), "");
  }
  await run("npm", ["install", "--no-save", "--ignore-scripts", "--prefer-offline", tarball], { cwd: folder });
}

const unknown = chosen.filter((name) => !(name in projects));
if (unknown.length > 0) throw new Error(`unknown: ${unknown.join(", ")}; there are ${Object.keys(projects).join(", ")}`);
mkdirSync(folder, { recursive: true });
await install();
const provider = await startProvider();
let passed = 0;
let failed = 0;

async function runInTurn(names) {
  for (const name of names) {
    const started = performance.now();
    const failure = await projects[name]().then(
      () => null,
      (error) => error.message,
    );
    const seconds = ((performance.now() - started) / 1_000).toFixed(1);
    console.log(failure === null ? `ok ${name} (${seconds} s)` : `not ok ${name} (${seconds} s)\n${failure}`);
    if (failure === null) passed += 1;
    else failed += 1;
  }
}

try {
  const names = chosen.length > 0 ? chosen : Object.keys(projects);
  // An install from git compiles the package, which takes longer than all other projects together.
  await Promise.all([names.filter((name) => name === "git"), names.filter((name) => name !== "git")].map(runInTurn));
  console.log(`pack: ${passed} passed, ${failed} failed`);
  process.exitCode = failed > 0 ? 1 : 0;
} finally {
  provider.end();
}
