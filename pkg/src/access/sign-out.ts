/** Removing one user's data and keys from this browser. */

import type { RemovalMethods } from "../cbqs/removal.js";
import { invalid } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { deleteDocuments } from "../documents/database.js";
import { deleteHolderKey } from "../keys/holder-key.js";
import { deleteMemberKey } from "../keys/member-key.js";
import { deleteVaults, withVaultStore } from "../keys/member-vault.js";
import { hold, untilAborted, userLocks } from "../runtime/locks.js";
import type { Spawn } from "../runtime/supervisor.js";
import { Supervisor } from "../runtime/supervisor.js";
import { lastUser, partitionPrefix } from "./cache.js";
import type { AccessOptions } from "./types.js";

/** How long open clients get to end. A frozen tab never answers, and its fence is deleted with the data. */
const GRACE_MS = 3_000;

/** `removeRows` returns the streams that the user had adopted from database version 2. */
export async function signOut(
  user: string,
  database: string,
  removeRows: (user: string) => Promise<string[]>,
): Promise<void> {
  if (typeof user !== "string") throw invalid("user", "a string", user);
  // `connect(url)` stores data under the name that the access endpoint gave.
  const named = await lastUser(database, user);
  if (named !== user) await signOut(named, database, removeRows);
  const partitions = await withVaultStore((store) => store.names(partitionPrefix(database, user)));
  for (const partition of partitions) await signOut(user + partition, database, removeRows);
  const { session, presence } = userLocks(database, user);
  const remove = async (): Promise<void> => {
    await Promise.allSettled([
      navigator.locks.request(presence, { signal: AbortSignal.timeout(GRACE_MS) }, () => undefined),
    ]);
    await deleteVaults(database, user, await removeRows(user));
    await deleteDocuments(database, user);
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
