/** Check 6: once the faults end, every tab converges without a reload, and all tabs of a user agree. */
import { describe } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { missingFrom } from "./delivery.js";

/** Whether a page may stay behind: its user has no access, or it has met a lie or a restore and says so. */
export function mayStop({ model, features }: Stage, visit: Visit): boolean {
  const { tenant, user, device, error, page, failures } = visit;
  if (!"ab".includes(device) || tenant.deletion || tenant.removals.has(user) || model.split.has(device)) return true;
  // The cookie may now be that of a removed user.
  const isSwitched = !features.has("tokens") && model.happened.has("signIn");
  if (isSwitched && failures.includes("client/access-denied")) return tenant.restricted.size > 0;
  if (error === "client/access-denied") return tenant.restricted.has(user);
  if (error === "client/signed-out") return model.happened.has("signOut");
  if (error === "client/user-changed") return isSwitched;
  const isTold = Boolean(error ?? page?.error) || failures.some((code) => /^(verify|evidence|protocol)\//.test(code));
  return isTold && (model.deceived.has(device) || tenant.rollback !== undefined);
}

/** The reason why a page has not converged, or null. */
export function lagOf(stage: Stage, visit: Visit): [symptom: string, detail: string] | null {
  const { tenant, error, page } = visit;
  if (mayStop(stage, visit)) return null;
  const [missing] = missingFrom(stage, visit, true);
  const cause = error ?? page?.error?.code ?? visit.skipped.at(-1)?.reason ?? "silent";
  if (missing) return [`convergence/lacks-${missing.kind}:${cause}`, `${visit} lacks ${describe(missing)}`];
  if (!page || tenant.documentDeletion || tenant.documentMove || tenant.restricted.has(visit.user)) return null;
  if (!page.synced || page.pendingDurable > 0) return [`convergence/never-saved:${cause}`, `${visit}`];
  const isTwin = (it: Visit): boolean => it.tenant === tenant && it.user === visit.user && !mayStop(stage, it);
  const other = stage.visits.find((it) => isTwin(it) && [...it.edits].some((text) => !visit.edits.has(text)));
  return other ? ["convergence/tabs-differ", `${other} shows more than ${visit}`] : null;
}
