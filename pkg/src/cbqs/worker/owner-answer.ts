/** The worker's request for a new answer of the owner. */
import type { Client } from "../../../generated/client/remuda_client.js";
import type { ServiceContext } from "../../runtime/service.js";
import type { OwnerFacts } from "../types.js";

/** Resolves to the new grant. The engine first learns from the same answer which records can have expired. */
export async function askOwner(client: Client, context: ServiceContext): Promise<Uint8Array> {
  const grant: Uint8Array = await context.callPage("renewGrant");
  const facts: OwnerFacts | undefined = await context.callPage("facts");
  client.noteExpiry(facts ?? {});
  return grant;
}
