/** The released package, for benchmarks that compare with it. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "./root.js";

export const RELEASE = "c33c22d";

/** Returns a checkout of the release with its package built. `REMUDA_RELEASE` chooses the folder. */
export function releaseCheckout(): string {
  const cwd = process.env.REMUDA_RELEASE ?? join(tmpdir(), `remuda-${RELEASE}`);
  if (!existsSync(cwd)) {
    execFileSync("git", ["clone", "--quiet", ROOT, cwd]);
    execFileSync("git", ["checkout", "--quiet", RELEASE], { cwd });
  }
  if (!existsSync(join(cwd, "pkg/dist/index.js"))) {
    // Vite sets NODE_ENV to "production" while it builds the test pages, and `npm ci` would then omit the build tools.
    const env = { ...process.env, NODE_ENV: undefined };
    execFileSync("cargo", ["xtask", "wasm"], { cwd, env, stdio: "inherit" });
    execFileSync("npm", ["run", "build", "-w", "pkg"], { cwd, env, stdio: "inherit" });
  }
  return cwd;
}
