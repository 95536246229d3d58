/** Check 3: nobody reads or writes as another user or in another tenant. A removed member reads nothing later. */
import { describe, GRANT_MS, type Item } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";

/** A page's clock and the date of its message may differ by the time that an append takes. */
const DATE_TOLERANCE_MS = 1_000;
/** Providers allow this much difference between clocks. */
const SKEW_MS = 60_000;

export function checkAccess(stage: Stage, visit: Visit): void {
  const { model, features } = stage;
  for (const { data, author, createdAt } of visit.messages) {
    const item = model.items.get(data);
    // Without authors or encryption, a provider can invent a record.
    if (!item && (author || !model.deceived.has(visit.device)))
      model.report("access/invented", `${visit} shows ${JSON.stringify(data)}`);
    if (!item) continue;
    checkReader(stage, visit, item);
    if (author && author !== item.user)
      model.report("access/wrong-author", `${visit} has ${describe(item)} as by ${author}`);
    const isLate = Number(createdAt) > (item.storedAtMs ?? Infinity) + DATE_TOLERANCE_MS;
    if (author && isLate && model.happened.has("repeat"))
      model.report("access/wrong-date", `${visit} shows ${describe(item)} with a later date`);
  }
  for (const text of visit.edits) {
    const item = model.items.get(text);
    if (!item) continue;
    checkReader(stage, visit, item);
    const id = visit.page.doc.getMap()._map.get(text)?.id;
    const author = features.has("authors") && id && visit.page.authorOf(id)?.user;
    if (author && author !== item.user)
      model.report("access/wrong-author", `${visit} has ${describe(item)} as by ${author}`);
  }
}

function checkReader({ model, features }: Stage, visit: Visit, item: Item): void {
  const { tenant, user, device } = visit;
  if (item.tenant !== tenant && (item.kind !== "edit" || item.tenant.documentMove?.to !== tenant))
    model.report("access/other-tenant", `${visit} shows ${describe(item)} of ${item.tenant.name}`);
  // A provider can hide a revocation, choose its place, or lose it in a restore.
  const mayMissRevocation = item.user !== "victor" && (model.deceived.size > 0 || tenant.rollback);
  if (item.isUnauthorized && !mayMissRevocation)
    model.report("access/unauthorized-write", `${visit} shows ${describe(item)}`);
  if (item.device === device) return;

  // A provider can hide a removal until the grants expire, and can go on serving an unencrypted stream.
  const isHidden = [device, item.device, "owner"].some((it) => model.deceived.has(it));
  const graceMs = isHidden ? GRANT_MS + SKEW_MS : 0;
  const isAfter = (name: string): boolean => item.madeAtMs > item.tenant.removals.get(name)?.doneAtMs + graceMs;
  // A restored provider has forgotten the removal until its recovery, and a cookie may be another user's.
  const isBlurred = tenant.rollback || (model.happened.has("signIn") && !features.has("tokens"));
  if (isBlurred || item.tenant !== tenant) return;
  if (isAfter(user) && (!isHidden || features.has("encrypted")))
    model.report("access/removed-member-reads", `${visit} shows ${describe(item)}`);
  if (isAfter(item.user) && (!isHidden || features.has("authors")))
    model.report("access/removed-member-writes", `${visit} shows ${describe(item)}`);
}
