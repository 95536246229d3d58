/** Sign-in through OpenID Connect: the authorization code flow with PKCE. */
import { createHmac } from "node:crypto";
import * as client from "openid-client";
import { identify, isGoogle, needsUserinfo } from "./oidc-account.mjs";
import { refusal } from "./refusal.mjs";

/**
 * @typedef {object} OidcSettings
 * @property {string} issuer
 * @property {string} clientId
 * @property {string | undefined} secret A public client has none.
 * @property {string[]} domains Accounts with a verified address at one of them join without an invite. `*` admits every account.
 * @property {"editor" | "reader"} role Of people who join in that way.
 * @property {number} sessionMs
 * @typedef {{ configuration: client.Configuration, methods: client.ClientAuth[] }} Issuer Requests use the first of `methods`.
 * @typedef {{ refreshToken: string, lifetimeMs?: number }} Token `lifetimeMs` is missing unless the issuer states it.
 * @typedef {{ kind: "confirmed", token: Token } | { kind: "refused", cause: string } | { kind: "unknown", cause: string }} Refreshed
 * @typedef {import("../wiki/service.js").SignInMode} Mode
 */

const LOOPBACK = /^(127(\.\d+){3}|localhost|\[::1\])$/;
const TIMEOUT_SECONDS = 10;
const MAX_LOG_LENGTH = 1_000;
const SCOPE = "openid profile email";
/** Starts the state of a silent sign-in. A random state has no dot. */
const SILENT = "silent.";

/**
 * Returns null without `--oidc-issuer`, and throws if the flags do not fit together.
 * @param {{ "oidc-issuer"?: string, "oidc-client"?: string, "oidc-admit"?: string[], "oidc-role"?: string, "oidc-session-days"?: string }} flags
 * @returns {OidcSettings | null}
 */
export function oidcSettings(flags) {
  const { "oidc-issuer": issuer, "oidc-client": clientId, "oidc-role": role = "editor" } = flags;
  if (!Object.keys(flags).some((flag) => flag.startsWith("oidc-"))) return null;
  if (!issuer || !clientId) throw new Error("Sign-in needs both --oidc-issuer and --oidc-client.");
  const url = URL.canParse(issuer) ? new URL(issuer) : null;
  if (!url || (url.protocol !== "https:" && !(url.protocol === "http:" && LOOPBACK.test(url.hostname))))
    throw new Error(`--oidc-issuer must be an https URL, or an http URL on loopback. It is ${JSON.stringify(issuer)}.`);
  if (role !== "editor" && role !== "reader") throw new Error("--oidc-role must be editor or reader.");
  const days = Number(flags["oidc-session-days"] ?? 30);
  if (!(days > 0)) throw new Error("--oidc-session-days must be a number above zero.");
  const domains = (flags["oidc-admit"] ?? []).map((domain) => domain.toLowerCase());
  if (!domains.every((domain) => /^(\*|[^\s@*,/]+)$/.test(domain)))
    throw new Error("--oidc-admit takes one domain such as example.org, or *. Repeat it for several domains.");
  const secret = process.env.WIKI_OIDC_SECRET || undefined;
  return { issuer: url.href, clientId, secret, domains, role, sessionMs: days * 86_400_000 };
}

/**
 * The verifier and the nonce derive from the browser's token. Only the browser that began a sign-in can therefore
 * finish it, and the server stores nothing in between.
 * @type {(token: string, state: string) => { verifier: string, nonce: string }}
 */
function secretsOf(token, state) {
  /** @type {(purpose: string) => string} */
  const derive = (purpose) => createHmac("sha256", token).update(`${purpose} ${state}`).digest("base64url");
  return { verifier: derive("verifier"), nonce: derive("nonce") };
}

/**
 * Basic authentication that escapes only what it must. The library also escapes `-`, `.` and `_`, which Google does not decode.
 * @type {(secret: string) => client.ClientAuth}
 */
const basic =
  (secret) =>
  (_server, { client_id: id }, _body, headers) =>
    headers.set("authorization", `Basic ${btoa(`${encodeURIComponent(id)}:${encodeURIComponent(secret)}`)}`);

/**
 * The ways to present the secret, best first. An issuer lists its methods, but not the one that a client is registered for.
 * @type {(server: client.ServerMetadata, settings: OidcSettings) => client.ClientAuth[]}
 */
function authentications({ token_endpoint_auth_methods_supported: listed }, { secret }) {
  if (!secret) return [client.None()];
  const post = client.ClientSecretPost(secret);
  if (listed && !listed.includes("client_secret_basic")) return [post];
  return listed?.includes("client_secret_post") === false ? [basic(secret)] : [basic(secret), post];
}

/** @type {(mode: Mode, server: client.ServerMetadata, settings: OidcSettings) => Record<string, string>} */
function parametersOf(mode, server, settings) {
  if (mode === "silent") return { scope: SCOPE, prompt: "none" };
  if (mode === "online") return { scope: SCOPE };
  if (isGoogle(settings)) return { scope: SCOPE, access_type: "offline", prompt: "consent" };
  if (server.scopes_supported?.includes("offline_access") === false) return { scope: SCOPE };
  // The standard asks for the prompt. Entra ID needs none, and would refuse the users who may not give consent.
  const isEntra = "cloud_instance_name" in server;
  return { scope: `${SCOPE} offline_access`, ...(!isEntra && { prompt: "consent" }) };
}

/** @type {(error: unknown) => boolean} */
const refusesClient = (error) =>
  error instanceof client.WWWAuthenticateChallengeError ||
  (error instanceof client.ResponseBodyError &&
    (error.status === 401 || /^(invalid|unauthorized)_client$/.test(error.error)));

/** @type {<T>(issuer: Issuer, request: () => Promise<T>) => Promise<T>} Tries each way to present the secret. */
async function authenticated({ methods }, request) {
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (!refusesClient(error) || methods.length === 1) throw error;
      methods.shift();
    }
  }
}

/** @type {(error: Error & { error?: string, error_description?: string }) => string} */
function causeOf(error) {
  const answer = error instanceof client.WWWAuthenticateChallengeError ? error.cause[0]?.parameters : error;
  const stated = [answer?.error, answer?.error_description].filter(Boolean).join(": ");
  if (stated) return stated;
  if (error instanceof client.WWWAuthenticateChallengeError)
    return `the issuer refused the credentials with HTTP ${error.status}`;
  if (error.cause instanceof Response) return `${error.message} (${error.cause.status})`;
  return error.cause instanceof Error ? `${error.message}: ${error.cause.message}` : error.message;
}

/** @type {(refreshToken: string, answer: client.TokenEndpointResponse) => Token} A lifetime of zero means no limit. */
function tokenWithLifetime(refreshToken, { refresh_expires_in: seconds }) {
  return typeof seconds === "number" && seconds > 0 ? { refreshToken, lifetimeMs: seconds * 1_000 } : { refreshToken };
}

/** @type {(text: string) => void} The text can come from a browser or an issuer, so it is kept to one line. */
export const logSignIn = (text) => console.error(text.replace(/\p{Cc}+/gu, " ").slice(0, MAX_LOG_LENGTH));

export class Oidc {
  #settings;
  #page;

  /**
   * @param {OidcSettings} settings
   * @param {string} page The wiki's page, which is the redirect URI.
   */
  constructor(settings, page) {
    this.#settings = settings;
    this.#page = page;
  }

  /** @returns {import("../wiki/service.js").SignInInfo} */
  get info() {
    return { host: new URL(this.#settings.issuer).host, admitsNew: this.#settings.domains.length > 0 };
  }

  /** @type {(token: string, mode?: Mode) => Promise<{ url: string, state: string }>} */
  async begin(token, mode = "offline") {
    const state = (mode === "silent" ? SILENT : "") + client.randomState();
    const { configuration } = await this.#discover();
    const { verifier, nonce } = secretsOf(token, state);
    const url = client.buildAuthorizationUrl(configuration, {
      redirect_uri: this.#page,
      ...parametersOf(mode, configuration.serverMetadata(), this.#settings),
      code_challenge: await client.calculatePKCECodeChallenge(verifier),
      code_challenge_method: "S256",
      state,
      nonce,
    });
    return { url: url.href, state };
  }

  /**
   * `query` is that of the page's address after the redirect. `newRole` is null if `obstacle` keeps the account from joining uninvited.
   * @type {(token: string, query: string) => Promise<{ account: import("./roster.mjs").Account, name: string, newRole: import("./roster.mjs").Role | null, obstacle: string | null, refresh: Token | undefined, isSilent: boolean }>}
   */
  async finish(token, query) {
    const { issuer, role } = this.#settings;
    const [claims, userinfo, refresh] = await this.#claims(await this.#discover(), token, query).catch((error) => {
      const advice = refusesClient(error) ? " Check --oidc-client and WIKI_OIDC_SECRET." : "";
      logSignIn(`A sign-in failed: ${causeOf(error)}.${advice}`);
      const next = advice ? "Ask an owner to check the wiki's client id and secret." : "Try again.";
      throw refusal(403, `Signing in at ${this.info.host} failed: ${causeOf(error)}. ${next}`);
    });
    const { name, email, obstacle } = identify(claims, userinfo, this.#settings);
    const account = { issuer, subject: claims.sub, email };
    const isSilent = new URLSearchParams(query).get("state")?.startsWith(SILENT) ?? false;
    return { account, name, newRole: obstacle ? null : role, obstacle, refresh, isSilent };
  }

  /** @type {(token: string) => Promise<Refreshed>} An issuer refuses an expired token like that of a disabled account. */
  async refresh(token) {
    try {
      const issuer = await this.#readIssuer();
      const tokens = await authenticated(issuer, () => client.refreshTokenGrant(issuer.configuration, token));
      return { kind: "confirmed", token: tokenWithLifetime(tokens.refresh_token ?? token, tokens) };
    } catch (error) {
      const isRefused = error instanceof client.ResponseBodyError && error.error === "invalid_grant";
      return { kind: isRefused ? "refused" : "unknown", cause: causeOf(/** @type {Error} */ (error)) };
    }
  }

  /** @type {(issuer: Issuer, token: string, query: string) => Promise<[client.IDToken, client.UserInfoResponse | null, Token | undefined]>} */
  async #claims(issuer, token, query) {
    const { configuration } = issuer;
    const tokens = await this.#redeem(issuer, token, query);
    const claims = /** @type {client.IDToken} */ (tokens.claims());
    const refresh = tokens.refresh_token ? tokenWithLifetime(tokens.refresh_token, tokens) : undefined;
    if (!needsUserinfo(claims) || !configuration.serverMetadata().userinfo_endpoint) return [claims, null, refresh];
    const userinfo = await client.fetchUserInfo(configuration, tokens.access_token, claims.sub).catch((error) => {
      // A member is known by the ID token alone. A newcomer's address stays unverified.
      logSignIn(`The userinfo of ${claims.sub} could not be read: ${causeOf(error)}.`);
      return null;
    });
    return [claims, userinfo, refresh];
  }

  /** @type {(issuer: Issuer, token: string, query: string) => ReturnType<typeof client.authorizationCodeGrant>} */
  #redeem(issuer, token, query) {
    const url = Object.assign(new URL(this.#page), { search: query });
    const expectedState = url.searchParams.get("state") ?? "";
    const { verifier: pkceCodeVerifier, nonce: expectedNonce } = secretsOf(token, expectedState);
    const checks = { pkceCodeVerifier, expectedNonce, expectedState };
    return authenticated(issuer, () => client.authorizationCodeGrant(issuer.configuration, url, checks));
  }

  /** @returns {Promise<Issuer>} */
  #discover() {
    return this.#readIssuer().catch((error) => {
      console.error(`The configuration of ${this.#settings.issuer} could not be read:`, error);
      throw refusal(
        502,
        `${this.info.host} does not answer as an OpenID Connect provider. Try again, or ask an owner.`,
      );
    });
  }

  /** @returns {Promise<Issuer>} Read at each use, so the wiki starts while its issuer is down. */
  async #readIssuer() {
    const { issuer, clientId, secret } = this.#settings;
    const options = {
      timeout: TIMEOUT_SECONDS,
      execute: issuer.startsWith("http:") ? [client.allowInsecureRequests] : [],
    };
    /** @type {client.ClientAuth} */
    const authenticate = (...request) => methods[0]?.(...request);
    const configuration = await client.discovery(new URL(issuer), clientId, secret, authenticate, options);
    const methods = authentications(configuration.serverMetadata(), this.#settings);
    return { configuration, methods };
  }
}
