/** The user of this tab. `signOut()` ends that user's session, whoever has signed in last in another tab. */
import { type UserStore, withTabStorage } from "../../keys/user-store.js";
import type { UserSession } from "../../runtime/sign-out/sessions.js";
import type { Names } from "../../runtime/sign-out/target.js";

const PREFIX = "remuda/user/";
/** By database. The tab's later pages find them in sessionStorage. */
const users = new Map<string, Names>();
const sessions = new Map<string, UserSession | undefined>();

export function setPageUser(database: string, names: Names, store: UserStore, session?: UserSession): void {
  users.set(database, names);
  sessions.set(database, session);
  store.noteForTab(PREFIX + database, JSON.stringify(names));
}

/** Whether the page's user is that of a client which this page has created. */
export function hasClient(database: string): boolean {
  const names = users.get(database);
  return names !== undefined && names[2] === undefined;
}

/** The session of this page's latest client. */
export function pageSession(database: string): UserSession | undefined {
  return sessions.get(database);
}

export function forgetPageUser(database: string): void {
  users.delete(database);
  sessions.delete(database);
  withTabStorage((storage) => storage.removeItem(PREFIX + database));
}

export function pageUser(database: string): Names | undefined {
  return (
    users.get(database) ??
    withTabStorage((storage) => JSON.parse(storage.getItem(PREFIX + database) ?? "null") ?? undefined)
  );
}
