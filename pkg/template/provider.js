// Runs a provider beside the server, and stores the secrets that they need.
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

export const REMUDA = fileURLToPath(new URL("bin/remuda.mjs", import.meta.resolve("remuda/package.json")));
/** The provider is not trusted with the server's other variables, which hold the owner's keys and state. */
const INHERITED = /^(PATH|SystemRoot|TMPDIR|RUST_LOG|REMUDA_OPERATOR_TOKEN_NEXT|REMUDA_PROVIDER_\w+)$/i;

/**
 * Runs `remuda dev` or `remuda host` on a private port. Each process ends with the other.
 * Resolves to its URL, and to the public key that `remuda host` prints.
 * @type {(args: string[], env?: Record<string, string>) => Promise<{ node: string, providerKey: string | undefined }>}
 */
export function runProvider(args, env) {
  const inherited = Object.entries(process.env).filter(([name]) => INHERITED.test(name));
  const provider = spawn(process.execPath, [REMUDA, ...args, "--listen", "127.0.0.1:0", "--stop-on-stdin-close"], {
    env: { ...Object.fromEntries(inherited), ...env },
    stdio: ["pipe", "pipe", "inherit"],
  });
  provider.on("exit", (code) => process.exit(code ?? 1));
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => provider.stdin.destroy());
  return new Promise((resolve) => {
    let node = "";
    createInterface(provider.stdout).on("line", (line) => {
      node ||= /(?<=listening on )\S+/.exec(line)?.[0] ?? "";
      const [providerKey] = /(?<=^provider key: )\S+/.exec(line) ?? [];
      if (node && (providerKey || args[0] === "dev")) resolve({ node, providerKey });
    });
  });
}

/** Reads a file. The first call writes it. @type {(path: string, generate: () => string) => string} */
export function storedSecret(path, generate) {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  if (!existsSync(path)) writeFileSync(path, generate(), { flag: "wx", mode: 0o600, flush: true });
  return readFileSync(path, "utf8");
}
