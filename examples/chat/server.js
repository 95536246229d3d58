import { readFileSync } from "node:fs";
import { serve } from "@hono/node-server";
import { serveStatic } from "@hono/node-server/serve-static";
import { Hono } from "hono";
import { accessHandler, createStream } from "remuda/admin";

const stream = await createStream({
  node: process.env.REMUDA_URL ?? "http://127.0.0.1:8339",
  token: process.env.REMUDA_OPERATOR_TOKEN,
  keys: JSON.parse(readFileSync(".remuda-private/.env.keys.json", "utf8")),
  state: ".remuda-private/.git/state",
  name: "chat",
  class: "standard",
  encrypted: true,
  authors: true,
});
const owner = await stream.connect();
await owner.createGroup({ lane: "general", group: "bot", visibilityTimeoutMs: 5_000n });
await owner.close();

// Replace these one-run tokens with your application's own sign-in.
const rooms = { alice: ["general", "staff"], bob: ["general"], bot: ["general"] };
const users = new Map(
  Object.entries(rooms).map(([user, lanes]) => [`${crypto.randomUUID()}`, { user, lanes, closeLanes: false }]),
);
const access = accessHandler({
  stream,
  authorize: (request) => users.get(request.headers.get("authorization")?.replace("Bearer ", "") ?? ""),
});

const app = new Hono().all("/access", ({ req }) => access(req.raw)).use(serveStatic({ root: "dist" }));
serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) }, ({ port }) => {
  for (const [token, { user }] of users) console.log(`${user}: http://127.0.0.1:${port}/#${token}`);
});
