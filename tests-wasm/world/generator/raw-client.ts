import type { Remuda } from "remuda";
import { uncheckedGrant } from "../../support/unchecked-grant.mjs";
import type { Stage } from "./stage.js";
import type { Visit } from "./visit.js";

/** A client with explicit options, from the endpoint's last answer to a device. It neither signs nor checks authors. */
export async function rawClient({ site }: Stage, { tab, device }: Visit): Promise<Remuda> {
  const { remuda } = tab.imports;
  const { node, context, streamId, grant, endpoint, dataKeys, ...answer } = site.answers.get(`${device}/acme`);
  const bytes = (hex: string): Uint8Array => new Uint8Array(Buffer.from(hex, "hex"));
  return remuda.connect({
    ...{ node, context, streamId, class: answer.class, storage: "memory", allowLoopback: true },
    grant: uncheckedGrant(bytes(grant), site.keys),
    signer: (await remuda.holderKey()).privateKey,
    // The answer has no endpoint if the provider has hidden its long-poll address from the owner.
    ...(endpoint && { endpoint: endpoint.replace("http", "ws") }),
    dataKeys: dataKeys?.map(({ generation, key }) => ({ generation: BigInt(generation), key: bytes(key) })),
  });
}
