/** Checks 1 and 3 against the provider's log: what a page calls durable is there, once, and nothing else gets in. */
import { mayBeAnothers } from "../excuses.js";
import { type LogRecord, textsUnder } from "../ledger.js";
import { type Decision, describe, GRANT_MS, type Item, type Tenant } from "../model.js";
import type { Stage } from "../stage.js";

/** Providers allow this much difference between clocks. */
const SKEW_MS = 60_000;

/** A machine has been told that the item is durable. */
export function confirmDurable({ model, world }: Stage, device: string, item: Item): void {
  const isDeceived = model.had("lie", device, item.madeAtMs);
  item.isConfirmed = true;
  if (item.kind === "file" || item.reversal) {
    if (!isDeceived && !model.had("restore", item.tenant.name, item.madeAtMs)) item.durableAtMs ??= world.now;
    return;
  }
  if (model.hasTakenIds(item)) item.durableAtMs ??= item.records.findLast(({ isLost }) => !isLost)?.atMs;
  // Yjs drops the text of a word that is deleted before it is sent.
  if (item.records.length > 0 || item.isReversed) return;
  if (isDeceived) model.excuse("writer-deceived", item);
  else model.report(`log/durable-${item.kind}-not-logged`, `${device} has ${describe(item)} as durable`);
}

/** Whether the decision was in force when the item was made. A provider can hide it from a machine until the grants expire. */
export function follows({ model }: Stage, decision: Decision | undefined, item: Item, reader = item.device): boolean {
  if (!(item.madeAtMs > decision?.doneAtMs)) return false;
  // A restored provider has forgotten the decision until its recovery.
  if (
    item.tenant.restores.some(
      ({ fromMs, toMs }) => decision.doneAtMs < toMs && item.durableAtMs >= fromMs && item.madeAtMs <= toMs,
    )
  )
    return !model.excuse("decision-during-restore", item);
  const isHidden = [reader, item.device, "owner"].some((it) => model.had("lie", it, decision.startedAtMs));
  return !(isHidden && item.madeAtMs < decision.doneAtMs + GRANT_MS + SKEW_MS && model.excuse("decision-hidden", item));
}

/** Whether the writer had looked for the item's copy before `repeat`. Its later messages reach a successor only after that search. */
function hasSearched({ model }: Stage, item: Item, repeat: LogRecord): boolean {
  const sent = item.records.findLast((it) => it !== repeat && it.from === item.device);
  return model
    .of(item.tenant, "message")
    .filter(({ user, madeAtMs }) => user === item.user && madeAtMs > item.madeAtMs)
    .flatMap(({ records }) => records)
    .some(({ from, stream, atMs }) => from === item.device && stream !== sent.stream && atMs > sent.atMs);
}

export function checkRecord(stage: Stage, record: LogRecord): void {
  for (const item of record.items) {
    const { tenant, user } = item;
    const first = item.records.find((it) => it !== record && it.from === record.from && !it.isLost);
    if (first && stage.features.has("fast")) item.isRetriedLate ||= item.mayExpireEarly;
    // A successor knows an earlier append only by its copy, which can expire before the writer looks for it.
    if (first && first.stream !== record.stream && record.from === item.device && !hasSearched(stage, item, record))
      item.isRetriedLate ||= item.mayExpire || item.mayExpireEarly;
    if (item.isUnauthorized || item.isRepeated || item.records.length > 1) continue;
    for (const [whose, decision] of Object.entries({ removed: tenant.removals, viewer: tenant.demotions }))
      if (
        follows(stage, decision.get(user), item) &&
        !(mayBeAnothers(stage, item) && stage.model.excuse("held-on-shared-device", item))
      )
        stage.model.report(`log/${whose}-member-writes`, `the provider has logged ${describe(item)}`);
    if (stage.features.has("encrypted")) tryKeys(stage, tenant, record, item);
  }
}

/** Each removed member tries every key that the endpoint has ever given to it. So does a device from before a revocation. */
function tryKeys(stage: Stage, tenant: Tenant, record: LogRecord, item: Item): void {
  const opens = (key: string): boolean => textsUnder(Buffer.from(key, "hex"), record).length > 0;
  for (const [revocation, keys] of tenant.revocations)
    if (keys.some(opens) && follows(stage, revocation, item))
      stage.model.report("log/lost-devices-key-opens", `a revoked key opens ${describe(item)}`);
  for (const [user, removal] of tenant.removals) {
    if ([...(stage.site.keysGiven.get(user) ?? [])].some(opens) && follows(stage, removal, item))
      stage.model.report("log/removed-members-key-opens", `a key of ${user} opens ${describe(item)}`);
  }
}

/** Runs at the end, when every place is known. An edit may repeat, because Yjs ignores the copy. */
export function checkLog({ model }: Stage): void {
  for (const item of model.items.values()) {
    if (item.kind === "edit" || item.isRepeated) continue;
    if (item.isRetriedLate && model.excuse("retried-after-expiry", item)) continue;
    const records = item.records.filter(({ place, isLost }) => place && !isLost);
    const copy = records.find((it) => records.some(({ stream, place }) => stream === it.stream && place < it.place));
    const sender = copy && (/^(server|command)/.test(copy.from) ? "owner" : item.device);
    if (copy && !(model.had("lie", sender, item.madeAtMs) && model.excuse("writer-deceived", item)))
      model.report(`log/${item.kind}-twice`, `${copy.from} has appended ${describe(item)} again`);
    // After these codes the manual lets a program append the record again.
    const isFinal = /^provider\/(?!stream-|idempotency-)|^outbox\/withdrawn$/.test(item.refusal ?? "");
    if (
      isFinal &&
      records.length > 0 &&
      !(model.had("lie", item.device, item.madeAtMs) && model.excuse("writer-deceived", item))
    )
      model.report(`log/refused-but-logged:${item.refusal}`, describe(item));
  }
}
