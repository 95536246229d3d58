import { serve } from "@hono/node-server";
import { serveStatic } from "@hono/node-server/serve-static";
import { Hono } from "hono";
import { accessHandler, streamSet } from "remuda/admin";

const { PORT = 3000 } = process.env;
const streams = streamSet();
const BOARDS = ["roadmap", "support"];

// Replace these users and their one-run tokens with your own database and sign-in.
/** @type {{ user: string, org: string, role: "viewer" | "editor" | "admin" }[]} */
const users = [
  { user: "alice", org: "acme", role: "admin" },
  { user: "bob", org: "acme", role: "viewer" },
  { user: "carol", org: "globex", role: "admin" },
  { user: "bot", org: "acme", role: "editor" },
];
const sessions = new Map(users.map((user) => [`Bearer ${crypto.randomUUID()}`, user]));
const authorize = (/** @type {Request} */ { headers }) => sessions.get(headers.get("authorization") ?? "");

const app = new Hono().all(`/access/:org/:board{${BOARDS.join("|")}}`, ({ req }) => access(req.raw));
const nameOf = (/** @type {Request} */ { url }) => new URL(url).pathname.slice("/access/".length);
const access = accessHandler({
  authorize(request) {
    const member = authorize(request);
    return member && (nameOf(request).startsWith(`${member.org}/`) ? member : "forbidden");
  },
  stream: (request) => streams.get(nameOf(request)),
});
app.put("/members/:user/:role{viewer|editor|removed}", async (c) => {
  const [caller, role] = [authorize(c.req.raw), /** @type {"viewer" | "editor" | "removed"} */ (c.req.param("role"))];
  const member = users.find(({ user, org }) => user === c.req.param("user") && org === caller?.org);
  if (!member || caller?.role !== "admin") return c.text("You manage no such member.", 403);
  if (role === "removed") return c.json(await streams.removeMember(member.user, { force: true }));
  member.role = role;
  for (const board of BOARDS) await (await streams.get(`${member.org}/${board}`)).revokeGrants();
  return c.body(null, 204);
});
serve({ fetch: app.use(serveStatic({ root: "dist" })).fetch, hostname: "127.0.0.1", port: Number(PORT) }, () => {
  for (const [key, { user, org }] of sessions)
    console.log(`${user}: http://127.0.0.1:${PORT}/?${org}/roadmap#${key.slice(7)}`);
});
