/** "Audit this wiki": the auditor records the team's stream against the key that the wiki server names. */
import { openAuditor } from "../shared/audit-request.js";
import { showError } from "./note.js";
import type { Workspace } from "./workspace.js";

const PROBES = 30;
const PROBE_INTERVAL_MS = 1_000;

export async function auditWiki(workspace: Workspace): Promise<void> {
  const { service } = workspace.membership;
  const tab = openAuditor({
    url: `${service.node}/app/access`,
    token: service.token ?? "",
    ...(await service.trust()),
  });
  if (!tab) throw new Error("The browser blocked the auditor's tab. Allow pop-ups for this wiki.");
  if (workspace.membership.mayWrite) probe(workspace, tab).catch(showError);
}

/** An idle stream has nothing to sign, so empty records go to the cursor lane while the auditor records. */
async function probe(workspace: Workspace, tab: Window): Promise<void> {
  const [remuda, lane] = [await workspace.remuda, await workspace.cursorLane()];
  for (let sent = 0; sent < PROBES && !tab.closed; sent++) {
    await remuda.send({ lane, payload: new Uint8Array() });
    await remuda.wait(PROBE_INTERVAL_MS);
  }
}
