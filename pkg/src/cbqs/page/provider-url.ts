/** The provider's own URL, which `deletion.ts` asks once a client's chain reads fail. */
import type { Session } from "./session.js";

/** Finds the base URL of Remuda's provider in the URL of a transport. */
const PROVIDER_URL = /(http|ws)s?:\/\/[!-~]+?(?=\/streams\/[\da-f]{64}\/cbqs)/;

/** Stores the provider's URL for a client without nodes. Its chain reads fail once the stream is deleted. */
export async function rememberProvider(session: Session, endpoints: string[], brokerState: Uint8Array): Promise<void> {
  const url = PROVIDER_URL.exec(`${endpoints.join(" ")} ${new TextDecoder().decode(brokerState)}`)?.[0];
  const table = session.table("provider");
  if (url && url !== (await table.get("url"))) await table.put("url", url);
}
