/** Check 2: `synced`, `proven` and "Saved" are true at every moment at which a page can read them. */
import { isOwed, mayBeAnothers, mustBeAbsent, waitsForLostText } from "../excuses.js";
import { describe, type Item, type Place } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { confirmDurable } from "./log.js";

const covers = (end: Place, place: Place): boolean =>
  end.stream === place.stream &&
  (end.brokerEpoch > place.brokerEpoch || (end.brokerEpoch === place.brokerEpoch && end.sequence >= place.sequence));

/** Whether a document with these texts has the effect of an edit. Once an edit is reversed, either state is right. */
export function reflects(texts: Set<string>, { text, reversal, isReversed }: Item): boolean {
  return Boolean(isReversed) || texts.has(reversal?.word ?? text) !== Boolean(reversal?.isDeletion);
}

export function checkDocument(stage: Stage, visit: Visit): void {
  const [{ model }, { page, tenant, edits, device }] = [stage, visit];
  if (visit.error || model.had("restore", tenant.name, Infinity)) return;
  const isSaved = page.synced && page.pendingDurable === 0;
  const lacking: Item[] = [];
  const unplaced: Item[] = [];
  for (const item of model.of(tenant, "edit")) {
    if (mustBeAbsent(item)) continue;
    if (!reflects(edits, item)) {
      if (item.durableAtMs && isOwed(stage, item) && !waitsForLostText(stage, visit, item)) lacking.push(item);
      continue;
    }
    if (isSaved && !item.isConfirmed && item.device === device && item.user === visit.user)
      checkSaved(stage, visit, item);
    if (item.durableAtMs && !item.place && !item.reversal) unplaced.push(item);
  }
  if (unplaced.length > 0 && !model.had("lie", device)) notePlaces(visit, unplaced);
  if (lacking.length > 0) checkCompleteness(stage, visit, lacking);
}

function notePlaces(visit: Visit, items: Item[]): void {
  const { page } = visit;
  // During a catch-up, `durableDoc` has records beyond `durable`.
  if (!page.durable || page.completeness === "indexed") return;
  const verified = page.durableDoc.getMap();
  for (const item of items) if (verified.has(item.text)) item.place = visit.place;
}

/** A verified edit can still wait for another member's text that it builds on. */
function hasVerified({ page: { durableDoc } }: Visit, { text }: Item): boolean {
  if (durableDoc.getMap().has(text) || durableDoc.getText("text").toString().includes(text)) return true;
  return Buffer.from(durableDoc.store.pendingStructs?.update ?? []).includes(text);
}

/** A page says "Saved", and shows an edit of its user and device that no page has called durable yet. */
function checkSaved(stage: Stage, visit: Visit, item: Item): void {
  const [{ model }, { device, page }] = [stage, visit];
  const isOwn = item.page === visit;
  if (!isOwn && (item.reversal || item.isReversed)) return;
  if (isOwn || hasVerified(visit, item)) confirmDurable(stage, device, item);
  else if (model.had("lie", device, item.madeAtMs)) model.excuse("writer-deceived", item);
  // The edit's page started as the device's last user, so this page gets the edit as that user's record.
  else if (mayBeAnothers(stage, item) && (item.page as Visit).client?.session.user !== page.remuda.session.user)
    model.excuse("held-on-shared-device", item);
  else model.report("assurances/saved-without-other-tab", `${visit} says "Saved" over unsent ${describe(item)}`);
}

function checkCompleteness({ model }: Stage, visit: Visit, lacking: Item[]): void {
  const { page, tenant, edits, device } = visit;
  // Until it has synced, a page shows the stored copy. An earlier page may have taken that from a false snapshot.
  const loadedAtMs = page.synced ? visit.openedAtMs : visit.firstSeenAtMs;
  const report = (symptom: string, state: string, item: Item): void => {
    if (model.had("fork", device)) model.excuse("reader-forked", item);
    else if (model.had("overwrite", tenant.name, loadedAtMs)) model.excuse("false-snapshot", item);
    else model.report(symptom, `${visit} ${state} without ${describe(item)}`);
  };
  const earlier = lacking.find((item) => item.durableAtMs < visit.openedAtMs);
  if (earlier && page.synced)
    if (model.had("lie", device, earlier.durableAtMs))
      // A provider can withhold the latest records, and its index can leave out others until they are proven.
      model.excuse("reader-deceived", earlier);
    else report("assurances/synced-without-edit", "is synced", earlier);
  if (page.completeness !== "proven") return;
  const end = visit.place;
  if (!end && earlier && edits.size === 0)
    if (model.had("false-range", device, visit.openedAtMs))
      // A provider that withholds every batch, also from the proof, looks like a new stream.
      model.excuse("reader-deceived", earlier);
    else report("assurances/proven-unread", "has read nothing, and is proven", earlier);
  const covered = end && lacking.find(({ place }) => place && covers(end, place));
  if (covered && !model.falseCheckpoints.has(page.evidence))
    report("assurances/proven-without-edit", "is proven", covered);
}
