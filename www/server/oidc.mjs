/** Sign-in through OpenID Connect: the authorization code flow with PKCE. */
import { createHmac } from "node:crypto";
import * as client from "openid-client";
import { refusal } from "./refusal.mjs";

/**
 * @typedef {object} OidcSettings
 * @property {string} issuer
 * @property {string} clientId
 * @property {string | undefined} secret A public client has none.
 * @property {string[]} domains Accounts with a verified address at one of them join without an invite. `*` admits every account.
 * @property {"editor" | "reader"} role Of people who join in that way.
 * @property {number} sessionMs
 */

const LOOPBACK = /^(127(\.\d+){3}|localhost|\[::1\])$/;
const TIMEOUT_SECONDS = 10;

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

  /** @type {(token: string) => Promise<{ url: string, state: string }>} */
  async begin(token) {
    const state = client.randomState();
    const { verifier, nonce } = secretsOf(token, state);
    const url = client.buildAuthorizationUrl(await this.#discover(), {
      redirect_uri: this.#page,
      scope: "openid profile email",
      code_challenge: await client.calculatePKCECodeChallenge(verifier),
      code_challenge_method: "S256",
      state,
      nonce,
    });
    return { url: url.href, state };
  }

  /**
   * `query` is that of the page's address after the redirect. `newRole` is null unless the account may join uninvited.
   * @type {(token: string, query: string) => Promise<{ account: import("./roster.mjs").Account, name: string, newRole: import("./roster.mjs").Role | null }>}
   */
  async finish(token, query) {
    const { issuer, domains, role } = this.#settings;
    const claims = await this.#claims(await this.#discover(), token, query).catch((error) => {
      console.error("A sign-in failed:", error.message, error.error ?? error.cause?.message ?? "");
      const cause = error.error_description ?? error.error ?? error.message;
      throw refusal(403, `Signing in at ${this.info.host} failed: ${cause}. Try again.`);
    });
    const email =
      claims.email_verified === true && typeof claims.email === "string" ? claims.email.toLowerCase() : null;
    const isAdmitted = domains.some((domain) => domain === "*" || email?.endsWith(`@${domain}`));
    const names = [claims.name, claims.preferred_username, email, claims.sub];
    const name = String(names.find((it) => typeof it === "string" && it.trim())).trim();
    return { account: { issuer, subject: claims.sub, email }, name, newRole: isAdmitted ? role : null };
  }

  /** @type {(configuration: client.Configuration, token: string, query: string) => Promise<client.UserInfoResponse>} */
  async #claims(configuration, token, query) {
    const url = Object.assign(new URL(this.#page), { search: query });
    const expectedState = url.searchParams.get("state") ?? "";
    const { verifier: pkceCodeVerifier, nonce: expectedNonce } = secretsOf(token, expectedState);
    const checks = { pkceCodeVerifier, expectedNonce, expectedState };
    const tokens = await client.authorizationCodeGrant(configuration, url, checks);
    const claims = /** @type {client.IDToken} */ (tokens.claims());
    if (claims.email || !configuration.serverMetadata().userinfo_endpoint) return claims;
    return { ...claims, ...(await client.fetchUserInfo(configuration, tokens.access_token, claims.sub)) };
  }

  /** @returns {Promise<client.Configuration>} Read at each sign-in, so the wiki starts while its issuer is down. */
  async #discover() {
    const { issuer, clientId, secret } = this.#settings;
    const options = {
      timeout: TIMEOUT_SECONDS,
      execute: issuer.startsWith("http:") ? [client.allowInsecureRequests] : [],
    };
    /** @type {client.ClientAuth} An issuer that lists no methods takes Basic authentication. */
    const authenticate = (server, ...request) => {
      const takesBasic = server.token_endpoint_auth_methods_supported?.includes("client_secret_basic") ?? true;
      const method = !secret
        ? client.None()
        : (takesBasic ? client.ClientSecretBasic : client.ClientSecretPost)(secret);
      return method(server, ...request);
    };
    return client.discovery(new URL(issuer), clientId, secret, authenticate, options).catch((error) => {
      console.error(`The configuration of ${issuer} could not be read:`, error);
      throw refusal(
        502,
        `${this.info.host} does not answer as an OpenID Connect provider. Try again, or ask an owner.`,
      );
    });
  }
}
