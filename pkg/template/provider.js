// Runs a provider beside the server, and stores the secrets that they need.
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const REMUDA = fileURLToPath(new URL("bin/remuda.mjs", import.meta.resolve("remuda/package.json")));

/**
 * Runs `remuda dev` or `remuda host` on a private port, and resolves to its URL. Each process ends with the other.
 * @type {(args: string[], env?: Record<string, string>) => Promise<string>}
 */
export function runProvider(args, env) {
  const provider = spawn(process.execPath, [REMUDA, ...args, "--listen", "127.0.0.1:0", "--stop-on-stdin-close"], {
    env: { ...process.env, ...env },
    stdio: ["pipe", "pipe", "inherit"],
  });
  provider.on("exit", (code) => process.exit(code ?? 1));
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => provider.stdin.destroy());
  return new Promise((resolve) => {
    createInterface(provider.stdout).on("line", (line) => {
      const [url] = /(?<=listening on )\S+/.exec(line) ?? [];
      if (url) resolve(url);
    });
  });
}

/** Reads a file. The first call writes it. @type {(path: string, generate: () => string) => string} */
export function storedSecret(path, generate) {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  if (!existsSync(path)) writeFileSync(path, generate(), { flag: "wx", mode: 0o600, flush: true });
  return readFileSync(path, "utf8");
}
