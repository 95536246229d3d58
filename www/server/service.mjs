/** The routes below `/app`: signing in, members, devices and the access endpoint. */
import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { HTTPException } from "hono/http-exception";
import { accessHandler, RemudaError } from "remuda/admin";
import { NO_MEMBER } from "./admission.mjs";
import { deviceLabel } from "./device-label.mjs";
import { logSignIn } from "./oidc.mjs";
import { refusal } from "./refusal.mjs";
import { ROLES } from "./team.mjs";

/**
 * @typedef {import("hono").Context} Context
 * @typedef {import("./team.mjs").Caller} Caller
 * @typedef {import("./roster.mjs").Role} Role
 * @typedef {object} Wiki
 * @property {string} title
 * @property {string} provider The provider's public URL.
 * @property {import("./team.mjs").Team} team
 * @property {import("remuda/admin").StreamAdmin} stream
 * @property {import("./enforcer.mjs").Enforcer} enforcer
 * @property {import("./receipts.mjs").Receipts} receipts
 * @property {import("./oidc.mjs").Oidc | null} oidc
 */

/** A receipt grows with each removal, by about 300 bytes. */
const MAX_BODY_BYTES = 1 << 20;
const MAX_NAME_LENGTH = 60;
/** @type {import("remuda/admin").Permissions} Writers create the lanes of new pages, but cannot freeze a page. */
const WRITER = { verbs: ["APPEND", "CONSUME", "REPLAY", "LANE_ADMIN"], closeLanes: false };
/** @type {import("remuda/admin").Permissions} */
const READER = { verbs: ["CONSUME", "REPLAY"] };

/** @type {(c: Context) => string} */
const tokenOf = (c) => c.req.header("authorization")?.replace(/^Bearer /, "") ?? "";

/** @type {(c: Context) => string} */
const labelOf = (c) => deviceLabel(c.req.header("user-agent") ?? "");

/** @type {(c: Context) => Promise<Record<string, unknown>>} Read it before the caller's rights, which may change meanwhile. */
const bodyOf = async (c) => (await c.req.json().catch(() => null)) ?? {};

/** @type {(value: unknown) => value is string} */
const isKey = (value) => typeof value === "string" && /^[0-9a-f]{64}$/.test(value);

/** @type {(c: Context, body: Record<string, unknown>) => import("./admission.mjs").Browser} */
function browserOf(c, { holderKey, hpkeKey }) {
  const token = tokenOf(c);
  if (isKey(token) && isKey(holderKey) && isKey(hpkeKey)) return { token, holderKey, hpkeKey, label: labelOf(c) };
  throw refusal(400, "Send a bearer token, and JSON with holderKey and hpkeKey. Each has 64 hexadecimal digits.");
}

/** @type {(value: unknown, allowed: readonly Role[]) => Role} */
function roleOf(value, allowed) {
  const role = allowed.find((it) => it === value);
  if (!role) throw refusal(400, `The role must be one of: ${allowed.join(", ")}.`);
  return role;
}

/** @type {(error: unknown) => void} */
export function logError(error) {
  console.error(error);
  if (RemudaError.is(error) && /^admin\/(state-stale|rolled-back)$/.test(error.code))
    console.error("For the wiki, stop this server and run it with --recover.");
}

/** @type {(wiki: Wiki) => Hono} */
export function createService({ title, team, stream, enforcer, receipts, oidc }) {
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
    return { member, device: device.id, members, receipt: receipts.issue(team.roster) };
  };
  const enforce = () =>
    enforcer.settle().catch((error) => {
      logError(error);
      throw refusal(503, "The change is stored, but the provider has not applied it yet. The wiki keeps trying.");
    });
  /** @type {(c: Context) => Promise<Response>} */
  const enforced = async (c) => {
    await enforce();
    return c.body(null, 204);
  };
  const requireOidc = () => {
    if (!oidc) throw refusal(404, "This wiki has no sign-in through OpenID Connect.");
    return oidc;
  };

  const app = new Hono().use(bodyLimit({ maxSize: MAX_BODY_BYTES }));
  app.get("/wiki", (c) => c.json(info));
  app.post("/join", async (c) => {
    const body = await bodyOf(c);
    const [browser, { name, invite }] = [browserOf(c, body), body];
    if (typeof name !== "string" || !name.trim() || name.length > MAX_NAME_LENGTH)
      throw refusal(400, `A name has 1 to ${MAX_NAME_LENGTH} characters.`);
    if (typeof invite === "string" && invite) team.join(browser, name.trim(), invite);
    else team.rename(caller(c).person.id, name.trim());
    await enforce();
    return c.json(session(c));
  });
  app.post("/oidc/begin", async (c) => {
    const { token } = browserOf(c, await bodyOf(c));
    return c.json(await requireOidc().begin(token));
  });
  app.post("/oidc/finish", async (c) => {
    const body = await bodyOf(c);
    const browser = browserOf(c, body);
    const { account, name, newRole, obstacle } = await requireOidc().finish(browser.token, String(body.query));
    try {
      team.signIn(browser, name.slice(0, MAX_NAME_LENGTH), account, newRole);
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
    team.noteVisit(caller(c), labelOf(c));
    return c.json({ ...session(c), info });
  });
  app.post("/access", async (c) => {
    const { person, device } = caller(c);
    await enforce();
    const authorize = () => ({ user: device.id, ...(person.role === "reader" ? READER : WRITER) });
    const answer = await accessHandler({ stream, authorize, onError: logError })(c.req.raw);
    // A grant that was signed after a change of role would outlive that change.
    if (caller(c).person.role !== person.role) throw refusal(503, "Your role has just changed. Try again.");
    return answer;
  });
  app.get("/trust", async (c) => {
    caller(c);
    const { stream: record } = await stream.read();
    return c.json({ providerKey: record.providerSigningKey, streamId: stream.streamId, context: stream.context });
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
  return app;
}
