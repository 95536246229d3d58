/** The functions of `remuda` in Node. They add the `storage` option to those of a browser. */

import { type CallOnRows, callInWorker, countUnsent, signOut } from "../../access/membership/sign-out.js";
import type { AccessOptions } from "../../access/types.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { ConnectOptions } from "../../cbqs/types.js";
import type { ClientApi } from "../../client/api.js";
import { clientApi } from "../../client/api.js";
import { holderKey as storedHolderKey } from "../../client/stored-keys.js";
import { abortable } from "../../common/abort.js";
import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import type { KeyOptions } from "../../common/profile.js";
import { restartable } from "../../common/restart.js";
import type { Send } from "../../common/retry-after.js";
import type { HolderKey } from "../../keys/holder-key.js";
import { readWasm } from "../../node/files.js";
import { httpFetchText, mayFetchBeConfigured } from "../../node/http-fetch.js";
import { openClient, withFolder } from "../../node/open.js";
import { spawn } from "../../node/spawn.js";

const wasm = (): Promise<WebAssembly.Module> => readWasm("client");
const base = clientApi(wasm, spawn, true);

function connect(target: ConnectOptions | string | URL, access: AccessOptions = {}): Promise<Remuda> {
  const isUrl = typeof target === "string" || target instanceof URL;
  const given = isUrl ? access : target;
  return openClient(given?.storage, async ({ storage, spawn, durable }) => {
    if (durable && given.worker) throw invalid("worker", "left out with `storage: { path }`", given.worker);
    const options = given && { ...given, storage, ...(durable && { profile: durable.profile, worker: spawn }) };
    const remuda = await (isUrl
      ? base.connect(target, { ...options, send: sendAccess } as AccessOptions)
      : base.connect(options as ConnectOptions));
    // Clients of two folders must not exchange edits as tabs do.
    return Object.assign(remuda, { identity: remuda.identity + (durable?.path ?? "") });
  });
}

/** The application may configure `fetch` after it has connected, so each request looks again. */
const sendAccess: Send = (url, init) => (mayFetchBeConfigured() ? fetch(url, init) : httpFetchText(url, init));

/** Adds the `storage` option to a function that makes or reads a stored key. */
function inFolder<Key>(stored: (name?: string, options?: KeyOptions) => Promise<Key>): typeof stored {
  return async (name, options = {}) => {
    if (options.storage) return withFolder(options.storage, ({ durable }) => stored(name, { ...options, ...durable }));
    // A test may have supplied an IndexedDB.
    if (globalThis.indexedDB) return stored(name, options);
    const meaning = "Node stores keys only in a folder. Pass `{ storage: { path } }`, or use a generated key.";
    throw new RemudaError({ code: "client/key-store", remedy: "surface", meaning });
  };
}

/**
 * The holder key of that name in the folder `storage.path`. The first call makes it.
 *
 * Throws `client/key-store` without a path, `client/key-not-kept` if the stored key does not sign, `store/blocked`
 * while another process uses the path, `store/unavailable`, `store/corrupt`, or the reason of `signal`.
 */
export const holderKey: (name?: string, options?: KeyOptions) => Promise<HolderKey> = inFolder(storedHolderKey);

export const client: ClientApi = {
  ...base,
  connect: (target: ConnectOptions | string | URL, options?: AccessOptions) =>
    restartable(() => connect(target, options)),
  memberKey: inFolder(base.memberKey),
  signOut: (user = "default", options = {}) =>
    withUser(user, options, (folder, database) =>
      signOut(user, database, onRows(folder, database), folder.durable.profile),
    ),
  countUnsent: (user = "default", options = {}) =>
    withUser(user, options, (folder, database) =>
      countUnsent(user, database, onRows(folder, database), folder.durable.profile),
    ),
};

type Folder = Parameters<Parameters<typeof withFolder>[1]>[0];

function onRows({ spawn }: Folder, database: string): CallOnRows {
  return ((method, user) => callInWorker(spawn, wasm, method, database, user)) as CallOnRows;
}

function withUser<T>(
  user: string,
  options: { database?: string } & KeyOptions,
  task: (folder: Folder, database: string) => Promise<T>,
): Promise<T> {
  return abortable(options, () => {
    if (typeof user !== "string") throw invalid("user", "a string", user);
    const { database = "remuda", storage } = options;
    if (typeof storage !== "object") throw invalid("storage", "the `{ path }` that `connect` was given", storage);
    return withFolder(storage, (folder) => task(folder, database));
  });
}
