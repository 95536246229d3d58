/** Decides from an identity provider's claims who an account is, and whether it may join without an invite. */

/**
 * @typedef {Record<string, unknown> & { sub: string }} Claims
 * @typedef {object} Identity
 * @property {string} name
 * @property {string | null} email Null unless the issuer has verified it.
 * @property {string | null} obstacle Why the account needs an invite. Null if it does not.
 */

/** Some issuers send a boolean claim as text or as a number. */
const TRUE = /^(true|1)$/i;
/** Google runs these domains itself, so their accounts have no `hd`. */
const GMAIL = ["gmail.com", "googlemail.com"];

/** @type {(claims: Claims | null) => string | null} */
const emailOf = (claims) => (typeof claims?.email === "string" && claims.email.toLowerCase()) || null;

/** @type {(claims: Claims) => unknown[]} Entra ID has no `email_verified`. It sends `xms_edov` instead. */
const verdictsOf = ({ email_verified, xms_edov }) => [email_verified, xms_edov].filter((it) => (it ?? null) !== null);

/** @type {(token: Claims) => boolean} Okta's ID token has the address, and only its userinfo says whether it is verified. */
export const needsUserinfo = (token) => !emailOf(token) || verdictsOf(token).length === 0;

/** @type {(settings: { issuer: string, clientId: string }) => boolean} */
export const isGoogle = ({ issuer, clientId }) =>
  new URL(issuer).hostname === "accounts.google.com" || clientId.endsWith(".apps.googleusercontent.com");

/** @type {(token: Claims, userinfo: Claims | null, settings: { issuer: string, clientId: string, domains: string[] }) => Identity} */
export function identify(token, userinfo, settings) {
  const address = emailOf(token) ?? emailOf(userinfo);
  // A verdict on one address says nothing about another.
  const verdicts = [token, userinfo].flatMap((it) =>
    it && (emailOf(it) ?? address) === address ? verdictsOf(it) : [],
  );
  const isVerified = verdicts.length > 0 && verdicts.every((verdict) => TRUE.test(String(verdict)));
  const email = isVerified ? address : null;
  const claims = { ...userinfo, ...token };
  const names = [claims.name, claims.preferred_username, email, claims.sub];
  const name = String(names.find((it) => typeof it === "string" && it.trim())).trim();

  /** @returns {string | null} */
  const findObstacle = () => {
    const { domains } = settings;
    if (domains.includes("*")) return null;
    if (domains.length === 0) return "This wiki admits new accounts only by invite.";
    if (!address) return "The issuer sent no email claim.";
    if (verdicts.length === 0)
      return `The issuer sent neither email_verified nor xms_edov for ${address}. In Entra ID, add the optional claim xms_edov to the ID token.`;
    if (!isVerified) return `The issuer has not verified ${address}.`;
    const domain = domains.find((it) => address.endsWith(`@${it}`));
    if (!domain) return `${address} is not at a domain that this wiki admits.`;
    // Anybody can open a personal Google account under a work address, and keep it after leaving.
    if (typeof claims.hd === "string" && claims.hd)
      return domains.includes(claims.hd.toLowerCase())
        ? null
        : `${address} belongs to the organisation ${claims.hd} (the hd claim), which this wiki does not admit.`;
    return isGoogle(settings) && !GMAIL.includes(domain)
      ? `${address} is a personal Google account: it has no hd claim. Use a Google Workspace account.`
      : null;
  };
  return { name, email, obstacle: findObstacle() };
}
