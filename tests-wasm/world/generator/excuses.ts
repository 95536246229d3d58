/**
 * Every reason why an item may not reach a reader. Each one concerns one device, one item and one interval.
 * `Model.excuse` counts an excuse when it stops a report.
 */
import { DAY_MS, type Item } from "./model.js";
import type { Stage } from "./stage.js";
import type { Visit } from "./visit.js";
import { includes, missingBases } from "./yjs-ids.js";

/** The failures that tell a page that its provider may be dishonest. */
export const ACCUSATION =
  /^(verify\/(?!key-unresolved)|evidence\/|protocol\/)|^client\/(unexplained-gap|position-rolled-back)$/;

/** Whether the item was deleted, is too large, or its signer had no right to write it. Other checks demand its absence. */
export const mustBeAbsent = ({ isUnauthorized, isOversized, deletion, kind, tenant }: Item): boolean =>
  Boolean(isUnauthorized || isOversized || deletion || tenant.deletion || (kind === "edit" && tenant.documentDeletion));

/** Whether the provider has logged the item, or its page was told that it is stored and will be sent. */
export const isPromised = (item: Item): boolean =>
  !mustBeAbsent(item) &&
  (item.durableAtMs !== undefined || (item.storedAtMs !== undefined && !item.refusal && !item.isDismissed));

/** Whether the item's page could not know its user, on a device that users share. */
export const mayBeAnothers = ({ model }: Stage, { isHeld, device }: Item): boolean =>
  Boolean(isHeld) && model.had("sign-in", device);

/** `MECHANISMS.md`: both backups are from before the device's first visit to the stream, and it wrote before the recovery. */
export function isUncertified({ model, site }: Stage, { tenant, records, device, user }: Item): boolean {
  const seat = `${user} on ${device}`;
  return tenant.restores.some(({ fromMs, toMs, knownUntilMs }) => {
    const written = records.filter(({ from, atMs }) => from === device && fromMs <= atMs && atMs <= toMs);
    // A sign-out deletes the device's key.
    const hasNewKey = model.had("sign-out", seat, knownUntilMs);
    return written.some(({ stream }) => hasNewKey || site.firstAnswersMs.get(`${seat}/${stream}`) >= knownUntilMs);
  });
}

/** Why a promised item may reach no reader at all. */
export function lossOf(stage: Stage, item: Item): string | undefined {
  if (item.loss || item.durableAtMs !== undefined) return item.loss;
  const [{ model }, { tenant, user, device, madeAtMs }] = [stage, item];
  if (model.had("sign-out", `${user} on ${device}`, madeAtMs)) return "unsent-at-sign-out";
  if (model.had("removal", tenant.member(user), madeAtMs)) return "unsent-at-removal";
  if (model.had("demotion", tenant.member(user), madeAtMs)) return "unsent-at-demotion";
  if (item.kind === "edit" && tenant.documentMove) return "unsent-at-move";
  if (mayBeAnothers(stage, item)) return "held-on-shared-device";
  // A provider can sign for a write that it never logs, or keep it in a second history.
  if (model.had("lie", device, madeAtMs)) return "writer-deceived";
  return undefined;
}

/** An append whose outcome has stayed unknown for a day, or for the retention, fails. If its page has closed, only the outbox tells the user. */
export async function noteExpiredRetries({ model, world }: Stage, { client, error }: Visit): Promise<void> {
  for await (const { failure, payload } of client && !error ? client.outbox() : []) {
    const isFast = failure?.code === "outbox/outcome-unknown";
    if (!isFast && failure?.code !== "provider/idempotency-expired") continue;
    for (const item of model.items.values()) {
      const limitMs = isFast ? Math.min(DAY_MS, item.tenant.retentionMs) : DAY_MS;
      if (!item.durableAtMs && world.now - item.madeAtMs > limitMs && Buffer.from(payload ?? []).includes(item.text))
        item.loss ??= "outcome-unknown-for-a-day";
    }
  }
}

/**
 * A lane waits for the checkpoint of an acknowledged append, and none comes for an append of a second history.
 * The later appends must still be queued. They go out after a recovery, which `tests/recovery-clients.test.ts` shows.
 */
export async function noteForkedLanes({ model }: Stage, { client, error, device }: Visit): Promise<void> {
  if (!client || error || !model.had("fork", device)) return;
  const epochs = client.status.subscriptions.flatMap(({ boundary }) => boundary?.brokerEpoch ?? []);
  const forkedLanes = new Set<string>();
  for await (const { state, record, lane, payload } of client.outbox()) {
    const isAhead = state === "provisional" && epochs.some((epoch) => epoch < record.brokerEpoch);
    if (isAhead) forkedLanes.add(lane);
    if (state !== "queued" || !forkedLanes.has(lane)) continue;
    for (const item of model.items.values())
      if (Buffer.from(payload ?? []).includes(item.text)) item.loss ??= "queued-behind-second-history";
  }
}

/** Whether every entitled reader must get the item in the end. */
export const isOwed = (stage: Stage, item: Item): boolean => isPromised(item) && !lossOf(stage, item);

/** Why one reader may lack a logged message. Except after a fork, the reader or the owner has been told. */
function reasonOf({ model }: Stage, visit: Visit, item: Item): string | undefined {
  const { skipped, device, tenant, failures } = visit;
  const hasGap = skipped.some(({ reason }) => reason === "gap");
  // A copy has only the retained records, and tells the owner instead.
  const isCopied = model.had("copy", tenant.name, item.durableAtMs);
  if (item.mayExpire && (hasGap || isCopied || visit.options.from === "last")) return "expired";
  if (item.mayExpireEarly && (isCopied || failures.some((code) => ACCUSATION.test(code)))) return "expired-early";
  if (model.had("fork", device)) return "reader-forked";
  const isSkipped = skipped.some(({ reason }) => reason !== "gap");
  return isSkipped && model.had("lie", device, item.madeAtMs) ? "reader-deceived" : undefined;
}

/**
 * Yjs holds an edit back until it has the text beside it. A restore can lose that text until its browser returns.
 * The reader must have the edit among its waiting content, and lack only lost text for it.
 */
export function waitsForLostText({ model }: Stage, visit: Visit, item: Item): boolean {
  const bases = item.ids ? missingBases(visit, item.ids) : [];
  if (bases.length === 0) return false;
  const isLost = ({ durableAtMs, records }: Item): boolean =>
    durableAtMs === undefined && records.some((record) => record.isLost);
  const lost = model.of(item.tenant, "edit").filter(isLost);
  const lacksOnlyLost = bases.every((base) => lost.some(({ ids }) => ids && includes(ids, base)));
  return lacksOnlyLost && model.excuse("waits-for-lost-text", item);
}

/** Whether a reader that lacks a promised item is excused. */
export function mayLack(stage: Stage, visit: Visit, item: Item): boolean {
  const reason = lossOf(stage, item) ?? (item.kind === "edit" ? undefined : reasonOf(stage, visit, item));
  return reason === undefined ? waitsForLostText(stage, visit, item) : stage.model.excuse(reason, item);
}
