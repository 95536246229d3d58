/** The `remuda` command as a process of the world. Its working directory is `world.folder`. */
import { join } from "node:path";
import { format } from "node:util";
import { PACKAGE, script } from "./scripts.js";
import type { World } from "./world.js";

const MODULES = {
  stream: "dist/cli/stream.js",
  tail: "bin/tail.mjs",
  watch: "bin/watch.mjs",
  audit: "bin/audit.mjs",
};
/** The exit code that `bin/remuda.mjs` gives a command that throws. */
const FAILED = 3;

const loaders = Object.entries(MODULES).map(
  ([name, path]) => `${name}: () => require(${JSON.stringify(join(PACKAGE, path))})`,
);
const commands = await script<Record<string, () => { run(args: string[]): Promise<number> }>>(
  "command",
  "node",
  `module.exports = { ${loaders.join(", ")} };`,
  { console: "__scope.console" },
);

export interface Outcome {
  code: number;
  stdout: string;
  stderr: string;
}

/** Runs `remuda ...args` with its output in a pipe. */
export async function runCommand(
  world: World,
  [name, ...args]: string[],
  env: Record<string, string> = {},
): Promise<Outcome> {
  const child = Object.assign(world.process("command"), { cwd: world.folder });
  const { scope } = child.realm;
  const outcome = { code: FAILED, stdout: "", stderr: "" };
  const [stdout, stderr] = ["stdout", "stderr"].map((pipe) => ({
    write(text: string): boolean {
      outcome[pipe] += text;
      return true;
    },
  }));
  Object.assign(scope.process.env, env);
  // Nobody sends this process a signal.
  const own = { stdin: {}, stdout, stderr, once: (): void => undefined };
  Object.defineProperties(scope.process, Object.getOwnPropertyDescriptors(own));
  const printError = (...values: unknown[]): boolean => stderr.write(`${format(...values)}\n`);
  scope.console = {
    log: (...values: unknown[]) => stdout.write(`${format(...values)}\n`),
    error: printError,
    warn: printError,
  };
  const command = commands(child.realm)[name]();
  try {
    outcome.code = await command.run(args);
  } catch (error) {
    scope.console.error(`remuda: ${error.message}`);
  }
  child.kill();
  return outcome;
}
