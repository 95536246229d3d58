/** Where Yjs documents lie on a device. A sign-out needs this much of them. */
import { Database } from "../common/database.js";
import type { Profile } from "../common/profile.js";
import { withTabStorage } from "./user-store.js";

/** The owner of edits that were made before their connection said whose they are. */
export const UNCLAIMED = "?";
/** Starts the key of an edit that an unloading page has left in localStorage. */
export const CLEAR = "remuda/edits/";
/** Release 0.7.0 would take these for damaged updates and delete them, so they have another prefix. */
export const ENCRYPTED = "remuda/encrypted-edits/";
/** Starts the name of a key in sessionStorage. */
export const TAB_KEY = "remuda/edits-key/";

/** The ids under which a user's edits are filed before a client is open. Undefined stands for the pages with a cookie. */
export type Typists = (string | undefined)[];

const databases = new WeakMap<Profile, Database>();

export function documentDatabase(profile: Profile): Database {
  const database = databases.get(profile) ?? new Database("remuda-documents", "rows", profile);
  databases.set(profile, database);
  return database;
}

/** The ids of the rescued updates whose name starts with `name`. An id starts with the name. */
export function rescuedIds(name: string): string[] {
  return [...new Set([...idsUnder(CLEAR, name), ...idsUnder(ENCRYPTED, name)])];
}

export function idsUnder(prefix: string, name: string): string[] {
  const keys = Object.keys(globalThis.window?.localStorage ?? {});
  return keys.filter((key) => key.startsWith(prefix + name)).map((key) => key.slice(prefix.length));
}

export function removeRescued(id: string): void {
  const key = localStorage.getItem(ENCRYPTED + id)?.split(" ", 1)[0];
  for (const prefix of [CLEAR, ENCRYPTED]) localStorage.removeItem(prefix + id);
  if (key?.startsWith(TAB_KEY)) withTabStorage((storage) => storage.removeItem(key));
}

/**
 * The unclaimed edits of these typists, in localStorage and among the rows with `keys`.
 * `yjs/safety-net.ts` names them by a JSON list of the page's path, the room, the typist and the access endpoint.
 */
export function earlyEdits(
  keys: string[][],
  typists: Typists,
): { names: string[]; rows: string[][]; rescued: string[] } {
  const nameIn = (text = ""): string => text.slice(text.indexOf("["), text.lastIndexOf("]") + 1);
  const isOwn = (text: string | undefined): boolean => {
    const [, , typist] = JSON.parse(nameIn(text) || "[]");
    return typists.includes(typist ?? undefined);
  };
  const rows = keys.filter(([owner, , name]) => owner === UNCLAIMED && isOwn(name));
  const rescued = rescuedIds(UNCLAIMED).filter(isOwn);
  return { names: [...rows.map(([, , name]) => name), ...rescued].map(nameIn), rows, rescued };
}
