/**
 * Entries of the state that hold the earlier part of a long list, so that a change does not rewrite it.
 *
 * A page never changes. Its key is its digest, and it names the page before it. Two states therefore never disagree
 * about a page, and a process can cache it. A page is stored before the state names it.
 */
import { adminError } from "../base/error.js";
import { sha256Hex } from "../base/keys.js";

const MAX_CACHED_CHARACTERS = 64 << 20;

export interface PageStore {
  entry<T>(key: string): Promise<T | null>;
  putEntry(key: string, text: string): Promise<void>;
}

const cache = { pages: new Map<string, object>(), characters: 0 };

/** Returns the page's key. */
export async function writePage(store: PageStore, page: object): Promise<string> {
  const text = JSON.stringify(page);
  const key = await sha256Hex(`remuda/state-page/v1\n${text}`);
  await store.putEntry(key, text);
  return key;
}

/** Callers share the result, and must not change it. Every page of this kind has the field `list`. */
export async function readPage<Page extends object>(
  store: PageStore,
  key: string,
  list: keyof Page & string,
): Promise<Page> {
  const cached = cache.pages.get(key);
  if (cached) return cached as Page;
  const page = await store.entry<Page>(key);
  if (!page?.[list]) throw adminError("admin/state", `it lacks the page ${key} of \`${list}\`; restore that entry`);
  if (cache.characters >= MAX_CACHED_CHARACTERS) Object.assign(cache, { pages: new Map(), characters: 0 });
  cache.pages.set(key, page);
  cache.characters += JSON.stringify(page).length;
  return page;
}
