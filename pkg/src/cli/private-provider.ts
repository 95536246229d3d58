/// <reference types="node" />
/** The provider processes that a restore starts. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import type { ChainOptions } from "../admin.js";
import { findProgram, installAdvice } from "../node/platform-package.js";

/** The provider's flags, as variables. A database's URL may have a password. */
type Variables = Record<string, string | undefined>;

/** Resolves to whether the database has the folder's data. */
export async function importFolder(folder: string, database: Variables): Promise<boolean> {
  const child = start(["--import", folder], database);
  child.stdout?.resume();
  const [code] = await once(child, "close");
  return code === 0;
}

/** Runs `task` with a provider that no client knows. The provider stops even if this process is killed. */
export async function withProvider<T>(
  variables: Variables,
  options: ChainOptions,
  task: (provider: ChainOptions) => Promise<T>,
): Promise<T> {
  const limits = ["--max-streams", "1000000000", "--requests-per-second", "1000000"];
  const child = start(["--listen", "127.0.0.1:0", "--stop-on-stdin-close", ...limits], {
    ...variables,
    REMUDA_OPERATOR_TOKEN: options.token,
  });
  const closed = once(child, "close");
  try {
    const greeting = await Promise.race([new Promise((resolve) => child.stdout?.on("data", resolve)), closed]);
    const [url] = /http\S+/.exec(String(greeting)) ?? [];
    if (!url) throw new Error("The provider did not start. Fix the cause above, and run this command again.");
    return await task({ ...options, node: url });
  } finally {
    child.stdin?.destroy();
    await closed;
  }
}

export function providerProgram(): string {
  const program = process.env.REMUDA_PROVIDER || findProgram("remuda-provider");
  if (!program) throw new Error(`A restore needs the platform package, which holds the provider. ${installAdvice()}`);
  return program;
}

/** The service's own variables would conflict with these flags. */
function start(flags: string[], variables: Variables): ChildProcess {
  const inherited = Object.entries(process.env).filter(([name]) => !/^REMUDA_(?!PROVIDER_SECRET_KEY$)/.test(name));
  const env = { RUST_LOG: "error", ...Object.fromEntries(inherited), ...variables };
  return spawn(providerProgram(), flags, { env, stdio: ["pipe", "pipe", "inherit"] });
}
