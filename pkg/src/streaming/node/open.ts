/** Opens topics in Node, in the application's worker thread and with a storage folder of their own. */

import { invalid, toOptions } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import type { StoragePath } from "../../common/profile.js";
import { SharedModule } from "../../common/shared-module.js";
import { isDurable } from "../../keys/user-store.js";
import { readWasm } from "../../node/files.js";
import { lockFolder, prepareFolder } from "../../node/storage/folder-lock.js";
import { findDriver, type Location } from "../../node/storage/sqlite.js";
import { RetainedFiles } from "../../runtime/retained-files.js";
import type { TopicsOptions } from "../types.js";
import { Threads } from "./threads.js";

const MODULES = {
  streaming: new SharedModule(() => readWasm("streaming")),
  mls: new SharedModule(() => readWasm("mls")),
};

/** The client's `close()` resolves after its thread has ended and its folder is unlocked. */
export async function openInNode<Options extends TopicsOptions, Client>(
  open: (options: Options) => Promise<Client>,
  options: Options,
  modules: (keyof typeof MODULES)[],
): Promise<Client> {
  const { worker, storage = "memory" } = toOptions(options);
  if (typeof worker !== "function") throw invalid("worker", "a function that returns a new Worker", worker);
  const location = isDurable({ storage }) ? locate(storage) : null;
  const threads = new Threads(worker, location);
  let unlock: (() => void) | undefined;
  let released: Promise<void> | undefined;
  const release = (): Promise<void> => (released ??= threads.ended.then(unlock));
  const spawn = Object.assign(() => threads.spawn(), { isThread: true, hold: () => release });
  // A thread cannot fetch a file, so it finds its modules where a restarted worker would.
  for (const name of modules) {
    const module = await MODULES[name].load().catch((thrown: unknown) => Promise.reject(RemudaError.from(thrown)));
    RetainedFiles.of(spawn).module(name, module);
  }
  if (location) unlock = lock(location);
  try {
    return await open({ ...options, worker: spawn, storage: location ? "durable" : "memory" });
  } catch (thrown) {
    await release();
    throw thrown;
  }
}

function locate(storage: unknown): Location {
  if (typeof storage !== "object" || storage === null)
    throw invalid("storage", '`{ path }` or "memory" in Node', storage);
  const { path } = storage as StoragePath;
  if (typeof path !== "string" || path === "") throw invalid("storage.path", "the path of a folder", path);
  return { driver: findDriver(), folder: prepareFolder(path) };
}

/** Threads share no Web Locks, so a second client would send with the same ratchets as the first. */
function lock(location: Location): () => void {
  try {
    return lockFolder(location);
  } catch (cause) {
    if (RemudaError.from(cause).code !== "store/blocked") throw cause;
    const meaning = "Another client or process uses this storage path. Close it, or give these topics their own path.";
    throw new RemudaError({ code: "store/blocked", remedy: "retry", meaning, details: location.folder }, { cause });
  }
}
