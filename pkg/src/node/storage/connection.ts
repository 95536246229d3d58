/// <reference types="node" />
/** `IDBDatabase`. */
import { Emitter } from "./events.js";
import type { DatabaseFile } from "./file.js";
import type { ObjectStore } from "./object-store.js";
import { toDomException } from "./sqlite.js";
import { Transaction } from "./transaction.js";

export class Connection extends Emitter {
  readonly #stores: string[];
  readonly #generation: number;
  #upgrade: Transaction | undefined;
  #isClosed = false;

  constructor(
    private readonly file: DatabaseFile,
    private readonly closed: () => void,
  ) {
    super();
    this.#generation = file.generation;
    this.#stores = file.statement("SELECT name FROM stores ORDER BY name").all() as string[];
  }

  get version(): number {
    return this.file.version;
  }

  get objectStoreNames(): readonly string[] {
    return this.#stores;
  }

  transaction(names: string | string[], mode: IDBTransactionMode = "readonly"): Transaction {
    if (this.#isClosed) throw new DOMException("The connection is closed.", "InvalidStateError");
    const stores = [names].flat();
    const missing = stores.find((name) => !this.#stores.includes(name));
    if (missing !== undefined) throw new DOMException(`There is no object store ${missing}.`, "NotFoundError");
    const transaction = new Transaction(this.file, stores, mode);
    this.file.enqueue(
      async () => {
        // An upgrade or deletion may have been ahead of it in the queue.
        if (this.#generation === this.file.generation) await transaction.run();
        else transaction.fail(new DOMException("The database was upgraded or deleted.", "UnknownError"));
      },
      (thrown) => transaction.fail(toDomException(thrown)),
    );
    return transaction;
  }

  /** The transaction that sets the version. The caller runs it. */
  upgrade(version: number): Transaction {
    this.#upgrade = new Transaction(this.file, this.#stores, "versionchange");
    this.#upgrade.request((file) => {
      file.version = version;
    });
    return this.#upgrade;
  }

  createObjectStore(name: string): ObjectStore {
    if (!this.#upgrade) throw new DOMException("Only an upgrade creates object stores.", "InvalidStateError");
    this.#upgrade.request((file) => void file.statement("INSERT INTO stores (name) VALUES (?)").run(name));
    this.#stores.push(name);
    return this.#upgrade.objectStore(name);
  }

  /** Transactions that have been made still run. */
  close(): void {
    this.#isClosed = true;
    this.closed();
  }
}
