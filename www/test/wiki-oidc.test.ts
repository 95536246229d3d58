/** Sign-in against mocks of Google, Okta and Entra ID. Each mock follows its vendor's documented behaviour. */
import { generateKeyPairSync, sign } from "node:crypto";
import { afterEach, expect, it, vi } from "vitest";
import { Accounts } from "../server/accounts.mjs";
import { Oidc, oidcSettings } from "../server/oidc.mjs";
import { createService } from "../server/service.mjs";
import { Team } from "../server/team.mjs";

interface Mock {
  issuer: string;
  /** The only way in which the token endpoint takes the secret. `raw` is Basic without form decoding. */
  takes: "raw" | "basic" | "post";
  secret?: string;
  token: object;
  /** Null if the endpoint fails. */
  userinfo?: object | null;
}

const CLIENT = "12-ab.apps.example.com";
const KEY = "a".repeat(64);
const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");

afterEach(() => {
  vi.unstubAllGlobals();
  vi.restoreAllMocks();
  vi.useRealTimers();
});

/** No request leaves the process. */
async function signIn({ issuer, takes, secret = "GOCSPX-a_b~c.d", token, userinfo = {} }: Mock, given = secret) {
  let nonce: string | null = null;
  vi.stubGlobal("fetch", async (url: string, { headers, body }: RequestInit) => {
    if (url.endsWith("/userinfo"))
      return userinfo ? Response.json({ sub: "1", ...userinfo }) : new Response(null, { status: 500 });
    if (!url.endsWith("/token")) {
      const endpoints = ["authorization", "token", "userinfo"].map((name) => [`${name}_endpoint`, `${issuer}/${name}`]);
      return Response.json({
        issuer,
        ...Object.fromEntries(endpoints),
        token_endpoint_auth_methods_supported: ["client_secret_post", "client_secret_basic"],
      });
    }
    const [form, raw] = [
      new URLSearchParams(String(body)),
      atob(new Headers(headers).get("authorization")?.slice(6) ?? ""),
    ];
    const sent = { raw, basic: decodeURIComponent(raw), post: `${form.get("client_id")}:${form.get("client_secret")}` };
    if (sent[takes] !== `${CLIENT}:${secret}`) return Response.json({ error: "invalid_client" }, { status: 401 });
    const iat = Math.floor(Date.now() / 1000);
    const signed = `${part({ alg: "RS256" })}.${part({ iss: issuer, aud: CLIENT, sub: "1", iat, exp: iat + 600, nonce, ...token })}`;
    const id_token = `${signed}.${sign("sha256", Buffer.from(signed), privateKey).toString("base64url")}`;
    return Response.json({ token_type: "Bearer", access_token: "access", id_token });
  });
  const log = vi.spyOn(console, "error").mockReturnValue();
  const settings = {
    ...oidcSettings({ "oidc-issuer": issuer, "oidc-client": CLIENT, "oidc-admit": ["example.org"] }),
    secret: given,
  };
  const [team, oidc] = [new Team(new Map(), settings), new Oidc(settings, "https://wiki.example.org/wiki.html")];
  const app = createService({
    team,
    oidc,
    budgets: { fullest: () => undefined },
    enforcer: { settle: async () => undefined },
    receipts: { issue: () => "" },
  });
  const post = (path: string, more = {}) =>
    app.request(`/oidc/${path}`, {
      method: "POST",
      headers: { authorization: `Bearer ${KEY}` },
      body: JSON.stringify({ holderKey: KEY, hpkeKey: KEY, ...more }),
    });
  const { url, state } = await (await post("begin")).json();
  nonce = new URL(url).searchParams.get("nonce");
  const answer = await post("finish", { query: `?code=c&state=${state}` });
  return {
    status: answer.status,
    log: log.mock.calls.join("\n"),
    emails: team.roster.people.map(({ account }) => account?.email),
  };
}

const email = "ada@example.org";
const google = (token: object): Mock => ({
  issuer: "https://accounts.google.com",
  takes: "raw",
  token: { email, email_verified: true, ...token },
});
const okta = (userinfo: object | null): Mock => ({
  issuer: "https://okta.example/oauth2/default",
  takes: "basic",
  token: { email },
  userinfo,
});
const entra = (token: object): Mock => ({
  issuer: "https://entra.example/tenant/v2.0",
  takes: "post",
  token: { email, ...token },
  userinfo: { email },
});

it.each([
  ["Google Workspace", google({ hd: "example.org" })],
  ["Okta", okta({ email, email_verified: true })],
  ["Okta with a secret that needs escapes", { ...okta({ email, email_verified: true }), secret: "a+b/c=:ü" }],
  ["Entra ID", entra({ xms_edov: true })],
  ["Entra ID with the claim as text", entra({ xms_edov: "1" })],
])("a colleague joins through %s", async (_, mock) => {
  expect(await signIn(mock)).toEqual({ status: 200, log: "", emails: [email] });
});

it.each([
  ["personal Google account", google({})],
  ["organisation other.example", google({ hd: "other.example" })],
  ["not at a domain", google({ hd: "example.org", email: "ada@notexample.org" })],
  ["has not verified", okta({ email, email_verified: false })],
  ["neither email_verified", okta({ email: "ada@home.example", email_verified: true })],
  ["userinfo of 1 could not be read", okta(null)],
  ["add the optional claim xms_edov", entra({ preferred_username: email })],
  ["has not verified", entra({ xms_edov: false })],
  ["no email claim", { ...entra({ email: undefined, xms_edov: true, name: "A\nB" }), userinfo: {} }],
])("a refusal is logged with its cause: %s", async (cause, mock) => {
  expect(await signIn(mock)).toEqual({ status: 403, log: expect.stringContaining(cause), emails: [] });
});

it("a wrong secret is logged with the fix, and without the secret", async () => {
  const { status, log } = await signIn(google({}), "wrong");
  expect([status, log]).toEqual([403, "A sign-in failed: invalid_client. Check --oidc-client and WIKI_OIDC_SECRET."]);
});

const HOUR_MS = 3_600_000;

/** Ada has linked her account. The issuer gives `answers` in turn. */
function linked(...answers: object[]) {
  vi.spyOn(console, "error").mockReturnValue();
  const account = { issuer: "https://id.example/", subject: "1", email };
  const team = new Team(new Map(), { issuer: account.issuer, sessionMs: 720 * HOUR_MS });
  const browser = (id: string) => ({ token: id, holderKey: id, hpkeKey: id, label: id });
  const refresh = vi.fn(async () => answers.shift());
  const accounts = new Accounts(team, { refresh }, new Map());
  team.signIn(browser("ada"), "Ada", account, "editor");
  accounts.store("ada", account, { refreshToken: "first" });
  const after = (hours: number): Promise<unknown> => {
    vi.setSystemTime(Date.now() + hours * HOUR_MS);
    return Promise.all([accounts.run(), accounts.check("ada")]);
  };
  return { team, accounts, refresh, after, browser, account };
}

it("each refresh token is redeemed once, and a refused account's access and links end within a day", async () => {
  const { team, refresh, after, browser, account } = linked(
    { kind: "confirmed", token: { refreshToken: "second" } },
    { kind: "refused", cause: "invalid_grant" },
  );
  await after(0.5);
  await after(100);
  const invite = team.invite("editor", team.authenticate("ada").device);
  await after(2);
  await after(21.1);
  expect(refresh.mock.calls).toEqual([["first"], ["second"]]);
  expect(() => team.authenticate("ada")).toThrow("not confirmed");
  expect(() => team.join(browser("new"), "New", invite)).toThrow("its sender has signed in");
  team.signIn(browser("phone"), "Ada", account, null);
  expect([team.authenticate("ada").person.name, team.hasPausedLinks("ada")]).toEqual(["Ada", false]);
});

it("an expired refresh token ends neither access nor links before the last confirmation runs out", async () => {
  const { team, after, browser } = linked({ kind: "refused", cause: "invalid_grant" });
  const invite = team.invite("editor", team.authenticate("ada").device);
  await after(1.1);
  await after(21.8);
  expect(team.authenticate("ada").person.name).toBe("Ada");
  team.join(browser("new"), "New", invite);
  expect(team.authenticate("new").person.name).toBe("New");
});

it("links also pause if an account is disabled after its token expired and a browser confirmed it", async () => {
  const { team, after } = linked({ kind: "refused", cause: "invalid_grant" });
  await after(24);
  team.confirmAccount("ada");
  await after(22.9);
  expect(team.hasPausedLinks("ada")).toBe(false);
  await after(0.2);
  expect(team.hasPausedLinks("ada")).toBe(true);
});

it("an outage pauses no links of an account whose new token has worked", async () => {
  const { team, accounts, after, account } = linked(
    { kind: "refused", cause: "invalid_grant" },
    { kind: "confirmed", token: { refreshToken: "third" } },
    { kind: "unknown", cause: "fetch failed" },
  );
  await after(2);
  accounts.store("ada", account, { refreshToken: "second" });
  await after(2);
  await after(24);
  expect(team.hasPausedLinks("ada")).toBe(false);
});

it.each([
  [1_800, 8],
  [86_400, 2],
  [0, 2],
  [undefined, 2],
])("a token with refresh_expires_in %s is redeemed %i times in two hours", async (seconds, count) => {
  const { accounts, refresh, after, account } = linked();
  const { issuer } = account;
  const tokens = { token_type: "Bearer", access_token: "access", refresh_token: "next", refresh_expires_in: seconds };
  const metadata = { issuer, token_endpoint: `${issuer}token` };
  vi.stubGlobal("fetch", async (url: string) => Response.json(url.endsWith("/token") ? tokens : metadata));
  const oidc = new Oidc(oidcSettings({ "oidc-issuer": issuer, "oidc-client": CLIENT }), "https://wiki.example.org/");
  accounts.store("ada", account, (await oidc.refresh("first")).token);
  refresh.mockImplementation(() => oidc.refresh("next"));
  for (let quarter = 0; quarter < 8; quarter++) await after(0.25);
  expect(refresh).toHaveBeenCalledTimes(count);
});

it("an issuer's outage ends access after 23 hours, and its return needs no sign-in", async () => {
  const down = { kind: "unknown", cause: "fetch failed" };
  const { team, after, browser } = linked(down, down, { kind: "confirmed", token: { refreshToken: "first" } });
  await after(22);
  expect(team.findUnconfirmed("ada")).toBeNull();
  await after(2);
  expect(() => team.authenticate("ada")).toThrow("not confirmed");
  team.join(browser("phone"), "", team.deviceLink("ada"));
  expect(team.authenticate("phone").person.name).toBe("Ada");
  await after(1);
  expect(team.authenticate("ada").person.name).toBe("Ada");
});

it.each([
  ["https://accounts.google.com", {}, "openid profile email|consent|offline"],
  ["https://okta.example", { scopes_supported: ["offline_access"] }, "openid profile email offline_access|consent|"],
  ["https://entra.example", { cloud_instance_name: "microsoftonline.com" }, "openid profile email offline_access||"],
  ["https://plain.example", { scopes_supported: ["openid"] }, "openid profile email||"],
])("%s is asked for a refresh token in its own way", async (issuer, metadata, expected) => {
  vi.stubGlobal("fetch", async () => Response.json({ issuer, authorization_endpoint: `${issuer}/a`, ...metadata }));
  const oidc = new Oidc(oidcSettings({ "oidc-issuer": issuer, "oidc-client": CLIENT }), "https://wiki.example.org/");
  const { searchParams } = new URL((await oidc.begin(KEY)).url);
  expect(["scope", "prompt", "access_type"].map((name) => searchParams.get(name)).join("|")).toBe(expected);
});
