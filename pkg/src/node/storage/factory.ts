/// <reference types="node" />
/**
 * `IDBFactory` on SQLite: the part of IndexedDB that this package uses, so that its stores run unchanged in Node.
 * Each thread has its own factory. SQLite's locks separate their transactions.
 */
import { Connection } from "./connection.js";
import { StorageEvent, StorageRequest } from "./events.js";
import type { Hold } from "./file.js";
import { DatabaseFile } from "./file.js";
import { KeyRange } from "./keys.js";
import { KeyCursor, ObjectStore } from "./object-store.js";
import type { Location } from "./sqlite.js";
import { toDomException } from "./sqlite.js";
import { Transaction } from "./transaction.js";

interface Opened {
  file: DatabaseFile;
  /** Each open connection, with a promise that resolves when it closes. */
  connections: Map<Connection, Promise<void>>;
}

export class SqliteFactory {
  readonly #databases = new Map<string, Opened>();

  /** `hold` is called for each operation. It is needed only where the folder is not locked already. */
  constructor(
    private readonly location: Location,
    private readonly hold: Hold = () => () => undefined,
  ) {}

  open(name: string, version?: number): StorageRequest {
    return this.#request(name, async (database, request) => {
      const stored = database.file.version;
      const wanted = version ?? (stored || 1);
      if (wanted < stored) throw new DOMException(`${name} has version ${stored}.`, "VersionError");
      if (wanted === stored) return connect(database);
      await closeOthers(database, request);
      const connection = connect(database);
      const upgrade = connection.upgrade(wanted);
      Object.assign(request, { result: connection, transaction: upgrade }).emit("upgradeneeded");
      const isCommitted = await upgrade.run();
      request.transaction = null;
      if (isCommitted) return connection;
      connection.close();
      throw upgrade.error ?? new DOMException("The upgrade was aborted.", "AbortError");
    });
  }

  deleteDatabase(name: string): StorageRequest {
    return this.#request(name, async (database, request) => {
      await closeOthers(database, request);
      const deletion = new Transaction(database.file, [], "versionchange");
      deletion.request((file) => {
        for (const table of ["rows", "stores"]) file.statement(`DELETE FROM ${table}`).run();
        file.version = 0;
      });
      if (!(await deletion.run())) throw deletion.error;
    });
  }

  /** Resolves after the transactions that are queued now. */
  async idle(): Promise<void> {
    await Promise.all([...this.#databases.values()].map(({ file }) => file.idle()));
  }

  /** Closes the files. Connections stay usable, and open them again. */
  closeFiles(): void {
    for (const { file } of this.#databases.values()) file.close();
  }

  #request(name: string, perform: (database: Opened, request: StorageRequest) => Promise<unknown>): StorageRequest {
    const database = this.#databases.get(name) ?? {
      file: new DatabaseFile(this.location, name, this.hold),
      connections: new Map(),
    };
    this.#databases.set(name, database);
    const request = new StorageRequest();
    const fail = (thrown: unknown): void => request.fail(toDomException(thrown));
    database.file.enqueue(() => perform(database, request).then((result) => request.succeed(result), fail), fail);
    return request;
  }
}

function connect({ file, connections }: Opened): Connection {
  let resolve!: () => void;
  const closed = new Promise<void>((resolved) => {
    resolve = resolved;
  });
  const connection: Connection = new Connection(file, () => {
    connections.delete(connection);
    resolve();
  });
  connections.set(connection, closed);
  return connection;
}

/** Asks the open connections to close, and waits until they have. */
async function closeOthers({ file, connections }: Opened, request: StorageRequest): Promise<void> {
  for (const connection of [...connections.keys()]) connection.emit("versionchange");
  if (connections.size > 0) request.emit("blocked");
  await Promise.all(connections.values());
  file.generation += 1;
}

/** Makes a factory this thread's IndexedDB. The WebAssembly finds it there, and checks the classes of its objects. */
export function installGlobally(indexedDB: SqliteFactory): void {
  Object.assign(globalThis, {
    indexedDB,
    IDBCursor: KeyCursor,
    IDBDatabase: Connection,
    IDBFactory: SqliteFactory,
    IDBKeyRange: KeyRange,
    IDBObjectStore: ObjectStore,
    IDBOpenDBRequest: StorageRequest,
    IDBRequest: StorageRequest,
    IDBTransaction: Transaction,
    IDBVersionChangeEvent: StorageEvent,
  });
}
