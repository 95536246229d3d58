// Development: starts the provider, then Vite with the server behind /api. Both listen only on this machine.
import { getRequestListener } from "@hono/node-server";
import { generateOwnerKeys } from "remuda/admin";
import { createServer } from "vite";
import { runProvider, storedSecret } from "./provider.js";
import { createApp } from "./server.js";

const keys = JSON.parse(storedSecret(".remuda-private/.env.keys.json", () => JSON.stringify(generateOwnerKeys())));
const app = createApp({ ...(await runProvider(["dev"])), keys, state: ".remuda-private/state" });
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
