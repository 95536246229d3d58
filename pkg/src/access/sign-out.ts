/** Removing one user's data and keys from this browser. */

import type { RemovalMethods } from "../cbqs/removal.js";
import { invalid } from "../common/arguments.js";
import type { Profile } from "../common/profile.js";
import { endsWithin } from "../common/scheduling.js";
import { deleteDocuments, earlyEdits, type Typists, UNCLAIMED } from "../documents/database.js";
import { documentTable } from "../documents/table.js";
import { deleteHolderKey } from "../keys/holder-key.js";
import { deleteMemberKey } from "../keys/member-key.js";
import { partitionsOf, UserStore } from "../keys/user-store.js";
import { userLocks } from "../runtime/locks.js";
import { pollUntil, type RequirePermit, withSignOutLock } from "../runtime/sign-out-lock.js";
import type { Spawn } from "../runtime/supervisor.js";
import { Supervisor } from "../runtime/supervisor.js";
import { AccessCache, lastUser } from "./cache.js";
import { forgetPageUser, pageUser } from "./page-user.js";
import { announceSignOut, starts, subjects } from "./start-guard.js";
import { type Account, countWork, type UnsentCounts, type UnsentLanes } from "./unsent-count.js";

/** How long open clients get to end. A frozen tab never answers, and its fence is deleted with the data. */
const GRACE_MS = 3_000;
/** How long a user without unsent work waits for the endpoint to name them. */
const ANSWER_MS = 3_000;

/**
 * Deletes a user's records, and returns the streams that the user had adopted from database version 2.
 * It calls `requirePermit` once its code has loaded.
 */
type RemoveRows = (user: string, requirePermit: RequirePermit) => Promise<string[]>;

interface Target extends Account {
  keyName: string;
  /** The user whom the endpoint last named for those keys. */
  last: string | undefined;
  /** The endpoint has refused this page's visitor without naming them. */
  isDoubted: boolean;
}

/** Signs out the user called `name`, or the user of the keys called so. Without a name, it is the user of this page. */
export async function signOut(
  name: string | undefined,
  database: string,
  removeRows: RemoveRows,
  unsentLanes: UnsentLanes,
): Promise<void> {
  const target = await findTarget(name, database, unsentLanes);
  if (!target) return;
  announceSignOut(database, target.user);
  const removal = { database, removeRows, typists: target.typists };
  await removeUser(target.user, removal, (inner) => removeKeys(target, inner));
}

/** Deletes what the users of one set of keys share. */
async function removeKeys({ user, keyName, last = user }: Target, removal: Removal): Promise<void> {
  const { database } = removal;
  // Another user who has signed in since still needs the keys, and must not be taken for this page's.
  const latest = await lastUser(new UserStore({ database, user: keyName }));
  if (last !== user || (latest && latest.user !== user)) return;
  await removal.requirePermit?.();
  if (user !== keyName) await removeUser(keyName, removal);
  const shared = new UserStore({ database, user: "default" });
  const next = (await lastUser(shared))?.user;
  if (next === user) await shared.table().delete("user");
  if (user === pageUser(database)?.[1] && (next ?? user) === user) forgetPageUser(database);
}

/** Counts the unsent work that {@link signOut} would delete with the same `name`. */
export async function countUnsent(
  name: string | undefined,
  database: string,
  unsentLanes: UnsentLanes,
  profile?: Profile,
): Promise<UnsentCounts> {
  const target = await findTarget(name, database, unsentLanes, profile);
  return target ? countWork(target, unsentLanes) : { appends: 0, documents: 0, files: 0 };
}

/** Null if no fact names the user. `connect(url)` stores data under the name that the access endpoint gave. */
async function findTarget(
  name: string | undefined,
  database: string,
  unsentLanes: UnsentLanes,
  profile?: Profile,
): Promise<Target | null> {
  const keyName = name === undefined ? (pageUser(database)?.[0] ?? "default") : name;
  if (typeof keyName !== "string") throw invalid("user", "a string", keyName);
  if (typeof database !== "string") throw invalid("database", "a string", database);
  const keys = new UserStore({ database, user: keyName }, profile);
  const read = (): Promise<Target | null> => readTarget(name, keyName, database, keys);
  // If the visitor may be a colleague, only a copy that the provider has too is deleted.
  const isOnlyCopy = async (target: Target): Promise<boolean> =>
    Object.values(await countWork(target, unsentLanes)).every((count) => count === 0);
  const starting = [...starts].filter((it) => it.database === database && (name ?? it.keyName) === it.keyName);
  // The endpoint may be about to name another user than the stored one.
  if (starting.length > 0 && (await lastUser(keys))) {
    const identified = Promise.all(starting.map((start) => start.identified()));
    const stored = (await endsWithin(identified, ANSWER_MS)) ? null : await read();
    if (stored && (await isOnlyCopy(stored))) return stored;
    await identified;
  }
  const target = await read();
  return target && (!target.isDoubted || (await isOnlyCopy(target))) ? target : null;
}

async function readTarget(
  name: string | undefined,
  keyName: string,
  database: string,
  keys: UserStore,
): Promise<Target | null> {
  const last = await lastUser(keys);
  const [ownKeys, own, hasOtherSignIn = false] = pageUser(database) ?? [];
  const isOfPage = name === undefined ? ownKeys !== undefined : name === ownKeys;
  const named = isOfPage ? own : undefined;
  if (!named && (last?.isDoubted || (isOfPage && hasOtherSignIn))) return null;
  const user = named ?? last?.user ?? keyName;
  const store = new UserStore({ database, user }, keys.profile);
  const typists: Typists = [`user ${user}`, ...(await cachedSubjects(store))];
  const subject = (own ?? user) === user && (await subjects.get(database));
  if (subject) typists.push(subject);
  const shared = new UserStore({ database, user: "default" }, keys.profile);
  if (keyName === "default" || ((await lastUser(shared))?.user ?? user) === user) typists.push(undefined);
  const isDoubted = isOfPage && (own === null || hasOtherSignIn);
  const ofKeys = user !== keyName && (last?.user ?? user) === user ? { name: keyName, store: keys } : undefined;
  return { user, keyName, shared: ofKeys, last: last?.user, store, typists, isDoubted };
}

/** An answer that cannot be read must not prevent a sign-out, which is the way out of that error. */
async function cachedSubjects(store: UserStore): Promise<string[]> {
  const answers = await Promise.allSettled((await AccessCache.all(store)).map((cache) => cache.get("current")));
  return answers.flatMap((it) => (it.status === "fulfilled" && it.value?.credential?.[1]) || []);
}

interface Removal {
  database: string;
  removeRows: RemoveRows;
  typists: Typists;
  /** Checks the permits of the removals that this one is a part of. */
  requirePermit?: RequirePermit;
}

/** `next` runs while the user's clients are still kept out. */
function removeUser(user: string, outer: Removal, next?: (removal: Removal) => Promise<void>): Promise<void> {
  const { database, removeRows, typists } = outer;
  const store = new UserStore({ database, user });
  const { session, presence } = userLocks(database, user);
  const requireOuter = outer.requirePermit;
  return withSignOutLock(session, async (requireOwn) => {
    const requirePermit = async (): Promise<void> => {
      await requireOuter?.();
      await requireOwn();
    };
    const removal = { ...outer, requirePermit };
    for (const partition of await partitionsOf(store).names()) {
      await requirePermit();
      await removeUser(user + partition, removal);
    }
    await untilClientsEnd(presence);
    const adopted = await removeRows(user, requirePermit);
    const deletions = [
      () => store.clear(adopted.map((streamId) => `${database}:${streamId}`)),
      () => deleteDocuments(store),
      async () => earlyEdits(await documentTable.keys([UNCLAIMED]), typists).remove(),
      () => deleteMemberKey(user),
      () => deleteHolderKey(user),
    ];
    for (const deletion of deletions) {
      await requirePermit();
      await deletion();
    }
    await next?.(removal);
  });
}

function untilClientsEnd(presence: string): Promise<void> {
  const grace = AbortSignal.timeout(GRACE_MS);
  return pollUntil(async () => {
    const { held = [] } = await navigator.locks.query();
    return grace.aborted || !held.some(({ name }) => name === presence);
  });
}

/** Calls a method on a user's rows in a worker. That works after a deploy, because the page retains the worker's files. */
export async function callInWorker(
  spawn: Spawn,
  wasm: () => Promise<WebAssembly.Module>,
  method: keyof RemovalMethods,
  database: string,
  user: string,
): Promise<string[]> {
  const options = { database, storage: "memory", user: null, isRemoval: true } as const;
  // A failure of the worker rejects the one call.
  const ignore = async (): Promise<void> => undefined;
  const worker = new Supervisor<RemovalMethods>(spawn, {
    options,
    methods: { wasm },
    event: ignore,
    role: ignore,
    failure: ignore,
    halted: ignore,
    restarted: ignore,
  });
  try {
    await worker.open();
    return await worker.call(method, [database, user]);
  } finally {
    await worker.close();
  }
}
