/** The routes below `/app/guest`. Their token is the code of a guest link. */
import { Hono } from "hono";
import { accessHandler } from "remuda/admin";
import { logError, refusal } from "./refusal.mjs";
import { tokenOf } from "./request.mjs";

const GUEST_GRANT_MS = 10 * 60_000;

/** @returns {import("remuda/admin").Admission} */
const authorize = () => ({ user: "guest", role: "viewer", ttlMs: GUEST_GRANT_MS });

/** @type {(answer: Response) => Promise<boolean>} An open page's periodic check gets no grant. */
const givesAccess = async (answer) => answer.ok && !("isCurrent" in (await answer.clone().json()));

/** @type {(wiki: import("./service.mjs").Wiki) => Hono} */
export function guestRoutes({ team, guests, codes }) {
  /** @type {(c: import("hono").Context) => import("./roster.mjs").Share} */
  const shareOf = (c) => {
    const share = codes.authenticate(team.roster, tokenOf(c));
    if (team.hasPausedLinks(share.person)) throw refusal(404, "This link works again after its sender has signed in.");
    return share;
  };

  const app = new Hono();
  app.get("/", async (c) => c.json({ lane: await guests.copyOf(shareOf(c)) }));
  app.post("/access", async (c) => {
    const stream = await guests.visit(shareOf(c));
    const answer = await accessHandler({ stream, authorize, onError: logError })(c.req.raw);
    if (await givesAccess(answer)) await guests.eraseEarlier(shareOf(c));
    // The link may have ended meanwhile.
    shareOf(c);
    return answer;
  });
  return app;
}
