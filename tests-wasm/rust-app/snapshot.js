import { generateHolderKey } from "remuda";

const LANE = "greetings";
/** The canonical encoding of a signing key starts with its algorithm. */
const ED25519 = 1;

/**
 * Signs a snapshot of the lane, anchored to the provider's receipt of its last record. Returns its files by path.
 * @param {import("remuda").Remuda} remuda
 * @returns {Promise<Record<string, Uint8Array>>}
 */
export async function publishSnapshot(remuda) {
  const last = await remuda.append({ lane: LANE, payload: "The server has started" });
  await last.durable;
  const { publicKey, privateKey } = await generateHolderKey();
  /** @type {import("remuda").SnapshotSigner} */
  const signer = {
    publicKey: Buffer.from(publicKey).toString("hex"),
    sign: async (digest) => new Uint8Array(await crypto.subtle.sign("Ed25519", privateKey, digest)),
  };

  const subscription = remuda.subscribe({ lanes: [LANE] });
  const lines = [];
  for await (const item of subscription) {
    if (!("record" in item) || !item.payload) continue;
    if (item.author || item.authorship === "owner") lines.push(new TextDecoder().decode(item.payload));
    if (item.messageId !== last.messageId) continue;

    const bytes = new TextEncoder().encode(lines.join("\n"));
    const reference = new TextEncoder().encode("/snapshot/content");
    const part = { lane: item.lane, bytes, reference, encryptionGeneration: 0n };
    const { receipt, snapshots } = await subscription.publishSnapshots(item.item, [part], signer);
    const { manifest } = /** @type {import("remuda").Snapshot} */ (snapshots[0]);
    return {
      "/snapshot-key": Uint8Array.of(ED25519, ...publicKey),
      "/snapshot/content": bytes,
      "/snapshot/manifest": manifest,
      "/snapshot/receipt": receipt,
    };
  }
  throw new Error("The subscription ended before its last record.");
}
