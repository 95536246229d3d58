/** The server's data folder: one file per key, readable only by its owner. */
import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";

/** @typedef {{ get(key: string): string | null, set(key: string, value: string): void }} State */

/** @type {(folder: string) => State} A crash leaves the old value or the new one. */
export function openState(folder) {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  // The folder has the root key. One that has other files may be a project, which git must not ignore.
  if (readdirSync(folder).length === 0) writeFileSync(join(folder, ".gitignore"), "*\n");
  /** @type {(key: string) => string} */
  const path = (key) => join(folder, `${encodeURIComponent(key)}.json`);
  return {
    get: (key) => (existsSync(path(key)) ? readFileSync(path(key), "utf8") : null),
    set(key, value) {
      writeFileSync(`${path(key)}.new`, value, { mode: 0o600, flush: true });
      renameSync(`${path(key)}.new`, path(key));
      const directory = openSync(folder, "r");
      try {
        fsyncSync(directory);
      } finally {
        closeSync(directory);
      }
    },
  };
}
