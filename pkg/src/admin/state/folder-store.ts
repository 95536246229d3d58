/// <reference types="node" />
/** Stream state in a folder, shared safely by servers and the command line. */
import { existsSync, opendirSync } from "node:fs";
import { mkdir, open, readdir, readFile, realpath, rename, rm, rmdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { lockFile } from "../../node/file-lock.js";
import { plainName, storedFile, UNSERVED_PREFIX } from "../../node/file-names.js";
import { ignoreFolder } from "../../node/private-files.js";
import { adminError } from "../base/error.js";
import type { StateStore } from "./state.js";

const LOCK_WAIT_MS = 80_000;
/** A busy state never stands still. A recovery reconciles entries of different ages. */
const MAX_PASSES = 4;

export function folderStore(folder: string): Required<Omit<StateStore, "set">> {
  const file = (key: string): string => storedFile(folder, `${key}.json`);
  const get = async (key: string): Promise<string | null> => readFile(file(key), "utf8").catch(ifMissing(null));
  let isIgnored = false;
  async function createFolder(): Promise<void> {
    const isNew = await mkdir(folder, { recursive: true });
    if (isNew || !isIgnored) ignoreFolder(await realpath(folder));
    isIgnored = true;
  }
  return {
    get,
    /**
     * A writer creates its draft, deletes all other drafts, compares, and renames its draft.
     * Of two writers, one therefore loses its draft or sees the other's value, however long either pauses.
     */
    async compareAndSet(key, expected, value) {
      // A folder of their own spares each write a listing of every key.
      const [drafts, draft] = [join(folder, `${key}.json.drafts`), UNSERVED_PREFIX + crypto.randomUUID()];
      const remove = (name: string): Promise<void> => rm(join(drafts, name), { force: true });
      const write = async (): Promise<boolean> => {
        await mkdir(drafts, { recursive: true });
        await writeFile(join(drafts, draft), value, { flush: true });
        for (const name of await readdir(drafts)) if (name !== draft) await remove(name);
        if ((await get(key)) !== expected) return false;
        await rename(join(drafts, draft), file(key));
        return true;
      };
      await createFolder();
      try {
        // Another writer has removed the draft or its folder.
        const isStored = await write().catch(ifMissing(false));
        if (isStored) await syncFolder(folder);
        return isStored;
      } finally {
        await remove(draft);
        // The folder stays while another writer has a draft in it.
        await Promise.allSettled([rmdir(drafts)]);
      }
    },
    async lock(key, task) {
      const lock = await createFolder()
        .then(() => lockFile(join(folder, `${key}.json`), LOCK_WAIT_MS))
        .catch((thrown: unknown) => Promise.reject(adminError("admin/state", String(thrown), thrown)));
      try {
        // No write depends on the lock, so a task that has lost it continues.
        return await task();
      } finally {
        await lock.release();
      }
    },
  };
}

/** The keys that a folder has values for. */
export async function folderKeys(folder: string): Promise<string[]> {
  const names = await readdir(folder).catch(ifMissing([]));
  return names.filter(isEntry).map((name) => plainName(name).slice(0, -".json".length));
}

/** Whether a folder has a value for any key but `ignored`. It stops at the first one, because a state can have very many. */
export function hasEntries(folder: string, ignored: string): boolean {
  if (!existsSync(folder)) return false;
  const listing = opendirSync(folder);
  try {
    for (let file = listing.readSync(); file; file = listing.readSync())
      if (isEntry(file.name) && plainName(file.name) !== `${ignored}.json`) return true;
    return false;
  } finally {
    listing.closeSync();
  }
}

/** On some disks, macOS adds a file `._NAME` beside each file. */
function isEntry(name: string): boolean {
  return name.endsWith(".json") && !name.startsWith("._");
}

/** Every key and its value. It reads again until two passes agree, so that entries which refer to each other fit. */
export async function folderEntries(folder: string): Promise<Map<string, string>> {
  const entries = new Map<string, string>();
  const read = (key: string): Promise<string> => readFile(storedFile(folder, `${key}.json`), "utf8");
  for (let [pass, hasChanged] = [0, true]; hasChanged && pass < MAX_PASSES; pass++) {
    hasChanged = false;
    for (const key of await folderKeys(folder)) {
      const value = await read(key);
      hasChanged ||= entries.get(key) !== value;
      entries.set(key, value);
    }
  }
  // An entry may name a page that was written after the last listing.
  for (const key of await folderKeys(folder)) if (!entries.has(key)) entries.set(key, await read(key));
  return entries;
}

function ifMissing<T>(result: T): (error: NodeJS.ErrnoException) => T {
  return (error) => {
    if (error.code === "ENOENT") return result;
    throw error;
  };
}

/** Makes a rename durable. Windows cannot open a folder. */
async function syncFolder(folder: string): Promise<void> {
  if (process.platform === "win32") return;
  const handle = await open(folder, "r");
  await handle.sync().finally(() => handle.close());
}
