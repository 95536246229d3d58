/** Check 3: nobody reads or writes as another user or in another tenant. A removed member reads nothing later. */
import { isUncertified, mayBeAnothers } from "../excuses.js";
import { describe, type Item } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { wasDisturbed } from "./calls.js";
import { follows } from "./log.js";

/** A page's clock and the date of its message may differ by the time that an append takes. */
const DATE_TOLERANCE_MS = 1_000;

const mayLackAuthor = (stage: Stage, item: Item): boolean =>
  isUncertified(stage, item) && stage.model.excuse("certificate-in-no-backup", item);

export function checkAccess(stage: Stage, visit: Visit): void {
  const { model, features } = stage;
  const uncertifiedVerdict = features.has("fast") ? "unknown-key" : "relayed";
  for (const { data, author, createdAt, record } of visit.messages) {
    const item = model.items.get(data);
    // Without authors or encryption, a provider can invent a record.
    if (!item && (author || !(model.had("lie", visit.device) && model.excuse("reader-deceived", visit))))
      model.report("access/invented", `${visit} shows ${JSON.stringify(data)}`);
    if (!item) continue;
    if (item.messageId && record.messageId !== item.messageId && !model.had("lie", visit.device))
      model.report("access/wrong-message-id", `${visit} shows ${describe(item)} as ${record.messageId}`);
    // A reader needs the endpoint for a certificate that it has not seen.
    const lacksCertificate = record.authorship === "unchecked" && wasDisturbed(stage, visit, visit.openedAtMs);
    checkReader(stage, visit, item, lacksCertificate);
    checkAuthor(stage, visit, item, author);
    if (author) checkDate(stage, visit, item, Number(createdAt));
    else if (
      features.has("authors") &&
      item.page &&
      !item.isRepeated &&
      !lacksCertificate &&
      !(record.authorship === uncertifiedVerdict && mayLackAuthor(stage, item)) &&
      !model.had("lie", visit.device)
    )
      model.report("access/author-missing", `${visit} shows ${describe(item)} without its author`);
  }
  for (const text of visit.edits) {
    const item = model.items.get(text);
    if (!item) continue;
    checkReader(stage, visit, item);
    const id = features.has("authors") && item.device !== "owner" && visit.page.doc.getMap()._map.get(text)?.id;
    checkAuthor(stage, visit, item, id ? visit.page.authorOf(id)?.user : null);
  }
}

/** A signed date lies within its `append`, whatever the provider's clock says and however often the record is copied. */
function checkDate({ model }: Stage, visit: Visit, item: Item, dateMs: number): void {
  const errorMs = Math.max(item.madeAtMs - dateMs, dateMs - (item.storedAtMs ?? Infinity));
  if (errorMs > DATE_TOLERANCE_MS && !model.had("clock", item.device))
    model.report("access/wrong-date", `${visit} shows ${describe(item)} with a date that is ${errorMs} ms off`);
}

function checkAuthor(stage: Stage, visit: Visit, item: Item, author: string | null): void {
  if (!author || author === item.user) return;
  stage.model.report("access/wrong-author", `${visit} has ${describe(item)} as by ${author}`);
}

function checkReader(stage: Stage, visit: Visit, item: Item, isUnchecked = false): void {
  const [{ model, features }, { tenant, user, device }] = [stage, visit];
  if (item.tenant !== tenant && (item.kind !== "edit" || item.tenant.documentMove?.to !== tenant))
    model.report("access/other-tenant", `${visit} shows ${describe(item)} of ${item.tenant.name}`);
  if (item.isUnauthorized && !mayMissDemotion(stage, visit, item))
    if (isUnchecked) model.excuse("shown-as-unchecked", item);
    else model.report("access/unauthorized-write", `${visit} shows ${describe(item)}`);
  if (item.device === device || item.tenant !== tenant) return;

  // A provider can go on serving an unencrypted stream, and can take the records of anybody if there are no authors.
  const isServed = !features.has("encrypted") && model.had("lie", device, item.madeAtMs);
  // A page that started without the endpoint shows the data of the device's last user.
  const isAnothers = !visit.isConfirmed && model.had("sign-in", device);
  if (follows(stage, tenant.removals.get(user), item, device))
    if (isServed || isAnothers) model.excuse(isServed ? "reader-deceived" : "held-on-shared-device", item);
    else model.report("access/removed-member-reads", `${visit} shows ${describe(item)}`);
  const isTaken = !features.has("authors") && model.had("lie", device, item.madeAtMs);
  if (follows(stage, tenant.removals.get(item.user), item, device))
    if (isTaken || mayBeAnothers(stage, item))
      model.excuse(isTaken ? "reader-deceived" : "held-on-shared-device", item);
    else model.report("access/removed-member-writes", `${visit} shows ${describe(item)}`);
}

/** A provider can hide a revocation from the reader or the owner, and a restore can lose its place. */
function mayMissDemotion({ model }: Stage, { device }: Visit, item: Item): boolean {
  const sinceMs = item.tenant.demotions.get(item.user)?.startedAtMs ?? Infinity;
  if (model.had("lie", device, sinceMs) || model.had("lie", "owner", sinceMs))
    return model.excuse("decision-hidden", item);
  return model.had("restore", item.tenant.name, sinceMs) && model.excuse("decision-during-restore", item);
}
