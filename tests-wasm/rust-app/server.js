// The application server of `src/snapshot.rs` and `src/topic.rs`.
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { serve } from "@hono/node-server";
import { serveStatic } from "@hono/node-server/serve-static";
import { Hono } from "hono";
import { accessHandler, createStream, issueTopicsToken } from "remuda/admin";
import { publishSnapshot } from "./snapshot.js";

const folder = dirname(fileURLToPath(import.meta.url));
const provider = process.env.REMUDA_URL ?? "http://127.0.0.1:8339";
const secret = process.env.REMUDA_TOPICS_SECRET ?? "";
// The snapshot is public.
const stream = await createStream({ name: "greetings", class: "standard", encrypted: false });

const user = "guest";
const access = accessHandler({ stream, authorize: () => ({ user }) });

const app = new Hono()
  .all("/access", ({ req }) => access(req.raw))
  .get("/provider", (context) => context.text(provider))
  .get("/topics-token", async (context) => context.text(await issueTopicsToken({ secret, user })))
  .get("/", serveStatic({ path: join(folder, "index.html") }))
  .get("/dist/:file", serveStatic({ root: folder }));

const owner = await stream.connect();
for (const [path, bytes] of Object.entries(await publishSnapshot(owner)))
  app.get(path, () => new Response(new Uint8Array(bytes)));
await owner.close();

serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) }, ({ port }) => {
  console.log(`Open http://127.0.0.1:${port}`);
});
