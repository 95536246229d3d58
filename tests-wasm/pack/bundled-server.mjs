// Deploys an access endpoint without node_modules/remuda, then admits and removes a member through it.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { generateKeyPairSync, randomBytes } from "node:crypto";
import { once } from "node:events";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** @typedef {(name: string, args: string[]) => Promise<void>} Tool */

/** @type {(folder: string, tool: Tool) => Promise<void>} */
export async function bundledServer(folder, tool) {
  await tool("esbuild", ["standalone/plain.js", "--bundle", "--platform=node", "--outfile=standalone/dist/server.cjs"]);
  await deploy(join(folder, "standalone/dist"), "server.cjs");
}

/** @type {(folder: string, tool: Tool) => Promise<void>} */
export async function standaloneServer(folder, tool) {
  await tool("next", ["build", "standalone"]);
  await deploy(join(folder, "standalone/.next/standalone"), "standalone/server.js");
}

/** @type {(built: string, main: string) => Promise<void>} */
async function deploy(built, main) {
  const cwd = mkdtempSync(join(tmpdir(), "remuda-deployed-"));
  cpSync(built, cwd, { recursive: true, verbatimSymlinks: true });
  /** @type {import("node:child_process").ChildProcess[]} */
  const children = [];
  /** @type {(command: string[], env: object, ready: RegExp) => Promise<string>} */
  const start = ([file, ...args], env, ready) =>
    new Promise((resolve, reject) => {
      const child = spawn(file, args, { cwd, env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "inherit"] });
      children.push(
        child.once("error", reject).once("exit", (code) => reject(new Error(`${file} ended with ${code}`))),
      );
      child.stdout.on("data", (text) => ready.test(text) && resolve(ready.exec(text)[0]));
    });
  try {
    const [token, root, adminSeed, owner] = [32, 32, 32, 20].map((bytes) => randomBytes(bytes).toString("hex"));
    const host = [process.env.REMUDA_DEV_PROVIDER, "host", "--data", "data", "--listen", "127.0.0.1:0"];
    const node = await start(host, { REMUDA_OPERATOR_TOKEN: token, RUST_LOG: "warn" }, /http:\/\/[\d.:]+/);
    const options = { node, token, keys: { root, adminSeed, owner }, name: "team", encrypted: true, state: "state" };
    const port = await freePort();
    await start(
      [process.execPath, main],
      { OWNER: JSON.stringify(options), HOSTNAME: "127.0.0.1", PORT: port },
      /Ready/,
    );
    const [holderKey, memberKey] = ["ed25519", "x25519"].map((type) =>
      generateKeyPairSync(type).publicKey.export({ format: "der", type: "spki" }).toString("hex", 12),
    );
    const init = { headers: { "content-type": "application/json" }, body: JSON.stringify({ holderKey, memberKey }) };
    const statuses = [];
    for (const method of ["POST", "DELETE", "POST"])
      statuses.push((await fetch(`http://127.0.0.1:${port}/access`, { ...init, method })).status);
    assert.deepEqual(statuses, [200, 204, 403]);
  } finally {
    for (const child of children) child.kill("SIGKILL");
    rmSync(cwd, { recursive: true, maxRetries: 5 });
  }
}

/** @returns {Promise<number>} */
async function freePort() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return port;
}
