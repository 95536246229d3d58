/// <reference types="node" />
/** The file of `client/sent-messages.ts`. The folder's thread writes it, and the application's thread deletes a user from it. */
import type Sqlite from "better-sqlite3";
import { WorkerError } from "../../common/worker-error.js";
import { EXTENSION, type Location, openDurable, toDomException } from "./sqlite.js";

/** A name that no `database` option can give. */
const FILE = `sent.messages${EXTENSION}`;
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS outboxes (id INTEGER PRIMARY KEY, user TEXT NOT NULL, stream TEXT NOT NULL, UNIQUE (user, stream));
  CREATE TABLE IF NOT EXISTS sent (
    outbox INTEGER NOT NULL REFERENCES outboxes ON DELETE CASCADE, entry INTEGER NOT NULL, message BLOB NOT NULL, record BLOB NOT NULL,
    PRIMARY KEY (outbox, entry), UNIQUE (outbox, message)
  ) WITHOUT ROWID;`;

export function openSentFile(location: Location): Sqlite.Database {
  return openDurable(location, FILE, `PRAGMA foreign_keys = ON; ${SCHEMA}`);
}

/** A new outbox numbers its entries from 1 again, so these must go with the old one. */
export function deleteSentMessages(location: Location, user: string): void {
  explained(() => {
    const sql = openSentFile(location);
    try {
      sql.prepare("DELETE FROM outboxes WHERE user = ?").run(user);
    } finally {
      sql.close();
    }
  });
}

export function explained<T>(task: () => T): T {
  try {
    return task();
  } catch (cause) {
    const { name, message: details } = toDomException(cause);
    const code = name === "QuotaExceededError" ? "store/quota" : "store/unavailable";
    const meaning = "The sent message ids cannot be read or stored. Check the disk of the storage path.";
    throw new WorkerError({ code, remedy: "surface", meaning, details }, { cause });
  }
}
