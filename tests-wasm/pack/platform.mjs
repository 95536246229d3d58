// Installs both tarballs with an empty registry and an empty cache, again from the lockfile, and runs the native programs through npx.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { FULL } from "../support/machine.mjs";

const run = promisify(execFile);
const PATIENCE_MS = 60_000;

/** @type {(tarball: string, platformTarball: string) => Promise<void>} */
export async function platform(tarball, platformTarball) {
  const cwd = mkdtempSync(join(tmpdir(), "remuda-platform-"));
  writeFileSync(join(cwd, "package.json"), "{}");
  /** @type {string[]} */
  const requested = [];
  const registry = createServer((request, response) => {
    requested.push(request.url);
    response.writeHead(404).end();
  }).listen(0, "127.0.0.1");
  await once(registry, "listening");
  const env = {
    ...process.env,
    REMUDA_OPERATOR_TOKEN: randomUUID(),
    npm_config_registry: `http://127.0.0.1:${registry.address().port}`,
    npm_config_cache: join(cwd, ".cache"),
    npm_config_update_notifier: "false",
  };
  const options = { cwd, env };
  try {
    await run("npm", ["install", "--no-audit", tarball], options);
    await assert.rejects(run("npx", ["--no", "remuda", "host"], options), ({ stderr }) =>
      stderr.includes(`npm install ./${basename(platformTarball)}`),
    );
    await run("npm", ["install", "--no-audit", platformTarball], options);
    await run("npm", ["ci", "--no-audit"], options);
    // npm looks up the optional peers, but no package of ours.
    assert.doesNotMatch(requested.join(), /remuda/);
    const name = basename(platformTarball).replace(/-\d+\.\d+\.\d+.*/, "");
    checkContents(join(cwd, "node_modules", name));

    const host = ["host", "--data", "data", "--listen", "127.0.0.1:0"];
    await serve(host, options, "/health", "SIGTERM");
    // Only Linux shows the death of npm behind its shell.
    await serve(host, options, "/health", process.platform === "linux" ? "SIGKILL" : "SIGTERM");
    await serve(["dev", "--port", "0"], options, "/demo/bps", "SIGTERM");
  } finally {
    registry.close();
    rmSync(cwd, { recursive: true });
  }
}

/** @type {(folder: string) => void} */
function checkContents(folder) {
  const { os, cpu, libc, license } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  assert.deepEqual([os, cpu, license], [[process.platform], [process.arch], "MIT OR Apache-2.0"]);
  assert.equal(libc?.length, process.platform === "linux" ? 1 : undefined);
  assert.deepEqual(readdirSync(folder).sort(), ["LICENSE-APACHE", "LICENSE-MIT", "README.md", "bin", "package.json"]);
  // Only `--full` packs the programs as they ship.
  if (!FULL || libc?.[0] !== "glibc") return;
  for (const program of readdirSync(join(folder, "bin"))) {
    const needed = readFileSync(join(folder, "bin", program), "latin1").match(/(?<=GLIBC_2\.)\d+/g);
    assert.ok(Math.max(...needed) <= 17, `${program} needs glibc 2.${Math.max(...needed)}`);
  }
}

/**
 * Checks that the command serves `path`, and that a signal to npx alone ends it.
 * @type {(args: string[], options: object, path: string, signal: NodeJS.Signals) => Promise<void>}
 */
async function serve(args, options, path, signal) {
  const npx = spawn("npx", ["--no", "--", "remuda", ...args], {
    ...options,
    detached: true,
    stdio: ["ignore", "pipe", "inherit"],
  });
  // The output pipe closes when every process that shares it has ended.
  const closed = once(npx, "close", { signal: AbortSignal.timeout(PATIENCE_MS) });
  let url;
  try {
    [url] = /http\S+/.exec(await Promise.race([once(npx.stdout, "data"), closed])) ?? assert.fail("no address");
    assert.equal((await fetch(url + path)).status, 200);
  } finally {
    npx.kill(signal);
    await closed.catch(() => {
      process.kill(-npx.pid, "SIGKILL");
      assert.fail(`remuda ${args[0]} outlived npx after ${signal}`);
    });
  }
  await assert.rejects(fetch(url + path));
}
