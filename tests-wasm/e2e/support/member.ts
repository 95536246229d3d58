/** A member of the wiki without a browser. */
import type { Remuda } from "remuda";
import { connect, generateHolderKey } from "../../../pkg/dist/node.js";
import { hex, randomHex, unhex } from "../../../www/wiki/bytes.js";
import { Service } from "../../../www/wiki/service.js";
import type { Provider } from "./provider.js";

/** A member's client in this process, which keeps nothing. */
export async function joinWithoutBrowser({ url }: Provider): Promise<Remuda> {
  const { privateKey, publicKey } = await generateHolderKey();
  const { member } = await new Service(url).join({ name: "Everybody else", holderKey: hex(publicKey), hpkeKey: randomHex() });
  const answer = await fetch(`${url}/app/access`, { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(member) });
  const { context, streamId, grant, dataKeys } = await answer.json();
  return connect({
    ...{ node: url, context, streamId, endpoint: `${url.replace("http", "ws")}/cbqs`, allowLoopback: true },
    ...{ grant: unhex(grant), signer: privateKey, dataKeys: [{ generation: 0n, key: unhex(dataKeys[0].key) }] },
  });
}
