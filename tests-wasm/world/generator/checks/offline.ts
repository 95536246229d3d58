/** Check 1 without a network: a page starts from its device, and shows what the device has stored. */
import { describe } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { reflects } from "./assurances.js";

/** Whether anything since `sinceMs` may have emptied the device, or made its data unusable. */
function mayLackData({ model }: Stage, { device, user, tenant, openedAtMs }: Visit, sinceMs: number): boolean {
  return (
    Boolean(tenant.deletion ?? tenant.documentDeletion) ||
    (["sign-in", "breakdown", "lie"] as const).some((cause) => model.had(cause, device)) ||
    (["copy", "overwrite"] as const).some((cause) => model.had(cause, tenant.name, sinceMs)) ||
    model.had("expired-sign-in", device, openedAtMs) ||
    model.had("sign-out", `${user} on ${device}`, sinceMs) ||
    model.had("removal", tenant.member(user), sinceMs)
  );
}

/** Call it when `visit` opens. The function that it returns checks the page once that has had the time to load. */
export function expectOfflineStart(stage: Stage, visit: Visit): () => void {
  const { model, tabs } = stage;
  const isSameSeat = (it: Visit): boolean => it.device === visit.device && it.tenant === visit.tenant;
  const earlier = [...tabs.values()].find((it) => isSameSeat(it) && it.chat && it.isConfirmed && it.hasConnected);
  const shown = earlier?.options.from === "start" ? earlier.messages.map(({ data }) => data) : [];
  const stored = model.of(visit.tenant, "edit").filter((it) => it.page === earlier && it.storedAtMs);
  return () => {
    if (!earlier || !visit.isOpen || mayLackData(stage, visit, earlier.openedAtMs)) return;
    const message = shown.find((text) => !visit.messages.some(({ data }) => data === text));
    const edit = stored.find((it) => !reflects(visit.edits, it));
    if (!visit.chat) model.report(`offline/no-start:${visit.error ?? "silent"}`, `${visit}`);
    else if (message) model.report("offline/lacks-message", `${visit} lacks ${message}`);
    else if (edit) model.report("offline/lacks-edit", `${visit} lacks ${describe(edit)}`);
  };
}
