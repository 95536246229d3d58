/** The routes below `/app` for private spaces, moves and guest links. */
import { Hono } from "hono";
import { logError, refusal } from "./refusal.mjs";
import { bodyOf, isKey, nameOf, roleOf, tokenOf } from "./request.mjs";
import { createShare, revokeShare } from "./shares.mjs";
import { createSpace, ROLES, requireFreeName, requireRole } from "./spaces.mjs";

/**
 * @import { Context } from "hono"
 * @import { Wiki } from "./service.mjs"
 * @import { SpaceChange } from "./spaces.mjs"
 */

const LAST_DATE_MS = 8.64e15;

/** @type {(body: Record<string, unknown>) => SpaceChange} */
function spaceChangeOf({ name, members = {} }) {
  if (!members || typeof members !== "object" || !Object.keys(members).every(isKey))
    throw refusal(400, "`members` must give a role, or null, for each member's key.");
  const roles = Object.entries(members).map(([person, role]) => [person, role === null ? null : roleOf(role, ROLES)]);
  return { name: name === undefined ? name : nameOf(name), members: Object.fromEntries(roles) };
}

/** @type {(value: unknown) => string} */
function pageOf(value) {
  if (!isKey(value)) throw refusal(400, "`page` must be the page's lane, which has 64 hexadecimal digits.");
  return value;
}

/** @type {(shares: unknown) => { shares?: string[] }} */
function namedSharesOf(shares) {
  if (shares === undefined) return {};
  if (Array.isArray(shares) && shares.every((id) => typeof id === "string")) return { shares };
  throw refusal(400, "`shares` must list the ids of the guest links that follow their pages.");
}

/** @type {(lifeMs: unknown) => number | null} The server's clock counts, because a browser's may be wrong. */
function expiryOf(lifeMs) {
  if (lifeMs === null) return null;
  if (typeof lifeMs === "number" && lifeMs > 0 && Date.now() + lifeMs < LAST_DATE_MS)
    return Date.now() + Math.ceil(lifeMs);
  throw refusal(400, "`lifeMs` must be a positive number, or null for a link that does not expire.");
}

/** @type {(wiki: Wiki, enforced: (c: Context) => Promise<Response>) => Hono} */
export function sharingRoutes({ title, team, mover, sweeper, deleter, codes }, enforced) {
  /** @type {(c: Context) => string} */
  const callerOf = (c) => team.authenticate(tokenOf(c)).person.id;

  const app = new Hono();
  app.post("/spaces", async (c) => {
    const change = spaceChangeOf(await bodyOf(c));
    requireFreeName(team.roster, callerOf(c), title, change);
    return c.json({ id: team.update((roster) => createSpace(roster, callerOf(c), change)) });
  });
  app.patch("/spaces/:space", async (c) => {
    const change = spaceChangeOf(await bodyOf(c));
    requireFreeName(team.roster, callerOf(c), title, { ...change, id: c.req.param("space") });
    await deleter.changeSpace(c.req.param("space"), callerOf(c), change);
    return enforced(c);
  });

  app.post("/spaces/:space/moves", async (c) => {
    const { page, to, shares } = await bodyOf(c);
    const route = { from: c.req.param("space"), to: String(to) };
    const id = mover.add({ person: callerOf(c), ...route, page: pageOf(page), ...namedSharesOf(shares) });
    mover.run().catch(logError);
    return c.json({ id });
  });
  app.post("/spaces/:space/erase-originals", (c) => {
    requireRole(team.roster, c.req.param("space"), callerOf(c));
    sweeper.request(c.req.param("space"));
    return c.body(null, 202);
  });
  app.get("/moves/:id", (c) => {
    callerOf(c);
    return c.json(mover.stateOf(c.req.param("id")));
  });
  app.delete("/moves/:id", (c) => {
    mover.giveUp(c.req.param("id"), callerOf(c));
    return c.body(null, 204);
  });

  app.get("/spaces/:space/shares", (c) => {
    const { roster } = team;
    requireRole(roster, c.req.param("space"), callerOf(c));
    return c.json({ shares: codes.describe(roster, callerOf(c), c.req.param("space")) });
  });
  app.post("/spaces/:space/shares", async (c) => {
    const { page, lifeMs } = await bodyOf(c);
    const { device } = team.authenticate(tokenOf(c));
    const terms = { space: c.req.param("space"), page: pageOf(page), expiresAtMs: expiryOf(lifeMs) };
    team.update((roster) => createShare(roster, device, terms));
    return c.body(null, 204);
  });
  app.delete("/shares/:id", (c) => {
    team.update((roster) => revokeShare(roster, c.req.param("id"), callerOf(c)));
    return enforced(c);
  });
  return app;
}
