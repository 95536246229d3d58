/** Check 2: `synced`, `proven` and "Saved" are true at every moment at which a page can read them. */
import { describe, type Item, type Place } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";

const covers = (end: Place, place: Place): boolean =>
  end.stream === place.stream &&
  (end.brokerEpoch > place.brokerEpoch || (end.brokerEpoch === place.brokerEpoch && end.sequence >= place.sequence));

export function checkDocument({ model }: Stage, visit: Visit): void {
  const { page, tenant, edits, device } = visit;
  if (visit.error || tenant.deletion || tenant.documentDeletion || model.split.has(device)) return;
  const isDeceived = model.deceived.has(device);
  const isSaved = page.synced && page.pendingDurable === 0;
  const lacking: Item[] = [];
  for (const item of model.of(tenant, "edit")) {
    if (!edits.has(item.text)) {
      if (item.durableAtMs && model.isOwed(item)) lacking.push(item);
      continue;
    }
    if (isSaved && visit.ownEdits.includes(item)) model.markDurable(item);
    if (item.place || isDeceived || tenant.rollback === "open") continue;
    if (page.durable && page.durableDoc.getMap().has(item.text)) item.place = visit.place;
    else if (isSaved && item.device === device && item.user === visit.user && !item.durableAtMs)
      model.report("assurances/saved-without-other-tab", `${visit} says "Saved" over unsent ${describe(item)}`);
  }
  if (lacking.length === 0 || tenant.rollback === "open") return;

  const earlier = lacking.find((item) => item.durableAtMs < visit.openedAtMs);
  // A provider can withhold the latest records.
  if (earlier && page.synced && !isDeceived)
    model.report("assurances/synced-without-edit", `${visit} is synced without ${describe(earlier)}`);
  if (page.completeness !== "proven") return;
  const end = visit.place;
  if (!end && earlier && edits.size === 0)
    model.report("assurances/proven-unread", `${visit} has read nothing, and is proven without ${describe(earlier)}`);
  const covered = end && lacking.find(({ place }) => place && covers(end, place));
  if (covered && !model.falseCheckpoints.has(page.evidence))
    model.report("assurances/proven-without-edit", `${visit} is proven without ${describe(covered)}`);
}
