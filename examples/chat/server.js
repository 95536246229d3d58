import { serve } from "@hono/node-server";
import { serveStatic } from "@hono/node-server/serve-static";
import { Hono } from "hono";
import { accessHandler, createStream } from "remuda/admin";

const stream = await createStream({ name: "chat", class: "standard" });
const owner = await stream.connect();
await owner.createGroup({ lane: "general", group: "bot", visibilityTimeoutMs: 5_000n });
await owner.close();

// Replace these one-run tokens with your application's own sign-in.
const rooms = { alice: ["general", "staff"], bob: ["general"], bot: ["general"] };
const users = new Map(Object.entries(rooms).map(([user, lanes]) => [`${crypto.randomUUID()}`, { user, lanes }]));
const access = accessHandler({
  stream,
  authorize: (request) => users.get(request.headers.get("authorization")?.replace("Bearer ", "") ?? ""),
});

const app = new Hono().all("/access", ({ req }) => access(req.raw)).use(serveStatic({ root: "dist" }));
serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) }, ({ port }) => {
  for (const [token, { user }] of users) console.log(`${user}: http://127.0.0.1:${port}/#${token}`);
});
