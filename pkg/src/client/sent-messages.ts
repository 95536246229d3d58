/// <reference types="node" />
/** The outcomes of a folder's durable appends, by message id. The outbox remembers only the last 256. */
import { deserialize, serialize } from "node:v8";
import type Sqlite from "better-sqlite3";
import type { Sent } from "../access/types.js";
import { explained, openSentFile } from "../node/storage/sent-file.js";
import type { Location } from "../node/storage/sqlite.js";

/** How many appends are remembered for each user and stream. */
const REMEMBERED = 100_000n;
const PAGE_ROWS = 2_000;
const OUTBOX = "(SELECT id FROM outboxes WHERE user = @user AND stream = @stream)";

/** Whose outbox it is. `user` includes the database's name. */
export interface Outbox {
  user: string;
  stream: string;
}

interface Row {
  entry: number;
  message: string;
  record: Buffer;
}

export class SentMessages {
  #sql: Sqlite.Database | undefined;
  readonly #statements = new Map<string, Sqlite.Statement>();

  constructor(private readonly location: Location) {}

  find(outbox: Outbox, message: string): Sent | undefined {
    return explained(() => {
      const query = this.#statement(
        `SELECT entry, record FROM sent WHERE outbox = ${OUTBOX} AND message = unhex(@message)`,
      );
      const row = query.get({ ...outbox, message }) as Omit<Row, "message"> | undefined;
      return row && decoded({ ...row, message });
    });
  }

  /** A page of those before an entry, newest first. */
  list(outbox: Outbox, before: bigint | null): Sent[] {
    return explained(() => {
      const query = this.#statement(
        `SELECT entry, lower(hex(message)) AS message, record FROM sent
         WHERE outbox = ${OUTBOX} AND entry < @before ORDER BY entry DESC LIMIT ${PAGE_ROWS}`,
      );
      return (query.all({ ...outbox, before: before ?? Number.MAX_SAFE_INTEGER }) as Row[]).map(decoded);
    });
  }

  /** Stores appends of an earlier stream, newest first. Their entries count down from -1, so they are deleted first. */
  inherit(outbox: Outbox, all: Sent[]): void {
    const lowest = explained(() =>
      this.#statement(`SELECT min(entry) FROM sent WHERE outbox = ${OUTBOX} AND entry < 0`).pluck().get(outbox),
    );
    const first = BigInt((lowest as number | null) ?? 0) - 1n;
    this.add(
      outbox,
      all.map((sent, index) => ({ ...sent, entry: first - BigInt(index) })),
    );
  }

  /** Stores them in one synced commit, and deletes the oldest. */
  add(outbox: Outbox, all: Sent[]): void {
    explained(() => {
      const insert = this.#statement(`INSERT OR IGNORE INTO sent VALUES (${OUTBOX}, @entry, unhex(@message), @record)`);
      const prune = this.#statement(`DELETE FROM sent WHERE outbox = ${OUTBOX} AND entry <= @entry`);
      insert.database.transaction(() => {
        this.#statement("INSERT OR IGNORE INTO outboxes (user, stream) VALUES (@user, @stream)").run(outbox);
        for (const { entry, message, record, place } of all) {
          insert.run({ ...outbox, entry, message, record: serialize({ ...record, place }) });
          prune.run({ ...outbox, entry: entry - REMEMBERED });
        }
      })();
    });
  }

  close(): void {
    this.#sql?.close();
  }

  #statement(source: string): Sqlite.Statement {
    this.#sql ??= openSentFile(this.location);
    const statement = this.#statements.get(source) ?? this.#sql.prepare(source);
    this.#statements.set(source, statement);
    return statement;
  }
}

function decoded({ entry, message, record: bytes }: Row): Sent {
  const { place, ...record } = deserialize(bytes);
  return { entry: BigInt(entry), message, record, ...(place !== undefined && { place }) };
}
