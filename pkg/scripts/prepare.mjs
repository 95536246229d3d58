// @ts-check
// npm runs this in its own clone when a project installs the repository from git. In a checkout it does nothing.
import { spawnSync } from "node:child_process";
import { realpathSync } from "node:fs";
import { sep } from "node:path";

const startedIn = realpathSync(process.env.INIT_CWD ?? ".") + sep;
if (!startedIn.startsWith(realpathSync(".") + sep)) {
  // The installing project's settings, such as `--omit=dev` or `--global`, do not apply to this build.
  const isInherited = /^(npm_config_(omit|production|global|location|prefix|local_prefix|workspaces?)|node_env)$/i;
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !isInherited.test(name)));
  const { error, status } = spawnSync("cargo", ["xtask", "package", "--build-only"], { stdio: "inherit", env });
  if (error)
    console.error(`Installing Remuda from git needs Rust (${error.message}). Install rustup, or use the tarball.`);
  process.exitCode = status ?? 1;
}
