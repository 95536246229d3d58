/// <reference types="node" />
/** Finds the optional SQLite driver, and opens files with the settings that durability needs. */

import { closeSync, openSync } from "node:fs";
import type Sqlite from "better-sqlite3";
import { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import { storedFile } from "../file-names.js";
import { requireBases, requireFrom } from "../require.js";

const DRIVER = "better-sqlite3";
/** Version 13 ships its binaries and needs Node 22. Version 12 gets its binary from an install script. */
const FIRST_PREBUILT = 13;
const OLDEST_NODE_OF_PREBUILT = 22;

/** Ends the name of each database. The folder may hold other files too. */
export const EXTENSION = ".remuda-db";

/** A storage folder, and the driver that opens its files. Both are absolute paths, so a thread can receive them. */
export interface Location {
  folder: string;
  driver: string;
}

/** Returns the driver's path. `node` is the major version of Node. */
export function findDriver(bases: string[] = requireBases(), node: number = major(process.versions.node)): string {
  let failure: { cause: unknown; installed: number | undefined } | undefined;
  for (const base of bases) {
    let installed: number | undefined;
    try {
      const require = requireFrom(base);
      installed = major((require(`${DRIVER}/package.json`) as { version: string }).version);
      // It crashes an older Node instead of throwing.
      if (installed >= FIRST_PREBUILT && node < OLDEST_NODE_OF_PREBUILT)
        throw new Error(`${DRIVER} ${installed} needs Node ${OLDEST_NODE_OF_PREBUILT}`);
      const path = require.resolve(DRIVER);
      // The addon loads with the first database.
      new (require(path) as typeof Sqlite)(":memory:").close();
      return path;
    } catch (cause) {
      if (failure?.installed === undefined) failure = { cause, installed };
    }
  }
  const { cause, installed } = failure ?? {};
  const meaning = `\`storage: { path }\` needs the package ${DRIVER}. ${advice(node, installed)}`;
  const details = String((cause as Error).message.split("\n")[0]);
  throw new RemudaError({ code: "store/unavailable", remedy: "fix-request", meaning, details }, { cause });
}

/** `installed` is the major version of a driver that does not load. */
function advice(node: number, installed: number | undefined): string {
  if (node >= OLDEST_NODE_OF_PREBUILT)
    return installed === undefined || installed < FIRST_PREBUILT
      ? `Run \`npm install ${DRIVER}@${FIRST_PREBUILT}\`.`
      : `Its binary does not load on this system. Build it with \`npm explore ${DRIVER} -- npm run build-release\`.`;
  if (installed === undefined || installed >= FIRST_PREBUILT) return `Run \`npm install ${DRIVER}@12\`.`;
  return (
    "Its install script has not run for this Node. " +
    `Allow that script in your package manager and run \`npm rebuild ${DRIVER}\`, or use Node 22 and version 13, which has no install script.`
  );
}

function major(version: string): number {
  return Number.parseInt(version, 10);
}

/** Opens a file that only its owner may read. SQLite gives its side files the same mode. */
export function openPrivate({ folder, driver }: Location, name: string, options: Sqlite.Options = {}): Sqlite.Database {
  const path = storedFile(folder, name);
  try {
    // An existing file must not be opened here: closing it would release this process's locks on it.
    closeSync(openSync(path, "wx", 0o600));
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code !== "EEXIST") throw thrown;
  }
  return new (requireFrom(driver)(driver) as typeof Sqlite)(path, options);
}

/** Opens a database whose commits are synced to disk before they return, and creates what `schema` lists. */
export function openDurable(location: Location, name: string, schema: string): Sqlite.Database {
  const sql = openPrivate(location, name);
  try {
    // This setting needs a write lock, and has an effect only on a new file.
    if (sql.pragma("page_count", { simple: true }) === 0) sql.pragma("auto_vacuum = FULL");
    sql.exec(`
      PRAGMA journal_mode = WAL;
      PRAGMA synchronous = FULL;
      PRAGMA fullfsync = ON;
      PRAGMA secure_delete = ON;
      ${schema}`);
    return sql;
  } catch (thrown) {
    sql.close();
    throw thrown;
  }
}

/** The IndexedDB error that means the same as an error of SQLite. */
export function toDomException(thrown: unknown): DOMException {
  if (thrown instanceof DOMException) return thrown;
  const { code = "", message } = thrown as NodeJS.ErrnoException;
  if (hasCode({ code }, ["SQLITE_FULL", "ENOSPC", "EDQUOT"])) return new DOMException(message, "QuotaExceededError");
  if (hasCode({ code }, ["SQLITE_CORRUPT*", "SQLITE_NOTADB"])) return new DOMException(message, "NotReadableError");
  return new DOMException(message, code.startsWith("SQLITE_CONSTRAINT") ? "ConstraintError" : "UnknownError");
}
