/** The routes below `/app`: signing in, members, devices and the access endpoint. */
import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { HTTPException } from "hono/http-exception";
import { accessHandler } from "remuda/admin";
import { NO_MEMBER } from "./admission.mjs";
import { deletionRoutes } from "./deletion-routes.mjs";
import { deletedFor } from "./deletions.mjs";
import { deviceLabel } from "./device-label.mjs";
import { fileRoutes } from "./file-routes.mjs";
import { guestRoutes } from "./guest-routes.mjs";
import { describeMoves } from "./mover.mjs";
import { logSignIn } from "./oidc.mjs";
import { readRoutes } from "./read-routes.mjs";
import { logError, refusal } from "./refusal.mjs";
import { bodyOf, isKey, MAX_NAME_LENGTH, nameOf, roleOf, tokenOf } from "./request.mjs";
import { hash } from "./roster.mjs";
import { sharingRoutes } from "./sharing-routes.mjs";
import { describeSpaces, HOME, newId, ROLES, requireRole } from "./spaces.mjs";
import { describeTrees } from "./sweeper.mjs";

/**
 * @typedef {import("hono").Context} Context
 * @typedef {import("./team.mjs").Caller} Caller
 * @typedef {import("./roster.mjs").Role} Role
 * @typedef {object} Wiki
 * @property {string} title
 * @property {string} provider The provider's public URL.
 * @property {import("./state.mjs").State} readComments By member. No backup has it, because the browsers send it again.
 * @property {import("./team.mjs").Team} team
 * @property {import("./streams.mjs").Streams} streams
 * @property {import("./mover.mjs").Mover} mover
 * @property {import("./sweeper.mjs").Sweeper} sweeper
 * @property {import("./deleter.mjs").Deleter} deleter
 * @property {import("./guests.mjs").Guests} guests
 * @property {import("./budgets.mjs").Budgets} budgets
 * @property {import("./shares.mjs").ShareCodes} codes
 * @property {import("./enforcer.mjs").Enforcer} enforcer Of the space of all members.
 * @property {import("./receipts.mjs").Receipts} receipts
 * @property {import("./oidc.mjs").Oidc | null} oidc
 * @property {import("./accounts.mjs").Accounts | null} accounts
 * @property {() => Promise<import("./bundle.js").Documents>} documents
 */

/** A receipt grows with each removal, by about 300 bytes. */
const MAX_BODY_BYTES = 1 << 20;
/** @type {import("remuda/admin").Permissions} Writers create the lanes of new pages, but cannot freeze a page. */
const WRITER = { verbs: ["APPEND", "CONSUME", "REPLAY", "LANE_ADMIN"], closeLanes: false, readOldEdits: true };
/** @type {import("remuda/admin").Permissions} Every member may export the log. A page's versions have its deleted text anyway. */
const READER = { verbs: ["CONSUME", "REPLAY"], readOldEdits: true };

/** @type {import("../wiki/service.js").SignInMode[]} */
const SIGN_IN_MODES = ["offline", "online", "silent"];

/** @type {(c: Context) => string} */
const labelOf = (c) => deviceLabel(c.req.header("user-agent") ?? "");

/** @type {(c: Context, body: Record<string, unknown>) => import("./admission.mjs").Browser} */
function browserOf(c, { holderKey, hpkeKey }) {
  const token = tokenOf(c);
  if (isKey(token) && isKey(holderKey) && isKey(hpkeKey)) return { token, holderKey, hpkeKey, label: labelOf(c) };
  throw refusal(400, "Send a bearer token, and JSON with holderKey and hpkeKey. Each has 64 hexadecimal digits.");
}

/** @type {(wiki: Wiki) => Hono} */
export function createService(wiki) {
  const { title, team, streams, guests, budgets, enforcer, receipts, oidc, accounts } = wiki;
  // A new revision makes open pages present their receipts, which a restored server needs.
  const startId = newId();
  const info = { kind: "team", title, lanes: [], ...(oidc && { signIn: oidc.info }) };
  /** @type {(c: Context) => Caller} */
  const caller = (c) => team.authenticate(tokenOf(c));
  /** @type {(c: Context) => Caller} */
  const owner = (c) => {
    const found = caller(c);
    if (found.person.role !== "owner") throw refusal(403, "Only an owner of the wiki can do this.");
    return found;
  };
  /** @type {(c: Context) => string} An owner cannot change their own rights, so the wiki always keeps an owner. */
  const otherMember = (c) => {
    const id = c.req.param("key") ?? "";
    if (owner(c).person.id === id)
      throw refusal(400, "You cannot remove yourself or change your own role. Ask another owner.");
    return id;
  };
  /** @type {(c: Context) => import("../wiki/service.js").Session} */
  const session = (c) => {
    const { person, device } = caller(c);
    const members = team.members(person);
    const member = /** @type {import("../wiki/service.js").Member} */ (
      members.find((it) => it.holderKey === person.id)
    );
    const { roster } = team;
    const spaces = describeSpaces(roster, person.id, title);
    const { deletedSpaces } = deletedFor(roster, person.id);
    const sharing = {
      spaces,
      deletedSpaces: deletedSpaces.map(({ id }) => id),
      spacesDeletedBy: Object.fromEntries(deletedSpaces.flatMap(({ id, by }) => (by ? [[id, by]] : []))),
      storagePercent: budgets.fullest([HOME, ...spaces.map(({ id }) => id)]),
      moves: describeMoves(roster, person.id),
      trees: describeTrees(roster, [HOME, ...spaces.map(({ id }) => id)]),
      receipt: receipts.issue(roster, person.id),
    };
    return { member, device: device.id, members, ...sharing, revision: hash(JSON.stringify([sharing, startId])) };
  };
  /** @type {(error: unknown) => never} */
  const notApplied = (error) => {
    logError(error);
    throw refusal(503, "The change is stored, but the provider has not applied it yet. The wiki keeps trying.");
  };
  const enforce = () => enforcer.settle().catch(notApplied);
  /** @type {(c: Context) => Promise<Response>} */
  const enforced = async (c) => {
    await Promise.all([streams.settle(), guests.sweep()]).catch(notApplied);
    return c.body(null, 204);
  };
  /** @type {(c: Context) => string} */
  const spaceIn = (c) => c.req.param("space") ?? HOME;
  /** @type {(c: Context) => Role} */
  const roleInSpace = (c) => requireRole(team.roster, spaceIn(c), caller(c).person.id);
  const requireOidc = () => {
    if (!oidc) throw refusal(404, "This wiki has no sign-in through OpenID Connect.");
    return oidc;
  };

  const app = new Hono();
  // The hourly check may be overdue, because this server or the issuer was down.
  app.use(async (c, next) => {
    const person = accounts && team.findUnconfirmed(tokenOf(c));
    if (person) await accounts?.check(person.id);
    await next();
  });
  // A file has its own limit.
  app.route("/", fileRoutes(wiki));
  app.use(bodyLimit({ maxSize: MAX_BODY_BYTES }));
  app.get("/wiki", (c) => c.json(info));
  app.post("/join", async (c) => {
    const body = await bodyOf(c);
    const browser = browserOf(c, body);
    const name = nameOf(body.name);
    if (typeof body.invite === "string" && body.invite) team.join(browser, name, body.invite);
    else team.rename(caller(c).person.id, name);
    await enforce();
    return c.json(session(c));
  });
  app.post("/oidc/begin", async (c) => {
    const body = await bodyOf(c);
    const { token } = browserOf(c, body);
    const mode = SIGN_IN_MODES.find((it) => it === (body.mode ?? "offline"));
    if (!mode) throw refusal(400, `The mode must be one of: ${SIGN_IN_MODES.join(", ")}.`);
    if (mode === "silent" && !team.findUnconfirmed(token)) throw refusal(409, "A silent sign-in cannot help here.");
    return c.json(await requireOidc().begin(token, mode));
  });
  app.post("/oidc/finish", async (c) => {
    const body = await bodyOf(c);
    const browser = browserOf(c, body);
    const answer = await requireOidc().finish(browser.token, String(body.query));
    const { account, name, newRole, obstacle, refresh } = answer;
    if (answer.isSilent) {
      const person = team.findUnconfirmed(browser.token);
      if (person?.account?.subject === account.subject) {
        team.confirmAccount(person.id);
        if (refresh) accounts?.store(person.id, account, refresh);
      }
      return c.json(session(c));
    }
    try {
      const { person } = team.signIn(browser, name.slice(0, MAX_NAME_LENGTH), account, newRole);
      accounts?.store(person, account, refresh);
    } catch (error) {
      if (!(error instanceof HTTPException)) throw error;
      if (error.message === NO_MEMBER) error.message = `${NO_MEMBER} ${obstacle}`;
      logSignIn(`The sign-in of ${account.email ?? name} (subject ${account.subject}) was refused: ${error.message}`);
      throw error;
    }
    await enforce();
    return c.json(session(c));
  });
  app.post("/session", async (c) => {
    const { receipt } = await bodyOf(c);
    // The receipt of a device that joined after the backup counts too.
    if (typeof receipt === "string" && team.update((roster) => receipts.apply(roster, receipt))) {
      console.log(
        "The wiki's data is older than a member's browser. Its later removals and role changes are repeated.",
      );
      await enforce();
    }
    team.releaseShares(caller(c).person.id);
    team.noteVisit(caller(c), labelOf(c));
    return c.json({ ...session(c), info });
  });
  app.get("/revision", (c) => c.json({ revision: session(c).revision }));
  app.on("POST", ["/access", "/spaces/:space/access"], async (c) => {
    const { device } = caller(c);
    const role = roleInSpace(c);
    const stream = await streams.ofSpace(spaceIn(c)).catch(notApplied);
    const authorize = () => ({ user: device.id, ...(role === "reader" ? READER : WRITER) });
    const answer = await accessHandler({ stream, authorize, onError: logError })(c.req.raw);
    // A grant that was signed after a change of role would outlive that change.
    if (roleInSpace(c) !== role) throw refusal(503, "Your role has just changed. Try again.");
    return answer;
  });
  app.on("GET", ["/trust", "/spaces/:space/trust"], async (c) => {
    roleInSpace(c);
    const stream = await streams.ofSpace(spaceIn(c));
    const { stream: record } = await stream.read();
    return c.json({
      providerKey: record.providerSigningKey,
      authority: await stream.authority(),
      streamId: stream.streamId,
      context: stream.context,
    });
  });

  app.get("/members", (c) => c.json({ members: team.members(caller(c).person) }));
  app.delete("/members/:key", (c) => {
    team.changeRights(otherMember(c), { removedAtMs: Date.now() });
    return enforced(c);
  });
  app.put("/members/:key", (c) => {
    team.changeRights(otherMember(c), { removedAtMs: null });
    return enforced(c);
  });
  app.put("/members/:key/role", async (c) => {
    const { role } = await bodyOf(c);
    team.changeRights(otherMember(c), { role: roleOf(role, ROLES) });
    return enforced(c);
  });
  app.delete("/members/:key/account", (c) => {
    owner(c);
    team.unlinkAccount(c.req.param("key"));
    return c.body(null, 204);
  });
  app.post("/members/:key/device-link", (c) => {
    const id = c.req.param("key");
    const { device } = caller(c).person.id === id ? caller(c) : owner(c);
    return c.json({ code: team.deviceLink(id, device) });
  });
  app.delete("/devices/:id", (c) => {
    team.revokeDevice(c.req.param("id"), caller(c));
    return enforced(c);
  });
  app.post("/sign-outs", async (c) => {
    const { tokenHash } = await bodyOf(c);
    if (!isKey(tokenHash)) throw refusal(400, "`tokenHash` must have 64 hexadecimal digits.");
    team.signOut(tokenHash);
    return enforced(c);
  });
  app.post("/recovery-code", (c) => c.json({ code: team.newRecoveryCode(caller(c)) }));
  app.post("/invites", async (c) => {
    const { role = "editor" } = await bodyOf(c);
    const { device } = owner(c);
    return c.json({ invite: team.invite(roleOf(role, ["editor", "reader"]), device) });
  });
  app.delete("/invites", (c) => {
    owner(c);
    team.cancelLinks();
    return c.body(null, 204);
  });
  app.route("/", deletionRoutes(wiki));
  app.route("/guest", guestRoutes(wiki));
  app.route("/", readRoutes(wiki));
  return app.route("/", sharingRoutes(wiki, enforced));
}
