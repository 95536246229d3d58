/** The routes of the team wiki: membership, the access endpoint, and the page itself. */
import { fileURLToPath } from "node:url";
import { serveStatic } from "@hono/node-server/serve-static";
import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { HTTPException } from "hono/http-exception";
import { secureHeaders } from "hono/secure-headers";
import { accessHandler, RemudaError } from "remuda/admin";
import { refusal } from "./team.mjs";

/**
 * @typedef {import("../wiki/service.js").Member} Member
 * @typedef {object} Wiki
 * @property {string} title
 * @property {string} provider The provider's public URL.
 * @property {import("./team.mjs").Team} team
 * @property {import("remuda/admin").StreamAdmin} stream
 */

export const PAGES = fileURLToPath(new URL("../dist", import.meta.url));
const MAX_BODY_BYTES = 4_096;
const MAX_NAME_LENGTH = 60;
/** @type {import("remuda/admin").Permissions} Members create the lanes of new pages, but cannot freeze a page. */
const PERMISSIONS = { verbs: ["APPEND", "CONSUME", "REPLAY", "LANE_ADMIN"], closeLanes: false };

/** @type {(request: Request) => string} */
const tokenOf = (request) => request.headers.get("authorization")?.replace(/^Bearer /, "") ?? "";

/** @type {(value: unknown) => boolean} */
const isKey = (value) => typeof value === "string" && /^[0-9a-f]{64}$/.test(value);

/** @type {(error: unknown) => void} */
function logError(error) {
  console.error(error);
  if (RemudaError.is(error) && /^admin\/(state-stale|rolled-back)$/.test(error.code))
    console.error("For the wiki, stop this server and run it with --recover.");
}

/** @type {(wiki: Wiki) => Hono} */
function service({ title, team, stream }) {
  /** @type {(request: Request) => Member} */
  const requireMember = (request) => {
    const member = team.authenticate(tokenOf(request));
    if (!member) throw refusal(403, "You are not a member of this wiki.");
    return member;
  };
  /** @type {(request: Request) => Member} */
  const requireOwner = (request) => {
    const member = requireMember(request);
    if (!member.isOwner) throw refusal(403, "Only the wiki's owner can do this.");
    return member;
  };
  /** @type {(holderKey: string) => string} */
  const knownUser = (holderKey) => {
    if (!team.members.some((member) => member.holderKey === holderKey)) throw refusal(404, "There is no such member.");
    return holderKey;
  };

  const app = new Hono().use(bodyLimit({ maxSize: MAX_BODY_BYTES }));
  // Changes run one at a time, so that a join cannot undo a removal in progress. Renewals need no turn.
  /** @type {Promise<unknown>} */
  let queue = Promise.resolve();
  app.on(["POST", "PUT", "DELETE"], "*", async (c, next) => {
    if (c.req.path.endsWith("/access")) return next();
    // A slow upload must not hold up the queue.
    await c.req.raw.clone().arrayBuffer();
    const turn = queue.then(next);
    queue = Promise.allSettled([turn]);
    return turn;
  });
  app.get("/wiki", (c) => c.json({ kind: "team", title, lanes: [] }));
  app.post("/join", async (c) => {
    const { name, holderKey, hpkeKey, invite } = (await c.req.json().catch(() => null)) ?? {};
    const token = tokenOf(c.req.raw);
    if (![token, holderKey, hpkeKey].every(isKey)) {
      throw refusal(400, "Send a bearer token, and JSON with holderKey and hpkeKey. Each has 64 hexadecimal digits.");
    }
    if (typeof name !== "string" || !name.trim() || name.length > MAX_NAME_LENGTH) {
      throw refusal(400, `A name has 1 to ${MAX_NAME_LENGTH} characters.`);
    }
    const code = typeof invite === "string" ? invite : "";
    const member = team.join(token, { name, holderKey, hpkeKey }, code);
    if (code) await stream.addMember({ user: holderKey });
    return c.json({ member });
  });
  app.post("/access", (c) => {
    const user = requireMember(c.req.raw).holderKey;
    return accessHandler({ stream, authorize: () => ({ user, ...PERMISSIONS }), onError: logError })(c.req.raw);
  });
  app.get("/members", (c) => {
    requireMember(c.req.raw);
    return c.json({ members: team.members });
  });
  app.get("/trust", async (c) => {
    requireMember(c.req.raw);
    const { stream: record } = await stream.read();
    return c.json({ providerKey: record.providerSigningKey, streamId: stream.streamId, context: stream.context });
  });
  app.delete("/members/:key", async (c) => {
    const owner = requireOwner(c.req.raw);
    const user = knownUser(c.req.param("key"));
    if (user === owner.holderKey) throw refusal(400, "You cannot remove yourself.");
    // The list shows a removal only after the key has changed.
    await stream.removeMember(user);
    team.setRemoved(user, true);
    return c.body(null, 204);
  });
  app.put("/members/:key", async (c) => {
    requireOwner(c.req.raw);
    const user = knownUser(c.req.param("key"));
    await stream.addMember({ user });
    team.setRemoved(user, false);
    return c.body(null, 204);
  });
  app.post("/invites", (c) => {
    requireOwner(c.req.raw);
    return c.json({ invite: team.invite(false) });
  });
  app.delete("/invites", (c) => {
    requireOwner(c.req.raw);
    team.cancelInvites();
    return c.body(null, 204);
  });
  return app;
}

/** @type {(wiki: Wiki) => Hono} */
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
  app.route("/app", service(wiki));
  app.get("/", (c) => c.redirect("wiki.html"));
  app.get("*", serveStatic({ root: PAGES }));
  app.onError((error, c) => {
    if (error instanceof HTTPException) return error.res ?? c.text(error.message, error.status);
    logError(error);
    return c.text("The change did not complete. Check that the provider is running, then try again.", 503);
  });
  return app;
}
