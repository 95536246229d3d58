/// <reference types="node" />
/** One thread of one process at a time may use a storage folder. The operating system holds the lock, so it ends with the process. */
import { readdirSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { RemudaError } from "../../common/error.js";
import { createPrivateFolder, ignoreMatching } from "../private-files.js";
import type { Location } from "./sqlite.js";
import { EXTENSION, openPrivate, toDomException } from "./sqlite.js";

/** Of two processes that start together, one gets the lock within this time. */
const WAIT_MS = 200;
const LOCK_FILE = "remuda.lock";

/** Creates the folder if necessary, and returns its one true path. */
export function prepareFolder(path: string): string {
  try {
    createPrivateFolder(path);
    ignoreMatching(path, [`*${EXTENSION}*`, LOCK_FILE]);
    return realpathSync.native(path);
  } catch (thrown) {
    throw explain(path, thrown);
  }
}

/** Locks the folder and checks that its databases open. Returns the function that unlocks it. */
export function lockFolder(location: Location): () => void {
  let lock: ReturnType<typeof openPrivate> | undefined;
  let name = LOCK_FILE;
  try {
    lock = openPrivate(location, name, { timeout: WAIT_MS });
    lock.exec("PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE");
    for (name of readdirSync(location.folder).filter((file) => file.endsWith(EXTENSION))) {
      const sql = openPrivate(location, name);
      try {
        sql.exec("SELECT count(*) FROM sqlite_schema");
      } finally {
        sql.close();
      }
    }
    return () => void lock?.close();
  } catch (thrown) {
    lock?.close();
    throw explain(join(location.folder, name), thrown);
  }
}

function explain(path: string, cause: unknown): RemudaError {
  const { code, message } = cause as NodeJS.ErrnoException;
  const details = `${path}: ${message}`;
  if (code === "SQLITE_BUSY") {
    const meaning =
      "Another process, or another thread of this one, uses this storage path. Stop it, or give each its own path.";
    return new RemudaError({ code: "store/blocked", remedy: "retry", meaning, details }, { cause });
  }
  if (toDomException(cause).name === "NotReadableError") {
    const meaning = "A file in the storage path is damaged. Restore the folder from a backup, or use another path.";
    return new RemudaError({ code: "store/corrupt", remedy: "fix-request", meaning, details }, { cause });
  }
  const meaning =
    "The storage path cannot be used. Name a folder that this process may write, on a disk with free space.";
  return new RemudaError({ code: "store/unavailable", remedy: "fix-request", meaning, details }, { cause });
}
