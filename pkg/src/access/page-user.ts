/** The user of this tab. `signOut()` ends that user's session, whoever has signed in last in another tab. */

/** The name of a client's keys, and the name of its data. */
type Names = [keyName: string, user: string];

const PREFIX = "remuda/user/";
/** By database. The tab's later pages find them in sessionStorage. */
const users = new Map<string, Names>();

export function setPageUser(database: string, names: Names | null, isDurable = true): void {
  if (names) users.set(database, names);
  else users.delete(database);
  withStorage((storage) =>
    names && isDurable
      ? storage.setItem(PREFIX + database, JSON.stringify(names))
      : storage.removeItem(PREFIX + database),
  );
}

export function pageUser(database: string): Names | undefined {
  return (
    users.get(database) ??
    withStorage((storage) => JSON.parse(storage.getItem(PREFIX + database) ?? "null") ?? undefined)
  );
}

function withStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(sessionStorage);
  } catch {
    // A worker has none, and a page may be denied it. The name then lasts only as long as the page.
    return undefined;
  }
}
