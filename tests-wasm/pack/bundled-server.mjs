// Runs one server as CommonJS, and as bundles that are deployed without node_modules. Its state is in PostgreSQL.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { freePort, Shell } from "./guide-runner.mjs";
import { withPostgres } from "./postgres.mjs";

/** @typedef {(name: string, args: string[]) => Promise<void>} Tool */

const ESBUILD = ["server/main.cjs", "--bundle", "--platform=node"];
/** An ES module has no `require`, which pg needs for Node's own modules. */
const BANNER = '--banner:js=const require = (await import("node:module")).createRequire(import.meta.url);';
/** The command that writes each bundle into a folder. @type {Record<string, (out: string) => [string, string[]]>} */
const BUNDLES = {
  "esbuild.cjs": (out) => ["esbuild", [...ESBUILD, `--outfile=${out}/esbuild.cjs`]],
  "esbuild.mjs": (out) => ["esbuild", [...ESBUILD, "--format=esm", BANNER, `--outfile=${out}/esbuild.mjs`]],
  "main.js": (out) => ["webpack", ["./server/main.cjs", "--target=node", "--mode=none", `--output-path=${out}`]],
};

/** @type {(folder: string, tool: Tool, auditFile: string) => Promise<void>} */
export async function bundledServer(folder, tool, auditFile) {
  const cwd = mkdtempSync(join(tmpdir(), "remuda-deployed-"));
  const address = `127.0.0.1:${await freePort()}`;
  const env = { REMUDA_URL: `http://${address}`, REMUDA_OPERATOR_TOKEN: randomUUID() };
  const shell = new Shell(cwd, env);
  /** @type {(main: string, STATE: string) => Promise<void>} */
  const check = async (main, STATE) => {
    const options = { cwd, env: { ...env, STATE }, timeout: 120_000 };
    const printed = await promisify(execFile)(process.execPath, [main, auditFile], options);
    assert.deepEqual(
      { main, ...printed },
      { main, stdout: "Notes Hello consistent client/access-denied\n", stderr: "" },
    );
  };
  /** @type {(state: string) => Promise<void>} */
  const checkBundles = async (state) => {
    for (const [name, command] of Object.entries(BUNDLES)) {
      await tool(...command(cwd));
      await check(name, state);
    }
  };
  const [pg, hidden] = [join(folder, "node_modules/pg"), join(folder, "node_modules/.pg")];
  try {
    await shell.type(`"$REMUDA_DEV_PROVIDER" host --data data --listen ${address} &`);
    await withPostgres(async (url) => {
      await check(join(folder, "server/main.cjs"), url);
      await checkBundles(url);
    });
    // pg is optional, so a server without it must still build.
    renameSync(pg, hidden);
    // A package without exports keeps the bundlers from finding the checkout's pg further up.
    mkdirSync(pg);
    writeFileSync(join(pg, "package.json"), '{ "name": "pg", "exports": {} }');
    await checkBundles("state").finally(() => {
      rmSync(pg, { recursive: true });
      renameSync(hidden, pg);
    });
    await assert.rejects(check("esbuild.cjs", "postgres://app@127.0.0.1/app"), /admin\/state.*postgresStore/);
  } finally {
    await shell.close();
    rmSync(cwd, { recursive: true, maxRetries: 5 });
  }
}
