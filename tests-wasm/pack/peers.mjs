// Installs the lowest version that the package allows of each peer dependency, and uses them all.
import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { withPostgres } from "./postgres.mjs";

/** @type {(range: string) => string} */
function lowestOf(range) {
  const [major, minor = 0, patch = 0] = range.match(/\d+/g);
  return `${major}.${minor}.${patch}`;
}

/** @type {(tarball: string) => Promise<void>} */
export async function lowestPeers(tarball) {
  const cwd = mkdtempSync(join(tmpdir(), "remuda-peers-"));
  /** @type {(program: string, args: string[], variables?: object) => Promise<unknown>} */
  const run = (program, args, variables) =>
    promisify(execFile)(program, args, { cwd, env: { ...process.env, ...variables } }).catch((error) => {
      throw new Error(`${error.message}\n${error.stdout}`);
    });
  try {
    const manifest = JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8"));
    const peers = Object.entries(manifest.peerDependencies).map(([name, range]) => [name, lowestOf(range)]);
    const dependencies = { ...Object.fromEntries(peers), remuda: `file:${tarball}` };
    dependencies["react-test-renderer"] = dependencies.react;
    writeFileSync(join(cwd, "package.json"), JSON.stringify({ type: "module", dependencies }));
    cpSync(new URL("peers", import.meta.url), cwd, { recursive: true });
    await run("npm", ["install", "--ignore-scripts", "--prefer-offline", "--no-audit"]);
    // SQLite compiles quickly without optimisation, against the headers of this Node.
    const build = { npm_config_nodedir: dirname(dirname(process.execPath)), CFLAGS: "-O0", CXXFLAGS: "-O0" };
    await run("npm", ["explore", "better-sqlite3", "--", "npm", "run", "build-release"], build);
    await withPostgres((DATABASE) => run("npx", ["playwright", "test", "--workers=1"], { DATABASE }));
  } finally {
    rmSync(cwd, { recursive: true });
  }
}
