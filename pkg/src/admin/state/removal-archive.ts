/**
 * Stores a stream's finished removals in pages: the removed members, and the places of removals and revocations.
 *
 * Every admission needs them, so `StateFile` joins them into each state that it reads, and no other code sees a page.
 * A page has entries by their index in the list, and overrides the earlier pages. The state's own entries fill the other indexes.
 */
import { type PageStore, readPage, writePage } from "./pages.js";
import type { StreamState } from "./state.js";

/** A page is written once the state has this many finished entries of its own. A removal has up to three. */
const MAX_OWN_ENTRIES = 9;
/** This many small pages become one, so that a new process needs few reads. */
const PAGES_PER_MERGE = 16;

const LISTS = ["members", "removals", "revocations"] as const;

type Lists<T> = Record<(typeof LISTS)[number], T>;
type Entry = { isRemoved?: boolean; until?: string | null };

/** Null frees an index, as a readmission does. */
type Changes = [index: number, entry: Entry | null][];

interface Page extends Lists<Changes> {
  previous?: string | undefined;
  isMerged?: true;
}

/** The pages of one state, oldest first. */
export type RemovalPages = { key: string; page: Page }[];

/** A state as its entry has it. */
export type PagedState = StreamState & {
  /** The key of the last page. */
  removalsPage?: string;
};

export async function readRemovalPages(store: PageStore, { removalsPage }: PagedState): Promise<RemovalPages> {
  const pages: RemovalPages = [];
  for (let key = removalsPage; key; key = pages.at(-1)?.page.previous)
    pages.push({ key, page: await readPage<Page>(store, key, "removals") });
  return pages.reverse();
}

/** The state with its whole lists. */
export function joinRemovals({ removalsPage, ...state }: PagedState, pages: RemovalPages): StreamState {
  if (pages.length === 0) return state;
  const [own, archived] = [listsOf(state), structuredClone(entriesOf(pages))];
  const join = (list: keyof Lists<unknown>): Entry[] => {
    const length = own[list].length + archived[list].size;
    let next = 0;
    return Array.from({ length }, (_, index) => archived[list].get(index) ?? (own[list][next++] as Entry));
  };
  return withLists(state, byList(join));
}

/** The state without the entries that pages have. It stores a new page after `pages` if one is due. */
export async function splitRemovals(store: PageStore, state: StreamState, pages: RemovalPages): Promise<PagedState> {
  const lists = listsOf(state);
  const archived = entriesOf(pages);
  const changes = byList((list) => changesOf(lists[list], archived[list]));
  const isOutdated = LISTS.some((list) => changes[list].some(([index]) => archived[list].has(index)));
  const isLong = LISTS.reduce((count, list) => count + changes[list].length, 0) >= MAX_OWN_ENTRIES;
  const current = isOutdated || isLong ? await addPage(store, lists, pages) : pages;
  const last = current.at(-1);
  if (!last) return state;
  const paged = entriesOf(current);
  const own = byList((list) => lists[list].filter((_, index) => !paged[list].has(index)));
  return { ...withLists(state, own), removalsPage: last.key };
}

async function addPage(store: PageStore, lists: Lists<Entry[]>, pages: RemovalPages): Promise<RemovalPages> {
  const merged = pages.filter(({ page }) => page.isMerged);
  const isMerged = pages.length - merged.length + 1 >= PAGES_PER_MERGE;
  const earlier = isMerged ? merged : pages;
  const archived = entriesOf(earlier);
  const page: Page = {
    previous: earlier.at(-1)?.key,
    ...(isMerged && { isMerged }),
    ...byList((list) => changesOf(lists[list], archived[list])),
  };
  return [...earlier, { key: await writePage(store, page), page }];
}

/** The page that makes `archived` the finished entries of `list`. */
function changesOf(list: Entry[], archived: Map<number, Entry>): Changes {
  const changes: Changes = [];
  for (const [index, entry] of list.entries()) {
    const finished = isFinished(entry) ? entry : null;
    if (JSON.stringify(finished) !== JSON.stringify(archived.get(index) ?? null)) changes.push([index, finished]);
  }
  for (const index of archived.keys()) if (index >= list.length) changes.push([index, null]);
  return changes;
}

/** An admitted member changes with each device, and a removal until it has its place. */
function isFinished({ isRemoved, until }: Entry): boolean {
  return isRemoved !== false && until !== null;
}

function entriesOf(pages: RemovalPages): Lists<Map<number, Entry>> {
  return byList((list) => {
    const entries = new Map<number, Entry>();
    for (const [index, entry] of pages.flatMap(({ page }) => page[list])) {
      if (entry) entries.set(index, entry);
      else entries.delete(index);
    }
    return entries;
  });
}

function listsOf({ members, authors }: StreamState): Lists<Entry[]> {
  return { members, removals: authors?.removals ?? [], revocations: (authors?.revocations ?? []) as Entry[] };
}

function withLists(state: StreamState, { members, removals, revocations }: Lists<Entry[]>): StreamState {
  const authors = state.authors && { ...state.authors, removals, ...(state.authors.revocations && { revocations }) };
  return { ...state, members, ...(authors && { authors }) } as StreamState;
}

function byList<T>(compute: (list: keyof Lists<T>) => T): Lists<T> {
  return { members: compute("members"), removals: compute("removals"), revocations: compute("revocations") };
}
