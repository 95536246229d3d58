/** The provider of release 0.1.0 has no access endpoint. It issues grants at `/demo/grant`. */
import { generateKeyPairSync } from "node:crypto";

/**
 * Returns null if the server has no demo routes.
 * @param {string} node
 * @param {AbortSignal} signal
 * @returns {Promise<{ grant: string, key: Uint8Array, endpoint: string } | null>}
 */
export async function demoAccess(node, signal) {
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const holderKey = publicKey.export({ format: "der", type: "spki" }).subarray(-32).toString("hex");
  const [headers, body] = [{ "content-type": "application/json" }, JSON.stringify({ holderKey })];
  const answers = await Promise.all([
    fetch(new URL("/demo/info", node), { signal }),
    fetch(new URL("/demo/grant", node), { method: "POST", headers, body, signal }),
  ]);
  if (!answers.every((answer) => answer.ok && answer.headers.get("content-type")?.includes("json"))) return null;
  const [{ endpoint }, { grant }] = await Promise.all(answers.map((answer) => answer.json()));
  return { grant, endpoint, key: privateKey.export({ format: "der", type: "pkcs8" }) };
}
