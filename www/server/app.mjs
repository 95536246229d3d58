/** The team wiki's web server: its service, and the page itself. */
import { fileURLToPath } from "node:url";
import { serveStatic } from "@hono/node-server/serve-static";
import { Hono } from "hono";
import { HTTPException } from "hono/http-exception";
import { secureHeaders } from "hono/secure-headers";
import { logError } from "./refusal.mjs";
import { createService } from "./service.mjs";

export const PAGES = fileURLToPath(new URL("../dist", import.meta.url));

/** @type {(wiki: import("./service.mjs").Wiki) => Hono} */
export function createApp(wiki) {
  const { origin } = new URL(wiki.provider);
  const contentSecurityPolicy = {
    defaultSrc: ["'self'"],
    scriptSrc: ["'self'", "'wasm-unsafe-eval'"],
    connectSrc: ["'self'", origin, origin.replace(/^http/, "ws")],
    // The editor reads the styles of pasted text.
    styleSrc: ["'self'", "'unsafe-inline'"],
    imgSrc: ["'self'", "data:", "https:"],
    objectSrc: ["'none'"],
    baseUri: ["'none'"],
  };
  const app = new Hono();
  app.use(secureHeaders({ contentSecurityPolicy, strictTransportSecurity: false }));
  app.use((c, next) => {
    c.header("cache-control", c.req.path.startsWith("/assets/") ? "max-age=31536000" : "no-store");
    return next();
  });
  app.route("/app", createService(wiki));
  app.get("/", (c) => c.redirect("wiki.html"));
  app.get("*", serveStatic({ root: PAGES, precompressed: true }));
  app.onError((error, c) => {
    if (error instanceof HTTPException) return error.res ?? c.text(error.message, error.status);
    logError(error);
    return c.text("The change did not complete. Check that the provider is running, then try again.", 503);
  });
  return app;
}
