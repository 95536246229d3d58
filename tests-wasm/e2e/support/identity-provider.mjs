/**
 * An OpenID Connect provider on loopback, with one client. Any name signs in, until `/disable/NAME` is requested.
 * Arguments: the port, the redirect URI, and whether a request for a refresh token is granted (`refresh`), `refused` or ignored.
 * With `expiring`, it is granted and the token lasts a second.
 */
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import Provider, { interactionPolicy } from "oidc-provider";

const [port, redirectUri, tokens] = process.argv.slice(2);
const issuer = `http://127.0.0.1:${port}`;
const disabled = new Set();
const policy = interactionPolicy.base();
policy
  .get("login")
  .checks.add(
    new interactionPolicy.Check("disabled", "the account is disabled", "login_required", ({ oidc }) =>
      disabled.has(oidc.session.accountId),
    ),
  );
const client = {
  client_id: "wiki",
  client_secret: "secret",
  redirect_uris: [redirectUri],
  grant_types: ["authorization_code", ...(tokens ? ["refresh_token"] : [])],
  ...(tokens === "refused" && { scope: "openid profile email" }),
};
const provider = new Provider(issuer, {
  clients: [client],
  scopes: ["openid", "offline_access", "profile", "email"],
  rotateRefreshToken: true,
  ...(tokens === "expiring" && { ttl: { RefreshToken: 1 } }),
  interactions: { policy },
  claims: { email: ["email", "email_verified"], profile: ["name"] },
  pkce: { required: () => true },
  // The built-in pages load a font from the internet.
  renderError: (context, details) => void Object.assign(context, { body: details }),
  features: { devInteractions: { enabled: false } },
  findAccount: (_, sub) =>
    disabled.has(sub)
      ? undefined
      : {
          accountId: sub,
          claims: () => ({ sub, name: sub.split("@")[0], email: sub, email_verified: !sub.startsWith("Unconfirmed") }),
        },
});

/** @type {import("node:http").RequestListener} */
async function interact(request, response) {
  if (request.method === "GET") {
    response.writeHead(200, { "content-type": "text/html" }).end('<form method="post"><input name="login"></form>');
    return;
  }
  const accountId = new URLSearchParams(await text(request)).get("login");
  if (!accountId) return provider.interactionFinished(request, response, { error: "access_denied" });
  const grant = new provider.Grant({ accountId, clientId: "wiki" });
  grant.addOIDCScope("openid profile email offline_access");
  return provider.interactionFinished(request, response, {
    login: { accountId },
    consent: { grantId: await grant.save() },
  });
}

const protocol = provider.callback();
createServer((request, response) => {
  const [, route, name] = (request.url ?? "").split("/");
  if (route !== "disable") return (route === "interaction" ? interact : protocol)(request, response);
  disabled.add(name);
  return response.end();
}).listen(Number(port), "127.0.0.1", () => console.log(`listening on ${issuer}`));
