import { serve } from "@hono/node-server";
import { serveStatic } from "@hono/node-server/serve-static";
import { Hono } from "hono";
import { accessHandler, createStream } from "remuda/admin";

const stream = await createStream({ name: "team" });

// Replace these one-run tokens with your application's own sign-in.
const sessions = ["alice", "bob"].map((user) => ({ user, sessionId: String(crypto.randomUUID()) }));
const users = new Map(sessions.map((session) => [session.sessionId, session]));
const access = accessHandler({
  stream,
  authorize: (request) => users.get(request.headers.get("authorization")?.replace("Bearer ", "") ?? ""),
});

const app = new Hono().all("/access", ({ req }) => access(req.raw)).use(serveStatic({ root: "dist" }));
serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) }, ({ port }) => {
  for (const [token, { user }] of users) console.log(`${user}: http://127.0.0.1:${port}/#${token}`);
});
