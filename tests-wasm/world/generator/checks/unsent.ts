/** Check 1 before a sign-out: `countUnsent` gives the work that the model has on the device. */
import type { UnsentCounts } from "remuda";
import { mayBeAnothers } from "../excuses.js";
import type { Item } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { isDisturbed } from "./calls.js";

type Bounds = Record<keyof UnsentCounts, [least: number, most: number]>;

/** Each tenant has one document that users edit. */
function countOf(items: Item[]): UnsentCounts {
  const of = (...kinds: Item["kind"][]): Item[] => items.filter(({ kind }) => kinds.includes(kind));
  const documents = new Set(of("edit").map(({ tenant }) => tenant)).size;
  return { appends: of("message", "job", "packed").length, documents, files: of("file").length };
}

/**
 * The work that a device has left after the history. Call it while its pages are open.
 * The bounds differ only by items whose outcome the device may not have stored.
 */
export function unsentOn(stage: Stage, device: string, user: string): Bounds {
  const { model } = stage;
  const isWatching = (visit: Visit): boolean =>
    visit.device === device && visit.user === user && !isDisturbed(stage, visit, model.calmAtMs);
  const watchers = stage.visits.filter(isWatching);
  const watched = watchers.map(({ tenant }) => tenant);
  // The stored edit of a page that has ended stays until a later page has compared it with the log.
  const hasSettled = (visit: Visit, { kind, page, tenant, durableAtMs }: Item): boolean =>
    visit.tenant === tenant && (kind !== "edit" || page === visit || visit.openedAtMs > durableAtMs);
  const isSent = (item: Item): boolean =>
    item.durableAtMs !== undefined && watchers.some((it) => hasSettled(it, item)) && !model.had("lie", device);
  const isFailed = (item: Item): boolean =>
    Boolean(item.refusal?.startsWith("provider/")) &&
    item.kind !== "packed" &&
    item.user === user &&
    watched.includes(item.tenant) &&
    !item.isDismissed &&
    !mayBeAnothers(stage, item) &&
    !model.had("sign-out", `${user} on ${device}`, item.madeAtMs);
  const own = [...model.items.values()].filter((it) => it.device === device);
  const least = countOf(own.filter(isFailed));
  const most = countOf(own.filter((it) => !isSent(it) || it.refusal));
  return {
    appends: [least.appends, most.appends + (model.unfinishedAsides.get(device) ?? 0)],
    documents: [least.documents, most.documents],
    files: [least.files, most.files],
  };
}

/** `earlier` is the count before the page has stored `items` without a network. */
export function unsentAfter(earlier: UnsentCounts, items: Item[]): Bounds {
  const { appends, documents, files } = countOf(items);
  return {
    appends: [earlier.appends + appends, earlier.appends + appends],
    // The document may have had unsent edits already.
    documents: [Math.max(earlier.documents, documents), earlier.documents + documents],
    files: [earlier.files + files, earlier.files + files],
  };
}

export async function checkUnsent({ model }: Stage, visit: Visit, bounds: Bounds): Promise<UnsentCounts> {
  const counts = await visit.tab.imports.remuda.countUnsent();
  for (const [name, [least, most]] of Object.entries(bounds))
    if (counts[name] < least || counts[name] > most)
      model.report(`unsent/${name}`, `${visit} counts ${counts[name]}, not ${least} to ${most}`);
  return counts;
}
