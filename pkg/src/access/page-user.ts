/** The user of this tab. `signOut()` ends that user's session, whoever has signed in last in another tab. */
import { type UserStore, withTabStorage } from "../keys/user-store.js";

/**
 * The name of a client's keys, and the name of its data. That is null if the endpoint has refused a visitor without naming them.
 * After such a refusal, the user of the tab's earlier page is doubted.
 */
type Names = [keyName: string, user: string | null, isDoubted?: boolean];

const PREFIX = "remuda/user/";
/** By database. The tab's later pages find them in sessionStorage. */
const users = new Map<string, Names>();

export function setPageUser(database: string, names: Names, store: UserStore): void {
  users.set(database, names);
  store.noteForTab(PREFIX + database, JSON.stringify(names));
}

/** Whether the page's user is that of a client which this page has created. */
export function hasClient(database: string): boolean {
  const names = users.get(database);
  return names !== undefined && names[2] === undefined;
}

export function forgetPageUser(database: string): void {
  users.delete(database);
  withTabStorage((storage) => storage.removeItem(PREFIX + database));
}

export function pageUser(database: string): Names | undefined {
  return (
    users.get(database) ??
    withTabStorage((storage) => JSON.parse(storage.getItem(PREFIX + database) ?? "null") ?? undefined)
  );
}
