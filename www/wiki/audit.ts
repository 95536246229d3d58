/** "Audit this wiki": the auditor checks the stream's retained history against the key that the wiki server names. */
import type { CheckpointExchange } from "remuda/monitor";
import { openAuditor } from "../shared/audit-request.js";
import type { Workspace } from "./workspace.js";

export async function auditWiki(
  { membership: { service }, catalog }: Workspace,
  exchange: CheckpointExchange,
): Promise<void> {
  const tab = openAuditor({
    url: `${service.node}/app/access`,
    token: service.token ?? "",
    pages: catalog.all.map(({ lane }) => lane),
    checkpoint: await exchange.latest(),
    ...(await service.trust()),
  });
  if (!tab) throw new Error("The browser blocked the auditor's tab. Allow pop-ups for this wiki.");
}
