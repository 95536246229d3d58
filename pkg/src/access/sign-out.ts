/** Removing one user's data and keys from this browser. */

import type { RemovalMethods } from "../cbqs/removal.js";
import { invalid } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { deleteDocuments } from "../documents/database.js";
import { deleteHolderKey } from "../keys/holder-key.js";
import { deleteMemberKey } from "../keys/member-key.js";
import { UserStore } from "../keys/user-store.js";
import { hold, untilAborted, userLocks } from "../runtime/locks.js";
import type { Spawn } from "../runtime/supervisor.js";
import { Supervisor } from "../runtime/supervisor.js";
import { lastUser, partitionsOf } from "./cache.js";
import { forgetPageUser, pageUser } from "./page-user.js";
import type { AccessOptions } from "./types.js";

/** How long open clients get to end. A frozen tab never answers, and its fence is deleted with the data. */
const GRACE_MS = 3_000;

/** Deletes a user's records, and returns the streams that the user had adopted from database version 2. */
type RemoveRows = (user: string) => Promise<string[]>;

/** Signs out the user called `name`, or the user of the keys called so. Without a name, it is the user of this page. */
export async function signOut(name: string | undefined, database: string, removeRows: RemoveRows): Promise<void> {
  const [ownKeys, own] = pageUser(database) ?? [];
  const keyName = name === undefined ? (ownKeys ?? "default") : name;
  if (typeof keyName !== "string") throw invalid("user", "a string", keyName);
  // `connect(url)` stores data under the name that the access endpoint gave.
  const last = await lastUser(new UserStore({ database, user: keyName }));
  const user = (keyName === ownKeys ? own : last) ?? keyName;
  if (user !== keyName) await removeUser(user, database, removeRows);
  // Another user who has signed in since still needs the keys.
  if (user === keyName || (last ?? user) === user) await removeUser(keyName, database, removeRows);
  // The name stays while another user could be taken for this page's.
  if (user === own && (last ?? user) === user) forgetPageUser(database);
}

async function removeUser(user: string, database: string, removeRows: RemoveRows): Promise<void> {
  const store = new UserStore({ database, user });
  for (const partition of await partitionsOf(store).names()) await removeUser(user + partition, database, removeRows);
  const { session, presence } = userLocks(database, user);
  const remove = async (): Promise<void> => {
    await Promise.allSettled([
      navigator.locks.request(presence, { signal: AbortSignal.timeout(GRACE_MS) }, () => undefined),
    ]);
    await store.clear((await removeRows(user)).map((streamId) => `${database}:${streamId}`));
    await deleteDocuments(store);
    await deleteMemberKey(user);
    await deleteHolderKey(user);
  };
  // Two tabs that sign out at once must not steal from each other.
  await navigator.locks.request(`${session}:sign-out`, () => navigator.locks.request(session, { steal: true }, remove));
}

/** Runs the start of a client, which has no worker yet. Signing out aborts it with `client/signed-out`. */
export async function duringSession<T>(
  { database = "remuda", user = "default", signal }: AccessOptions,
  start: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const [end, done] = [new AbortController(), new AbortController()];
  signal?.throwIfAborted();
  signal?.addEventListener("abort", () => end.abort(signal.reason), { signal: done.signal });
  const signedOut = (): void => end.abort(RemudaError.client("client/signed-out"));
  // A worker reports why locks are refused.
  await Promise.allSettled([
    hold(navigator.locks, userLocks(database, user).session, { mode: "shared" }, untilAborted(done.signal), signedOut),
  ]);
  return start(end.signal).finally(() => done.abort());
}

/** Removes a user's rows in a worker. That works after a deploy, because the page retains the worker's files. */
export async function removeInWorker(
  spawn: Spawn,
  wasm: () => Promise<WebAssembly.Module>,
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
    return await worker.call("removeUser", [database, user]);
  } finally {
    await worker.close();
  }
}
