/// <reference types="node" />
/** Stream state in a folder, shared safely by a server and the command line. */
import { existsSync } from "node:fs";
import { mkdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { lock } from "proper-lockfile";
import { adminError } from "./error.js";
import type { StateStore } from "./state.js";

export function folderStore(folder: string): StateStore {
  const file = (key: string): string => join(folder, `${key}.json`);
  /** Why a running task no longer holds the lock of its key. */
  const lost = new Map<string, Error>();
  const checkLock = (key: string): void => {
    const cause = lost.get(key);
    if (cause) throw adminError("admin/state", `the lock on ${file(key)} was removed or taken over`, cause);
  };
  return {
    get: (key) => (existsSync(file(key)) ? readFile(file(key), "utf8") : null),
    async set(key, value) {
      checkLock(key);
      await writeFile(`${file(key)}.new`, value, { flush: true });
      await rename(`${file(key)}.new`, file(key));
    },
    async lock(key, task) {
      const retries = { retries: 400, minTimeout: 20, maxTimeout: 200 };
      // The library's default throws from a timer, which would end the whole process.
      const onCompromised = (cause: Error): void => void lost.set(key, cause);
      const release = await mkdir(folder, { recursive: true })
        .then(() => lock(file(key), { realpath: false, retries, onCompromised }))
        .catch((thrown: unknown) => Promise.reject(adminError("admin/state", String(thrown), thrown)));
      try {
        const result = await task();
        checkLock(key);
        return result;
      } finally {
        if (!lost.delete(key)) await release();
      }
    },
  };
}
