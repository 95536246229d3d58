/// <reference types="node" />
/** Stream state in a folder, shared safely by servers and the command line. */
import { mkdir, open, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { lockFile } from "../node/file-lock.js";
import { adminError } from "./error.js";
import type { StateStore } from "./state.js";

const LOCK_WAIT_MS = 80_000;

export function folderStore(folder: string): Required<Omit<StateStore, "set">> {
  const file = (key: string): string => join(folder, `${key}.json`);
  const get = (key: string): Promise<string | null> => readFile(file(key), "utf8").catch(ifMissing(null));
  return {
    get,
    /**
     * A writer creates its draft, deletes all other drafts, compares, and renames its draft.
     * Of two writers, one therefore loses its draft or sees the other's value, however long either pauses.
     */
    async compareAndSet(key, expected, value) {
      const prefix = `${key}.json.draft-`;
      const draft = prefix + crypto.randomUUID();
      const remove = (name: string): Promise<void> => rm(join(folder, name), { force: true });
      await mkdir(folder, { recursive: true });
      try {
        await writeFile(join(folder, draft), value, { flush: true });
        for (const name of await readdir(folder)) if (name.startsWith(prefix) && name !== draft) await remove(name);
        if ((await get(key)) !== expected) return false;
        const isStored = await rename(join(folder, draft), file(key)).then(() => true, ifMissing(false));
        if (isStored) await syncFolder(folder);
        return isStored;
      } finally {
        await remove(draft);
      }
    },
    async lock(key, task) {
      const lock = await mkdir(folder, { recursive: true })
        .then(() => lockFile(file(key), LOCK_WAIT_MS))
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
  return names.filter((name) => name.endsWith(".json")).map((name) => name.slice(0, -".json".length));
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
