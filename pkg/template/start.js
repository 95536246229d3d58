// Production: serves the built page, the server behind /api, and a provider behind /remuda. README.md lists the settings.
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer } from "node:http";
import { getRequestListener } from "@hono/node-server";
import { serveStatic } from "@hono/node-server/serve-static";
import { Hono } from "hono";
import { generateOwnerKeys } from "remuda/admin";
import { runProvider, storedSecret } from "./provider.js";
import { forwardRequest, forwardSocket, PREFIX } from "./proxy.js";
import { createApp } from "./server.js";

const { env } = process;
const data = env.DATA_DIR || ".remuda-production";
if (!existsSync("dist/index.html")) throw new Error("The page is not built. Run `npm run build` first.");
if (env.REMUDA_URL && !env.PROVIDER_KEY)
  throw new Error("Set PROVIDER_KEY to the public key that the provider at REMUDA_URL prints when it starts.");

const server = createServer().listen(Number(env.PORT || 3000), env.HOST || "127.0.0.1");
await once(server, "listening");
const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
const { origin } = new URL(env.PUBLIC_URL || `http://127.0.0.1:${port}`);

const token = env.REMUDA_OPERATOR_TOKEN || storedSecret(`${data}/operator-token`, () => crypto.randomUUID());
// Remuda records beside this file that the project has a state, and then refuses to start without it.
env.REMUDA_KEYS_FILE ||= `${data}/keys.json`;
const keys = env.REMUDA_KEYS || storedSecret(env.REMUDA_KEYS_FILE, () => JSON.stringify(generateOwnerKeys()));
const flags = [
  "--data",
  `${data}/provider`,
  "--backups",
  `${data}/backups`,
  "--url",
  origin + PREFIX,
  "--origin",
  origin,
];
flags.push(...(env.PUBLIC_URL ? ["--trust-proxy"] : ["--origin", `http://localhost:${port}`]));

/** Requests that arrive during the start wait for it. */
const started = (async () => {
  const { node, providerKey } = env.REMUDA_URL
    ? { node: env.REMUDA_URL, providerKey: undefined }
    : await runProvider(["host", ...flags], { REMUDA_OPERATOR_TOKEN: token });
  const owner = { node, providerKey: env.PROVIDER_KEY || providerKey, token, keys: JSON.parse(keys) };
  const app = new Hono()
    .route("/", createApp({ ...owner, state: env.REMUDA_STATE || `${data}/state` }))
    .use(async (c, next) => {
      await next();
      // The name of an asset changes with its content.
      const isAsset = c.res.ok && c.req.path.startsWith("/assets/");
      c.header("cache-control", isAsset ? "max-age=31536000, immutable" : "no-cache");
    })
    .use(serveStatic({ root: "dist", precompressed: true }));
  return { node, listener: getRequestListener(app.fetch, { overrideGlobalObjects: false }) };
})();

/** @param {import("node:http").IncomingMessage} request */
const isForProvider = ({ url }) => !env.REMUDA_URL && url?.startsWith(`${PREFIX}/`);
server.on("request", async (request, response) => {
  const { node, listener } = await started;
  if (isForProvider(request)) forwardRequest(node, request, response);
  else listener(request, response);
});
server.on("upgrade", async (request, socket, head) => {
  socket.on("error", () => socket.destroy());
  if (isForProvider(request)) forwardSocket((await started).node, request, socket, head);
  else socket.destroy();
});

await started;
console.log(`Open ${origin}/`);
