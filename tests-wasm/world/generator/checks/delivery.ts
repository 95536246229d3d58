/** Check 1: every reader gets the provider's log, once and in its order, or is told of a gap. */
import { ACCUSATION, isPromised, mayBeAnothers, mayLack } from "../excuses.js";
import { logsBefore } from "../ledger.js";
import { describe, type Item } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { reflects } from "./assurances.js";

/** Why two pages of one user and device may not have shared a queue. Both reasons need a doubt about who wrote. */
function orderExcuseOf(stage: Stage, first: Item, second: Item): string | undefined {
  if (first.page === second.page) return undefined;
  if (first.isDisputed) return "waited-for-its-users-claim";
  return mayBeAnothers(stage, first) || mayBeAnothers(stage, second) ? "held-on-shared-device" : undefined;
}

/** Whether `first` must precede `second`: the log has it first, or one outbox had it first. */
function precedes(stage: Stage, first: Item, second: Item): boolean {
  if (first.durableAtMs < second.madeAtMs || logsBefore(first, second)) return true;
  const isSameOutbox = first.device === second.device && first.user === second.user;
  if (first.isUnordered || second.isUnordered) return false;
  if (!(isSameOutbox && first.storedAtMs < second.madeAtMs)) return false;
  const excuse = orderExcuseOf(stage, first, second);
  if (excuse && second.durableAtMs <= first.durableAtMs) stage.model.excuse(excuse, first);
  return !excuse;
}

const shownBy = ({ model }: Stage, { messages }: Visit): Item[] =>
  messages.flatMap(({ data }) => model.items.get(data) ?? []);

/** Why a reader may show a message twice. */
function repeatExcuseOf({ model, features }: Stage, visit: Visit, item: Item): string | undefined {
  if (model.had("fork", visit.device)) return "reader-forked";
  const hasGap = visit.skipped.some(({ reason }) => reason === "gap");
  if (hasGap && model.had("copy", visit.tenant.name, item.madeAtMs)) return "place-lost-in-copy";
  if (features.has("authors") && item.device !== "r") return undefined;
  if (item.isRepeated) return "repeated-without-authors";
  return [visit.device, item.device].some((it) => model.had("lie", it, item.madeAtMs)) ? "reader-deceived" : undefined;
}

export function checkChat(stage: Stage, visit: Visit): void {
  const [{ model }, { tenant, device }] = [stage, visit];
  const isSealed = visit.skipped.some(({ reason }) => reason === "sealed");
  if (isSealed && !model.had("removal", tenant.member(visit.user)))
    if (model.had("lie", device)) model.excuse("reader-deceived", visit);
    else model.report("delivery/sealed", `${visit} skips a message for lack of its key`);
  const shown = shownBy(stage, visit);
  for (const item of shown.filter((it, at) => shown.indexOf(it) < at)) {
    const excuse = repeatExcuseOf(stage, visit, item);
    if (excuse) model.excuse(excuse, item);
    else model.report("delivery/twice", `${visit} shows ${describe(item)} twice`);
  }

  // A reader that lacks the original takes a repeat for a late message. `access.ts` checks its date.
  const hasPlace = (item: Item): boolean =>
    !item.isRetriedLate && (!item.isRepeated || (visit.options.from === "start" && !item.mayExpire));
  const logged = model.of(tenant, "message").filter((it) => isPromised(it) && it.durableAtMs && hasPlace(it));
  const list = [...new Set(shown)].filter((item) => logged.includes(item));
  for (const [at, item] of list.entries()) {
    const overtaken = list.slice(at + 1).find((later) => precedes(stage, later, item));
    if (overtaken && !(model.had("fork", device) && model.excuse("reader-forked", item)))
      model.report("delivery/order", `${visit} shows ${describe(item)} before ${describe(overtaken)}`);
  }
  for (const item of logged) {
    if (shown.includes(item) || !list.some((it) => precedes(stage, item, it))) continue;
    const isAfterShown = visit.options.from === "start" || list.some((it) => precedes(stage, it, item));
    if ((isAfterShown || visit.hasReachedStart) && !mayLack(stage, visit, item))
      model.report(isAfterShown ? "delivery/hole" : "delivery/false-start", `${visit} passes over ${describe(item)}`);
  }
}

/** A gap that no expiry or restore explains must come with a failure. `onSkip` alone is optional, so it tells nobody. */
export function checkGaps({ model }: Stage, visit: Visit): void {
  const { tenant, skipped, failures, device } = visit;
  if (tenant.mayHaveGap || tenant.deletion || !skipped.some(({ reason }) => reason === "gap")) return;
  if (failures.some((code) => ACCUSATION.test(code))) return;
  if (model.had("fork", device)) model.excuse("reader-forked", visit);
  else if (model.had("restore", tenant.name, visit.firstSeenAtMs)) model.excuse("lost-in-restore", visit);
  else model.report("delivery/false-gap", `${visit} skips a gap, although nothing can have expired`);
}

/** The promised messages and edits that a page lacks, whether or not it is excused. */
export function lackedBy(stage: Stage, visit: Visit): Item[] {
  const [{ model }, { tenant, edits, options }] = [stage, visit];
  const shown = shownBy(stage, visit);
  // A chat that opens at its last two messages lacks those before them.
  const isInView = (item: Item): boolean =>
    options.from === "start" ||
    (item.user === "witness" && (shown.length < 2 || shown.some((it) => precedes(stage, it, item))));
  const moved = Object.values(model.tenants).filter(({ documentMove: it }) => it?.doneAtMs && it.to === tenant);
  const arrived = tenant.documentDeletion ? [] : moved.flatMap((it) => model.of(it, "edit"));
  return [...model.of(tenant), ...arrived.filter((it) => it.durableAtMs)].filter((item) => {
    if (!isPromised(item)) return false;
    if (item.kind === "edit") return !reflects(edits, item);
    return item.kind === "message" && !shown.includes(item) && isInView(item);
  });
}

/** The items that a page lacks without an excuse. With `onlyDurable`, it ignores those that may still wait on another device. */
export function missingFrom(stage: Stage, visit: Visit, onlyDurable: boolean): Item[] {
  const { model } = stage;
  return lackedBy(stage, visit).filter((item) => {
    if (onlyDurable && !item.durableAtMs) return false;
    const isMoveUndone =
      item.tenant !== visit.tenant && model.had("restore", visit.tenant.name, item.tenant.documentMove.startedAtMs);
    return isMoveUndone ? !model.excuse("lost-in-restore", item) : !mayLack(stage, visit, item);
  });
}
