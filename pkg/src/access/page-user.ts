/** The user of this tab. `signOut()` ends that user's session, whoever has signed in last in another tab. */
import { type UserStore, withTabStorage } from "../keys/user-store.js";

/** The name of a client's keys, and the name of its data. */
type Names = [keyName: string, user: string];

const PREFIX = "remuda/user/";
/** By database. The tab's later pages find them in sessionStorage. */
const users = new Map<string, Names>();

export function setPageUser(database: string, names: Names, store: UserStore): void {
  users.set(database, names);
  store.noteForTab(PREFIX + database, JSON.stringify(names));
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
