/** The earlier entries of a stream's lists of erasures lie in pages. Only the calls that need them read those. */
import { chunks } from "../base/each.js";
import {
  type ArchiveEnd,
  addErasures,
  dateDeletions,
  type ErasureCounts,
  type ErasureKind,
  type Erasures,
  KINDS,
  LISTS,
} from "./erasures.js";
import { readPage, writePage } from "./pages.js";
import type { StateFile, StreamState } from "./state.js";

/** A list is archived once the state has this many of its entries. */
const MAX_OWN_ENTRIES = 64;
const MAX_PAGE_ENTRIES = 1_024;

/** Entries of one list. */
interface Page extends Erasures {
  previous?: ArchiveEnd | undefined;
}

/** The entries of these lists in their order, without the first `after` of each. It reads only the pages that have some. */
export async function readErasures(
  file: StateFile,
  state: StreamState,
  kinds: readonly ErasureKind[] = KINDS,
  after: ErasureCounts = {},
): Promise<Erasures> {
  const erasures: Erasures = {};
  for (const kind of kinds) {
    const skipped = after[kind] ?? 0;
    const parts: Erasures[] = [state];
    let end = state.archived?.[kind];
    while (end && end.count > skipped) {
      const page: Page = await readPage<Page>(file, end.page, LISTS[kind]);
      parts.push(page);
      end = page.previous;
    }
    const entries = parts.reverse().flatMap((part): unknown[] => part[LISTS[kind]] ?? []);
    const wanted = entries.slice(skipped - (end?.count ?? 0));
    if (wanted.length === 0) continue;
    Object.assign(erasures, { [LISTS[kind]]: wanted });
    if (kind === "lanes") erasures.deletedAtMs = Object.assign({}, ...parts.map((part) => part.deletedAtMs).reverse());
  }
  return erasures;
}

/** The state with every entry in its own lists. It is as valid as the stored one. */
export async function withAllErasures(file: StateFile, stored?: StreamState): Promise<StreamState> {
  const state = stored ?? (await file.load());
  const { archived, ...own } = state;
  return archived ? { ...own, ...(await readErasures(file, state)) } : state;
}

export async function isLaneDeleted(file: StateFile, state: StreamState, lane: string): Promise<boolean> {
  const { deletedLanes = [] } = await readErasures(file, state, ["lanes"]);
  return deletedLanes.includes(lane);
}

/**
 * Stores new entries, and returns the state that has them. `check` may refuse the state.
 * A message or file that only a page has is stored again. That costs less than the search, and erases nothing more.
 */
export async function storeErasures(
  file: StateFile,
  erasures: Erasures,
  check?: (state: StreamState) => void,
): Promise<StreamState> {
  const added = await withoutDeleted(file, erasures);
  const state = await file.change((stored) => {
    check?.(stored);
    addErasures(stored, added);
    dateDeletions(stored, Date.now());
    return stored;
  });
  return archiveErasures(file, state);
}

/** A second entry would give a lane a second date. */
async function withoutDeleted(file: StateFile, erasures: Erasures): Promise<Erasures> {
  const { deletedLanes = [], deletedDocuments = [] } = erasures;
  if (deletedLanes.length + deletedDocuments.length === 0) return erasures;
  const known = await readErasures(file, await file.load(), ["lanes", "documents"]);
  const [lanes, names] = [new Set(known.deletedLanes), new Set(known.deletedDocuments)];
  return {
    ...erasures,
    deletedLanes: deletedLanes.filter((lane) => !lanes.has(lane)),
    deletedDocuments: deletedDocuments.filter((name) => !names.has(name)),
  };
}

/** Moves the long lists of `seen` into pages, and returns the state. Its deleted lanes must have their dates. */
export async function archiveErasures(file: StateFile, seen: StreamState): Promise<StreamState> {
  let state = seen;
  for (const kind of KINDS) {
    const list = LISTS[kind];
    const entries: unknown[] = seen[list] ?? [];
    if (entries.length < MAX_OWN_ENTRIES) continue;
    const start = seen.archived?.[kind];
    let end = start;
    for (const part of chunks(entries, MAX_PAGE_ENTRIES)) {
      const dates = kind === "lanes" && { deletedAtMs: datesOf(seen, part as string[]) };
      const page = await writePage(file, { previous: end, [list]: part, ...dates });
      end = { page, count: (end?.count ?? 0) + part.length };
    }
    state = await file.change((stored) => {
      // Another process has archived them meanwhile.
      if (stored.archived?.[kind]?.page !== start?.page) return stored;
      stored.archived = { ...stored.archived, [kind]: end };
      stored[list]?.splice(0, entries.length);
      if (kind === "lanes") stored.deletedAtMs = datesOf(stored, stored.deletedLanes ?? []);
      return stored;
    });
  }
  return state;
}

function datesOf({ deletedAtMs = {} }: Erasures, lanes: string[]): Record<string, number> {
  return Object.fromEntries(lanes.map((lane) => [lane, deletedAtMs[lane] as number]));
}
