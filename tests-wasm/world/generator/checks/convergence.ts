/** Check 6: once the faults end, every tab converges without a reload, or halts for the reason that the history gives it. */
import { ACCUSATION } from "../excuses.js";
import { describe } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { missingFrom } from "./delivery.js";

type Lag = [symptom: string, detail: string];

/** The halts that the manual promises after a user's or owner's act. `calls.ts` has checked that the act happened. */
const DUE_HALT = /^client\/(access-denied|signed-out|user-changed|changes-disputed|stream-deleted)$/;

/** Why a page may stay behind although its user has access. Except after a fork, the page has been told. */
export function excuseOf({ model }: Stage, visit: Visit): string | undefined {
  const { device, error, page, failures } = visit;
  if (visit.isSpoiled) return "own-copy-spoiled";
  if (model.had("fork", device)) return "reader-forked";
  const isTold = Boolean(error ?? page?.error) || failures.some((code) => ACCUSATION.test(code));
  return isTold && model.had("lie", device) ? "reader-deceived" : undefined;
}

/** The reason why a page has not converged, or null. */
export function lagOf(stage: Stage, visit: Visit): Lag | null {
  const { tenant, error, page, user } = visit;
  if (DUE_HALT.test(error ?? "")) return null;
  const cause = error ?? page?.error?.code ?? visit.skipped.at(-1)?.reason ?? "silent";
  if (tenant.deletion) return [`convergence/deleted-tenant-goes-on:${cause}`, `${visit}`];
  if (tenant.removals.has(user)) return [`convergence/removed-member-goes-on:${cause}`, `${visit}`];
  const [missing] = missingFrom(stage, visit, true);
  if (missing) return [`convergence/lacks-${missing.kind}:${cause}`, `${visit} lacks ${describe(missing)}`];
  return presenceLagOf(stage, visit) ?? (page ? documentLagOf(stage, visit, cause) : null);
}

const isLive = (stage: Stage, visit: Visit): boolean => !visit.error && !excuseOf(stage, visit);

/** A viewer cannot send an edit that a restore has lost, so its page shows the edit as unverified. */
function showsLostText({ model }: Stage, { tenant, user, page, edits }: Visit): boolean {
  if (tenant.roles[user] !== "viewer" || page.assurance !== "none") return false;
  return model
    .of(tenant, "edit")
    .some(({ text, records }) => edits.has(text) && records.length > 0 && records.every(({ isLost }) => isLost));
}

function documentLagOf(stage: Stage, visit: Visit, cause: string): Lag | null {
  const { tenant, page, user } = visit;
  if (tenant.documentDeletion || tenant.documentMove) return null;
  // A viewer's earlier edits wait for the right to send them.
  if (!page.synced || (page.pendingDurable > 0 && tenant.roles[user] !== "viewer"))
    return [`convergence/never-saved:${cause}`, `${visit}`];
  const isSaved = (it: Visit): boolean =>
    it.page.pendingDurable === 0 && isLive(stage, it) && !showsLostText(stage, it);
  const other = stage.visits.find((it) => it.tenant === tenant && isSaved(it) && it.content !== visit.content);
  return other && isSaved(visit) ? ["convergence/tabs-differ", `${other} differs from ${visit}`] : null;
}

/** A page in the chat's room sees exactly the other open pages in it. */
function presenceLagOf(stage: Stage, visit: Visit): Lag | null {
  if (!visit.room) return null;
  const others = stage.visits.filter((it) => it !== visit && it.room && it.tenant === visit.tenant);
  const seen = visit.room.peers.map(({ state }) => state);
  const absent = others.find((it) => isLive(stage, it) && !seen.includes(it.room.state));
  if (absent)
    return [`convergence/peer-unseen:${visit.room.error?.code ?? "silent"}`, `${visit} does not see ${absent}`];
  const ghost = seen.find((state) => !others.some(({ room }) => room.state === state));
  return ghost ? ["convergence/peer-stays", `${visit} sees ${ghost}`] : null;
}
