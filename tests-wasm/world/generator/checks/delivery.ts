/** Check 1: whatever was shown as saved or durable reaches every entitled reader, once and in order, or that reader is told of a gap. */
import { describe, type Item } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";

/** Whether `first` must precede `second`: it was durable before the other was made, or the same outbox had it first. */
function precedes(first: Item, second: Item): boolean {
  const isSameOutbox = first.isHeld
    ? first.page === second.page
    : first.device === second.device && first.user === second.user;
  return first.durableAtMs < second.madeAtMs || (isSameOutbox && first.storedAtMs < second.madeAtMs);
}

/** Whether a reader that lacks the item has been told why. */
export function isExcused({ model }: Stage, visit: Visit, item: Item): boolean {
  const { tenant } = visit;
  const hasGap = tenant.mayHaveGap && visit.skipped.some(({ reason }) => reason === "gap");
  // A copy has only the retained records, and tells the owner instead.
  if (item.mayExpire && (hasGap || tenant.copies > 0 || !item.durableAtMs || visit.options.from === "last"))
    return true;
  return model.deceived.has(visit.device) && visit.skipped.some(({ reason }) => reason !== "gap");
}

export function checkChat(stage: Stage, visit: Visit): void {
  const { model, features } = stage;
  if (model.split.has(visit.device)) return;
  const isEntitled = !visit.tenant.restricted.has(visit.user) && !visit.tenant.rollback;
  if (isEntitled && model.deceived.size === 0 && visit.skipped.some(({ reason }) => reason === "sealed"))
    model.report("delivery/sealed", `${visit} skips a message for lack of its key`);
  const shown = visit.messages.flatMap(({ data }) => model.items.get(data) ?? []);
  // Without authors, a member or the provider can repeat a record.
  const mayRepeat = !features.has("authors") && (model.happened.has("repeat") || model.deceived.size > 0);
  const hasMoveGap = visit.tenant.copies > 0 && visit.skipped.some(({ reason }) => reason === "gap");
  const again = shown.find((item, at) => shown.indexOf(item) < at);
  if (again && !mayRepeat && !hasMoveGap) model.report("delivery/twice", `${visit} shows ${describe(again)} twice`);
  if (again || mayRepeat) return;

  const knowsStart = visit.options.from === "start";
  // A reader that lacks the original takes a repeat for a late message. `access.ts` checks its date.
  const hasPlace = (item: Item): boolean => !item.isRepeated || (knowsStart && !item.mayExpire);
  const owed = model.of(visit.tenant, "message").filter((item) => model.isOwed(item) && hasPlace(item));
  const list = shown.filter((item) => owed.includes(item));
  for (const [at, item] of list.entries()) {
    const overtaken = list.slice(at + 1).find((later) => precedes(later, item));
    if (overtaken) model.report("delivery/order", `${visit} shows ${describe(item)} before ${describe(overtaken)}`);
  }
  for (const item of owed) {
    if (!item.durableAtMs || shown.includes(item) || isExcused(stage, visit, item)) continue;
    const isInside = (knowsStart || list.some((it) => precedes(it, item))) && list.some((it) => precedes(item, it));
    if (isInside) model.report("delivery/hole", `${visit} passes over ${describe(item)}`);
  }
}

/** A gap that no expiry or restore explains must come with a failure. `onSkip` alone is optional, so it tells nobody. */
export function checkGaps({ model }: Stage, visit: Visit): void {
  const { tenant, skipped, failures } = visit;
  if (tenant.mayHaveGap || tenant.deletion || !skipped.some(({ reason }) => reason === "gap")) return;
  if (tenant.copies > 4 || model.split.has(visit.device)) return;
  if (failures.every((code) => /^transport\/|cursor-too-old/.test(code)))
    model.report("delivery/false-gap", `${visit} skips a gap, although nothing can have expired`);
}

/** The owed items of a kind that a page lacks. With `onlyDurable`, it ignores those that may still wait on another device. */
export function missingFrom(stage: Stage, visit: Visit, onlyDurable: boolean): Item[] {
  const { model } = stage;
  const { tenant, messages, edits, options } = visit;
  const shown = messages.flatMap(({ data }) => model.items.get(data) ?? []);
  // A chat that opens at its last two messages lacks those before them.
  const isInView = (item: Item): boolean =>
    options.from === "start" ||
    (item.user === "witness" && (shown.length < 2 || shown.some((it) => precedes(it, item))));
  const moved = Object.values(model.tenants).filter(({ documentMove: it }) => it?.doneAtMs && it.to === tenant);
  const all = [...model.of(tenant), ...(tenant.documentDeletion ? [] : moved.flatMap((it) => model.of(it, "edit")))];
  return all.filter((item) => {
    if (!model.isOwed(item) || ((onlyDurable || item.tenant !== tenant) && !item.durableAtMs)) return false;
    // A restore can undo a move.
    if (item.kind === "edit") return !edits.has(item.text) && (item.tenant === tenant || !tenant.rollback);
    return item.kind === "message" && !shown.includes(item) && isInView(item) && !isExcused(stage, visit, item);
  });
}
