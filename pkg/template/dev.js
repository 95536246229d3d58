// Starts the provider, then Vite with the server behind /api. Both listen only on this machine.
import { spawn } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { getRequestListener } from "@hono/node-server";
import { generateOwnerKeys } from "remuda/admin";
import { createServer } from "vite";
import { createApp } from "./server.js";

const KEYS = ".remuda-keys.json";
if (!existsSync(KEYS)) writeFileSync(KEYS, JSON.stringify(generateOwnerKeys()), { flag: "wx", mode: 0o600 });

// The provider stops when this process ends, because that closes its input.
const command = fileURLToPath(new URL("bin/remuda.mjs", import.meta.resolve("remuda/package.json")));
const provider = spawn(process.execPath, [command, "dev", "--port", "0", "--stop-on-stdin-close"], {
  stdio: ["pipe", "pipe", "inherit"],
});
provider.on("exit", (code) => process.exit(code ?? 1));
/** @type {string} */
const node = await new Promise((resolve) => {
  provider.stdout.on("data", (text) => {
    const [url] = /(?<=listening on )\S+/.exec(String(text)) ?? [];
    if (url) resolve(url);
  });
});

const app = createApp({ node, keys: JSON.parse(readFileSync(KEYS, "utf8")), state: ".remuda-state" });
const api = getRequestListener(app.fetch, { overrideGlobalObjects: false });
const vite = await createServer({
  plugins: [
    {
      name: "api",
      configureServer({ middlewares }) {
        middlewares.use((request, response, next) =>
          request.url?.startsWith("/api/") ? api(request, response) : next(),
        );
      },
    },
  ],
});
await vite.listen();
console.log(`Open ${vite.resolvedUrls?.local[0]}`);
