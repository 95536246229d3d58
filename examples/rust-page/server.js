import { serve } from "@hono/node-server";
import { serveStatic } from "@hono/node-server/serve-static";
import { Hono } from "hono";
import { deleteCookie, setCookie } from "hono/cookie";
import { parse } from "hono/utils/cookie";
import { accessHandler, createStream } from "remuda/admin";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";

const stream = await createStream({ name: "chat" });

// Publishes a snapshot of one document. The page checks its anchor.
const owner = await stream.connect();
const rules = new RemudaProvider(owner, "rules", new Y.Doc(), { presence: false });
await rules.whenSynced;
rules.doc.getMap().set("first", "Be kind.");
await rules.whenArchived();
await owner.close();

// Anybody can sign in under any name here. Replace the cookie with your application's own sign-in.
const access = accessHandler({
  stream,
  authorize({ headers }) {
    const { user } = parse(headers.get("cookie") ?? "");
    return user ? { user } : null;
  },
});

const app = new Hono()
  .all("/access", ({ req }) => access(req.raw))
  .post("/sign-in", async (context) => {
    setCookie(context, "user", String((await context.req.parseBody()).user));
    return context.redirect("/", 303);
  })
  .get("/sign-out", (context) => {
    deleteCookie(context, "user");
    return context.redirect("/");
  })
  .get("/", serveStatic({ path: "index.html" }))
  .get("/offline.js", serveStatic({ path: "offline.js" }))
  .get("/dist/:file", serveStatic({ root: "dist", rewriteRequestPath: (path) => path.slice("/dist".length) }));

serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) }, ({ port }) => {
  console.log(`Open http://127.0.0.1:${port}`);
});
