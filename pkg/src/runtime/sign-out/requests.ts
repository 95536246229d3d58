/**
 * Turns calls of `signOut` into ending sessions, and finishes those.
 *
 * A tab can freeze or close before IndexedDB has answered. Its request therefore lies in localStorage, which is synchronous,
 * and every start performs the requests that it finds. A request leaves a tombstone too, so it takes effect once.
 */
import type { Profile } from "../../common/profile.js";
import { hasPublishedTombstone, publishTombstone, tombstone, withLocalStorage } from "../../common/tombstone.js";
import { transactKeys } from "../../keys/key-store.js";
import { VAULTS, withVaultStore } from "../../keys/member-vault.js";
import { allowDone, finish } from "./finish.js";
import { announce } from "./news.js";
import { addSession, hasEnded, type Plan, readSessions, type SessionRow, sessionKey } from "./registry.js";
import { findTarget, planSignOut, type Request } from "./target.js";

const REQUEST = "remuda/sign-out/";

export interface Settled {
  rows: SessionRow[];
  /** Whether this call has found a sign-out unfinished. Data that was read meanwhile may be gone. */
  hasDeleted: boolean;
  /** By row, why its sign-out could not finish. Other users can start nevertheless. */
  failures: Map<string, unknown>;
}

/** From this call on, the sign-out takes effect before any later session starts. */
export function storeRequest(request: Request, profile: Profile): void {
  if (profile !== globalThis) return;
  withLocalStorage((storage) => storage.setItem(REQUEST + request.id, JSON.stringify(request)));
  announce({ request }, profile);
}

export function storedRequests(profile: Profile): Request[] {
  const read = (storage: Storage): Request[] => {
    const keys = Object.keys(storage).filter((key) => key.startsWith(REQUEST));
    return keys.flatMap((key) => JSON.parse(storage.getItem(key) ?? "null") ?? []);
  };
  return (profile === globalThis && withLocalStorage(read)) || [];
}

/** Returns a test for the requests that are made after this call. A start may freeze before IndexedDB has answered it. */
export function laterRequests(): (id: string) => boolean {
  const before = withLocalStorage((storage) => Object.keys(storage)) ?? [];
  return (id) => hasPublishedTombstone(id) && !before.some((key) => key.endsWith(id));
}

/** Finishes every interrupted sign-out, and returns the sessions after that. Without one, it costs one read. */
export async function settle(profile: Profile): Promise<Settled> {
  const requests = storedRequests(profile);
  for (const request of requests) await perform(request, profile);
  const settled = await finishEndings(profile);
  return { ...settled, hasDeleted: settled.hasDeleted || requests.length > 0 };
}

async function finishEndings(profile: Profile): Promise<Settled> {
  const failures = new Map<string, unknown>();
  for (let hasDeleted = false; ; hasDeleted = true) {
    const rows = await readSessions(profile);
    const endings = rows.filter(({ key, ending }) => ending && !failures.has(key));
    if (endings.length === 0) return { rows, hasDeleted, failures };
    for (const row of endings)
      await finish(row, row.ending as Plan, profile).catch((thrown: unknown) => failures.set(row.key, thrown));
  }
}

/** Marks the request's sessions as ending, unless another tab has done that. */
export async function perform(request: Request, profile: Profile): Promise<void> {
  const isDone = (): Promise<unknown> => withVaultStore((store) => store.get(tombstone(request.id)), profile);
  while (!(await isDone())) {
    const endings = await chooseEndings(request, profile);
    // The mark is also refused if another sign-out has ended one of the sessions meanwhile.
    const isMarked = await mark(request, endings, profile).catch((thrown) => allowDone(thrown) ?? null);
    if (isMarked === null) continue;
    for (const row of endings) {
      if (isMarked) announce({ ending: row }, profile);
      // A full disk must not stop the deletion.
      else await finish(row, row.ending as Plan, profile);
    }
    break;
  }
  publishTombstone(request.id);
  withLocalStorage((storage) => storage.removeItem(REQUEST + request.id));
}

async function chooseEndings(request: Request, profile: Profile): Promise<SessionRow[]> {
  const { rows } = await finishEndings(profile);
  const target = await findTarget(request, profile);
  if (!target) return [];
  const rowOf = (user: string): SessionRow | undefined =>
    rows.find(({ key }) => key === sessionKey(request.database, user));
  if (request.session !== undefined && hasEnded(request.session, rowOf(target.user))) return [];
  const endings: SessionRow[] = [];
  for (const ending of await planSignOut(request, target)) {
    const key = sessionKey(request.database, ending.user);
    // Data of release 0.7.0 has no session yet.
    const row = rowOf(ending.user) ?? (await addSession(key, profile));
    const first: SessionRow = { version: 1, key, id: crypto.randomUUID(), isFirst: true };
    // That sign-out has failed to finish, and has its plan already.
    if (!row?.ending) endings.push({ ...(row ?? first), ending });
  }
  return endings;
}

/** One transaction ends the request and the sessions. Returns false if the disk is too full for that. */
function mark(request: Request, endings: SessionRow[], profile: Profile): Promise<boolean> {
  const work = (store: IDBObjectStore, _: IDBDatabase, isFull: boolean): boolean => {
    if (!isFull) for (const row of endings) store.put(row, row.key);
    return !isFull;
  };
  return transactKeys(VAULTS, profile, "readwrite", work, { ends: [request.id, ...endings.map(({ id }) => id)] });
}
