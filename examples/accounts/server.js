/** The application's server: tokens, device certificates, each user's devices, and each pair's chat. */
import { createServer } from "node:http";
import { ed25519 } from "@noble/curves/ed25519.js";
import { issueTopicsToken } from "remuda/admin";
import { statement } from "./certificate.js";

/**
 * @param {object} options
 * @param {string} options.secret The provider's REMUDA_TOPICS_SECRET.
 * @param {Uint8Array} options.signingKey An Ed25519 seed. Every client has its public key, so it must never change.
 * @param {(request: import("node:http").IncomingMessage) => string | undefined} options.userOf Your session check.
 */
export function accountsServer({ secret, signingKey, userOf }) {
  // A real server keeps these in its database.
  /** @type {Map<string, { user: string, state: "certified" | "listed" | "revoked" }>} */
  const devices = new Map();
  /** @type {Map<string, { id: string, creator: string }>} */
  const chats = new Map();

  /**
   * Returns undefined for a request that is refused.
   * @param {string} user
   * @param {string} route
   * @param {URLSearchParams} query
   */
  async function answer(user, route, query) {
    const [installation, other] = [query.get("installation") ?? "", query.get("user") ?? ""];
    const device = devices.get(installation);
    const isOwn = device?.user === user && device.state !== "revoked";
    switch (route) {
      case "POST /token":
        return `Bearer ${await issueTopicsToken({ secret, user })}`;
      case "POST /certificate": {
        if (device ? !isOwn : !/^[0-9a-f]{64}$/.test(installation)) return undefined;
        devices.set(installation, device ?? { user, state: "certified" });
        return {
          user,
          signature: Buffer.from(ed25519.sign(statement(installation, user), signingKey)).toString("hex"),
        };
      }
      case "PUT /devices":
      case "DELETE /devices":
        if (!isOwn) return undefined;
        device.state = route === "PUT /devices" ? "listed" : "revoked";
        return device.state;
      case "GET /devices":
        return [...devices].filter(([, it]) => it.user === other && it.state === "listed").map(([id]) => id);
      case "POST /chat": {
        if (!isOwn) return undefined;
        const pair = JSON.stringify([user, other].sort());
        if (!chats.has(pair)) chats.set(pair, { id: crypto.randomUUID().replaceAll("-", ""), creator: installation });
        return chats.get(pair);
      }
      default:
        return undefined;
    }
  }

  return createServer(async (request, response) => {
    const [path, query] = (request.url ?? "").split("?");
    const user = userOf(request);
    const result = user && (await answer(user, `${request.method} ${path}`, new URLSearchParams(query)));
    response.writeHead(result ? 200 : 403, { "content-type": "application/json" }).end(JSON.stringify(result));
  });
}
