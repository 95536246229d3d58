/** "Audit this wiki": the auditor checks the stream's retained history against the key that the wiki server names. */
import type { CheckpointExchange } from "remuda/monitor";
import { openAuditor } from "../shared/audit-request.js";
import type { Workspace } from "./workspace.js";

export async function auditWiki(workspace: Workspace, exchange: CheckpointExchange): Promise<void> {
  const [{ service }, lanes] = [workspace.membership, workspace.catalog.all.map(({ lane }) => lane)];
  const tab = openAuditor({
    url: workspace.space.accessUrl,
    token: service.token ?? "",
    pages: lanes,
    emptyPages: lanes.filter((lane) => workspace.hasArrived(lane) && workspace.isEmpty(lane)),
    checkpoint: await exchange.latest(),
    ...(await service.trust(workspace.space.id)),
  });
  if (!tab) throw new Error("The browser blocked the auditor's tab. Allow pop-ups for this wiki.");
}
