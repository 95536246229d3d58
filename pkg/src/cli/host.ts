/// <reference types="node" />
import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import { findProgram, installAdvice } from "../node/platform-package.js";
import { DEFAULTS_USAGE, preparePlaces } from "./host-places.js";
import { onLauncherExit } from "./launcher.js";

export const USAGE = `remuda host [--data FOLDER] [OPTIONS]
remuda host --database URL --key-file FILE [OPTIONS]
  Starts the provider for real data. It takes the options of remuda-provider, and needs REMUDA_OPERATOR_TOKEN.
  ${DEFAULTS_USAGE}`;

const STOP_FLAG = "--stop-on-stdin-close";
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"] as const;

const missing = (): string =>
  `\`remuda host\` needs the platform package, which holds the native provider. ${installAdvice()} See docs/start/install.md.`;

/** Prints the provider's own help, or else how to install the provider. */
export async function help(args: string[]): Promise<number> {
  if (findProgram("remuda-provider")) {
    const code = await runProvider(args);
    console.log(`\n${DEFAULTS_USAGE}`);
    return code;
  }
  console.log(`usage: ${USAGE}\n\n${missing()}`);
  return 0;
}

/** Resolves to the provider's exit code. If a signal ended the provider, the same signal ends this process. */
export async function run(args: string[]): Promise<number> {
  if (!findProgram("remuda-provider")) throw new Error(missing());
  return runProvider([...preparePlaces(args), ...args]);
}

async function runProvider(args: string[]): Promise<number> {
  const program = findProgram("remuda-provider");
  if (!program) throw new Error(missing());
  // The provider announces itself, so the launcher must be known before it starts.
  onLauncherExit(() => child.stdin.destroy());
  // The system closes the pipe when this process dies, so the provider stops even after a SIGKILL.
  const child = spawn(program, ["host", STOP_FLAG, ...args.filter((argument) => argument !== STOP_FLAG)], {
    stdio: ["pipe", "inherit", "inherit"],
  });
  const forward = (signal: NodeJS.Signals): boolean => child.kill(signal);
  for (const signal of SIGNALS) process.on(signal, forward);
  const followsStdin = args.includes(STOP_FLAG);
  if (followsStdin) process.stdin.once("end", () => child.stdin.destroy()).resume();

  const [code, signal] = (await once(child, "exit").catch((cause: Error) => {
    throw new Error(`${program} cannot start (${cause.message}). Install a platform package built for this system.`);
  })) as [number, null] | [null, NodeJS.Signals];
  for (const name of SIGNALS) process.off(name, forward);
  if (followsStdin) process.stdin.destroy();
  if (signal === null) return code;
  process.kill(process.pid, signal);
  // Node ignores some signals. A shell reports them with this code.
  return 128 + constants.signals[signal];
}
