import type { Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { request, type StoreAccess } from "../../cbqs/store/http.js";
import { generateHolderKey } from "../../keys/holder-key.js";
import type { StreamRecord } from "../base/types.js";
import type { Owner } from "./owner.js";

export type StoreRequests = (route: string, body: Uint8Array | string) => Promise<Uint8Array>;

/** A signed request to a route of the provider's store that only the owner uses, and that the client therefore lacks. */
export async function storeRequest(
  owner: Owner,
  remuda: Remuda | null,
  route: string,
  body: Uint8Array | string,
): Promise<Uint8Array> {
  return (await storeRequests(owner, remuda, (await owner.read()).stream))(route, body);
}

/** Makes any number of such requests under one grant. */
export async function storeRequests(owner: Owner, remuda: Remuda | null, stream: StreamRecord): Promise<StoreRequests> {
  const [{ publicKey, privateKey }, member] = await Promise.all([
    generateHolderKey(),
    owner.chain.platform.client.generateMemberKey(),
  ]);
  const keys = { holderKey: publicKey, memberKey: member.publicKey };
  const issue = (record: typeof stream): Promise<Uint8Array> =>
    owner.grant(record, { ...keys, verbs: ["CONSUME", "REPLAY", "GROUP_ADMIN"] }, "owner");
  let grant = await issue(stream);
  const port: Port<"readChain"> | undefined = remuda?.port;
  const access: StoreAccess = {
    nodes: [owner.chain.node],
    streamId: owner.streamId,
    grant: async () => grant,
    sign: async (digest: Uint8Array) =>
      new Uint8Array(await crypto.subtle.sign("Ed25519", privateKey, new Uint8Array(digest))),
    nowMs: () => Date.now() + (remuda?.status.clockOffsetMs ?? owner.chain.providerOffsetMs),
    relearnClock: () => void port?.call("readChain", []).catch((thrown: unknown) => remuda?.report(thrown)),
    // Another process may have revoked all grants since the stream was read.
    async renew() {
      grant = await issue((await owner.read()).stream);
    },
  };
  return (route, body) => request(access, route, body);
}
