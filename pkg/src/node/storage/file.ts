/// <reference types="node" />
/** The SQLite file of one IndexedDB database, and the queue of its transactions. */
import { nextTick } from "node:process";
import { setImmediate } from "node:timers/promises";
import type Sqlite from "better-sqlite3";
import type { Location } from "./sqlite.js";
import { EXTENSION, openDurable } from "./sqlite.js";

const SCHEMA = `
  CREATE TABLE IF NOT EXISTS stores (name TEXT PRIMARY KEY);
  CREATE TABLE IF NOT EXISTS rows (store TEXT NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL, UNIQUE (store, key));`;

/** Locks the folder, and returns the function that undoes it. Throws if another process has the folder. */
export type Hold = () => () => unknown;

/** Resolves after all microtasks, before any other task. A transaction without a request has then ended. */
export async function afterMicrotasks(): Promise<void> {
  // A tick waits for the other microtasks only if a microtask schedules it.
  await undefined;
  await new Promise((resolve) => nextTick(resolve));
}

/** Any name gives a file inside the folder. Two names differ even where the file system ignores case. */
export function fileName(database: string): string {
  const escaped = database.replace(/[^a-z0-9-]/g, (unit) => `%${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return escaped + EXTENSION;
}

export class DatabaseFile {
  /** Rises before each upgrade or deletion. */
  generation = 0;
  #sql: Sqlite.Database | undefined;
  readonly #statements = new Map<string, Sqlite.Statement>();
  #queue: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly location: Location,
    private readonly name: string,
    private readonly hold: Hold,
  ) {}

  /** Runs `task` in a later turn of the event loop, after the tasks before it. `refused` runs instead if the folder is in use. */
  enqueue(task: () => Promise<void>, refused: (thrown: unknown) => void): void {
    let release: () => unknown;
    try {
      release = this.hold();
    } catch (thrown) {
      void setImmediate().then(() => refused(thrown));
      return;
    }
    const done = this.#queue.then(() => setImmediate()).then(task);
    this.#queue = Promise.allSettled([done]);
    // Only an event listener can reject this. That stays unhandled, like an exception in any other listener.
    void done.finally(() => afterMicrotasks().then(release));
  }

  /** A prepared statement. A query returns its first column. */
  statement(source: string): Sqlite.Statement {
    let statement = this.#statements.get(source);
    if (!statement) {
      statement = this.#open().prepare(source);
      this.#statements.set(source, statement.reader ? statement.pluck() : statement);
    }
    return statement;
  }

  /** Zero for a database that does not exist. */
  get version(): number {
    return this.#open().pragma("user_version", { simple: true }) as number;
  }

  set version(version: number) {
    this.#open().pragma(`user_version = ${version}`);
  }

  /** SQLite has rolled back by itself after some errors. */
  rollBack(): void {
    if (this.#sql?.inTransaction) this.statement("ROLLBACK").run();
  }

  /** Resolves after the tasks that are queued now. */
  async idle(): Promise<void> {
    await this.#queue;
  }

  /** The next statement opens the file again. */
  close(): void {
    this.#statements.clear();
    this.#sql?.close();
    this.#sql = undefined;
  }

  #open(): Sqlite.Database {
    this.#sql ??= openDurable(this.location, fileName(this.name), SCHEMA);
    return this.#sql;
  }
}
