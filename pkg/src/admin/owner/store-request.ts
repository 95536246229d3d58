import type { Port } from "../../cbqs/port.js";
import type { Remuda } from "../../cbqs/remuda.js";
import { request } from "../../cbqs/store/http.js";
import { generateHolderKey } from "../../keys/holder-key.js";
import type { Owner } from "./owner.js";

/** A signed request to a route of the provider's store that only the owner uses, and that the client therefore lacks. */
export async function storeRequest(
  owner: Owner,
  remuda: Remuda | null,
  route: string,
  body: Uint8Array | string,
): Promise<Uint8Array> {
  const [{ stream }, { publicKey, privateKey }, member] = await Promise.all([
    owner.read(),
    generateHolderKey(),
    owner.chain.platform.client.generateMemberKey(),
  ]);
  const keys = { holderKey: publicKey, memberKey: member.publicKey };
  const port: Port<"readChain"> | undefined = remuda?.port;
  const access = {
    nodes: [owner.chain.node],
    streamId: owner.streamId,
    grant: () => owner.grant(stream, { ...keys, verbs: ["REPLAY", "GROUP_ADMIN"] }, "owner"),
    sign: async (digest: Uint8Array) =>
      new Uint8Array(await crypto.subtle.sign("Ed25519", privateKey, new Uint8Array(digest))),
    nowMs: () => Date.now() + (remuda?.status.clockOffsetMs ?? owner.chain.providerOffsetMs),
    relearnClock: () => void port?.call("readChain", []).catch((thrown: unknown) => remuda?.report(thrown)),
  };
  return request(access, route, body);
}
