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
  return {
    get: (key) => (existsSync(file(key)) ? readFile(file(key), "utf8") : null),
    async set(key, value) {
      await writeFile(`${file(key)}.new`, value, { flush: true });
      await rename(`${file(key)}.new`, file(key));
    },
    async lock(key, task) {
      const retries = { retries: 400, minTimeout: 20, maxTimeout: 200 };
      const release = await mkdir(folder, { recursive: true })
        .then(() => lock(file(key), { realpath: false, retries }))
        .catch((thrown: unknown) => Promise.reject(adminError("admin/state", String(thrown), thrown)));
      return task().finally(release);
    },
  };
}
