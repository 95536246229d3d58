/// <reference types="node" />
/** `IDBObjectStore`, without indexes, key paths or moving cursors. */
import type { StorageRequest } from "./events.js";
import type { DatabaseFile } from "./file.js";
import { decodeKey, encodeKey, KeyRange } from "./keys.js";
import { decodeValue, encodeValue } from "./values.js";

const IN_RANGE = "FROM rows WHERE store = ? AND key BETWEEN ? AND ?";
const INSERT = "INSERT INTO rows (store, key, value) VALUES (?, ?, ?)";

/** `IDBCursor`, at the first key of its range. */
export class KeyCursor {
  constructor(readonly key: IDBValidKey) {}
}

export class ObjectStore {
  constructor(
    readonly name: string,
    private readonly isWritable: boolean,
    readonly transaction: { request(perform: (file: DatabaseFile) => unknown): StorageRequest },
  ) {}

  get(query: unknown): StorageRequest {
    return this.#select("value", query, "ASC", 1, ([value]) => value && decodeValue(value));
  }

  getAll(query?: unknown, count?: number): StorageRequest {
    return this.#select("value", query, "ASC", count, (rows) => {
      const values = rows.map(decodeValue);
      return values.some((value) => value instanceof Promise) ? Promise.all(values) : values;
    });
  }

  getAllKeys(query?: unknown, count?: number): StorageRequest {
    return this.#select("key", query, "ASC", count, (keys) => keys.map(decodeKey));
  }

  openKeyCursor(query?: unknown, direction: IDBCursorDirection = "next"): StorageRequest {
    const order = direction.startsWith("prev") ? "DESC" : "ASC";
    return this.#select("key", query, order, 1, ([key]) => (key ? new KeyCursor(decodeKey(key)) : null));
  }

  put(value: unknown, key: unknown): StorageRequest {
    return this.#write(
      `${INSERT} ON CONFLICT DO UPDATE SET value = excluded.value`,
      encodeKey(key),
      encodeValue(value),
    );
  }

  add(value: unknown, key: unknown): StorageRequest {
    return this.#write(INSERT, encodeKey(key), encodeValue(value));
  }

  delete(query: unknown): StorageRequest {
    const { first, last } = query instanceof KeyRange ? query : KeyRange.bound(query, query);
    return this.#write(`DELETE ${IN_RANGE}`, first, last);
  }

  #select(
    column: "key" | "value",
    query: unknown,
    order: "ASC" | "DESC",
    count: number | undefined,
    decode: (rows: Buffer[]) => unknown,
  ): StorageRequest {
    const { first, last } = KeyRange.of(query);
    const source = `SELECT ${column} ${IN_RANGE} ORDER BY key ${order} LIMIT ?`;
    // WebAssembly passes a count above 2^31 as a negative number, which is no limit in SQLite either.
    const limit = count || -1;
    return this.transaction.request((file) =>
      decode(file.statement(source).all(this.name, first, last, limit) as Buffer[]),
    );
  }

  #write(source: string, ...parameters: Buffer[]): StorageRequest {
    if (!this.isWritable) throw new DOMException("The transaction only reads.", "ReadOnlyError");
    return this.transaction.request((file) => void file.statement(source).run(this.name, ...parameters));
  }
}
