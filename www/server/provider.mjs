/** Runs the wiki's own provider beside the server. */
import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";

export const REMUDA = join(dirname(createRequire(import.meta.url).resolve("remuda/package.json")), "bin/remuda.mjs");

/**
 * @typedef {object} ProviderSettings
 * @property {string | undefined} program A `remuda-provider` binary. By default `remuda host` finds one.
 * @property {string} folder
 * @property {string} backups
 * @property {string} port On the loopback address.
 * @property {string} url Where browsers reach it.
 * @property {string} origin The origin of the wiki's page.
 * @property {string} token
 */

/**
 * Resolves when the provider listens. It stops with this process, and this process ends if the provider does.
 * @type {(settings: ProviderSettings) => Promise<void>}
 */
export function startProvider({ program, folder, backups, port, url, origin, token }) {
  const flags = ["--data", folder, "--listen", `127.0.0.1:${port}`, "--origin", origin, "--stop-on-stdin-close"];
  if (!process.env.REMUDA_PROVIDER_BACKUPS) flags.push("--backups", backups);
  if (url !== `http://127.0.0.1:${port}`) flags.push("--url", url, "--trust-proxy");
  const child = spawn(program ?? process.execPath, [...(program ? [] : [REMUDA]), "host", ...flags], {
    env: { ...process.env, REMUDA_OPERATOR_TOKEN: token },
    stdio: ["pipe", "pipe", "inherit"],
  });
  return new Promise((resolve, reject) => {
    let output = "";
    child.stdout.on("data", function awaitReady(chunk) {
      output += chunk;
      if (!output.includes("listening on")) return;
      child.stdout.off("data", awaitReady);
      resolve();
    });
    child.stdout.pipe(process.stdout);
    child.once("error", (cause) => reject(new Error(`The provider cannot start: ${cause.message}`)));
    child.once("exit", (code, signal) => {
      console.error(`The provider ended with ${signal ?? `code ${code}`}, so the wiki stops.`);
      process.exit(code ?? 1);
    });
  });
}
