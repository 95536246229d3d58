/** An OpenID Connect provider on loopback, with one client. Any name signs in. Arguments: the port and the redirect URI. */
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import Provider from "oidc-provider";

const [port, redirectUri] = process.argv.slice(2);
const issuer = `http://127.0.0.1:${port}`;
const provider = new Provider(issuer, {
  clients: [{ client_id: "wiki", client_secret: "secret", redirect_uris: [redirectUri] }],
  claims: { email: ["email", "email_verified"], profile: ["name"] },
  pkce: { required: () => true },
  // The built-in pages load a font from the internet.
  features: { devInteractions: { enabled: false } },
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: () => ({ sub, name: sub.split("@")[0], email: sub, email_verified: !sub.startsWith("Unconfirmed") }),
  }),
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
  grant.addOIDCScope("openid profile email");
  return provider.interactionFinished(request, response, {
    login: { accountId },
    consent: { grantId: await grant.save() },
  });
}

const protocol = provider.callback();
createServer((request, response) =>
  (request.url?.startsWith("/interaction/") ? interact : protocol)(request, response),
).listen(Number(port), "127.0.0.1", () => console.log(`listening on ${issuer}`));
