/** What one user stores on this device, beside the records. Only this module knows the names, and which storage is memory. */
import type { Profile } from "../common/profile.js";
import { limited } from "../common/scheduling.js";
import type { StoreSession } from "./key-store.js";
import { type UseKeys, withVaultStore } from "./member-vault.js";

export type { StoreSession };

/** Small rows by name. */
export interface Table {
  get<T>(name: string): Promise<T | undefined>;
  put(name: string, row: unknown): Promise<void>;
  /** Each of these two takes one transaction. */
  getAll<T>(names: string[]): Promise<(T | undefined)[]>;
  putAll(rows: [name: string, row: unknown][]): Promise<void>;
  /** Stores the row unless there is one. */
  add(name: string, row: unknown): Promise<void>;
  delete(name: string): Promise<void>;
  names(): Promise<string[]>;
  /** The full name of a row. A wrapped row is bound to it. */
  entry(name: string): string;
}

export interface StoreOptions {
  database: string;
  user: string | null;
  storage?: unknown;
  /** Writes are refused once it has ended. A worker has only its id. */
  session?: StoreSession | string | undefined;
}

/** Whether data outlives the client, and other tabs can read it. */
export function isDurable({ storage }: { storage?: unknown }): boolean {
  return storage !== "memory";
}

export class UserStore {
  /** The same in all clients of this user and database. It starts the keys of the user's documents and files. */
  readonly id: string;
  readonly isDurable: boolean;
  readonly session: StoreSession | undefined;
  readonly #memory = new Map<string, unknown>();
  readonly #inTurn = limited(1);

  constructor(
    options: StoreOptions,
    readonly profile: Profile = globalThis,
  ) {
    this.id = JSON.stringify([options.database, options.user ?? "default"]);
    this.isDurable = isDurable(options);
    const { session } = options;
    this.session = typeof session === "string" ? { id: session, join: async () => session } : session;
  }

  /** The rows whose names start with `name`. Signing out deletes them. */
  table(name = ""): Table {
    const entry = (row: string): string => `stream:${this.id}${name}${row}`;
    return {
      get: <T>(row: string) => this.use((store) => store.get(entry(row))) as Promise<T | undefined>,
      put: (row, value) => this.use((store) => store.put(entry(row), value)),
      getAll: <T>(rows: string[]) => this.use((store) => store.getAll(rows.map(entry))) as Promise<(T | undefined)[]>,
      putAll: (rows) => this.use((store) => store.putAll(rows.map(([row, value]) => [entry(row), value]))),
      add: (row, value) => this.use((store) => store.add(entry(row), value)),
      delete: (row) => this.use((store) => store.delete(entry(row))),
      names: () => this.use((store) => store.names(entry(""))),
      entry,
    };
  }

  deleteVault(name: string): Promise<void> {
    return this.use((store) => store.delete(`stream:${name}`));
  }

  /** Reaches this user's other tabs. Null if they cannot see this client's data. */
  channel(name: string): BroadcastChannel | null {
    return this.isDurable ? new BroadcastChannel(name) : null;
  }

  /** Runs `task` while no other task of this name runs on this data, in any tab. */
  async exclusively(name: string, task: () => Promise<void>): Promise<void> {
    await (this.isDurable ? this.profile.navigator.locks.request(name, task) : this.#inTurn(task));
  }

  /** Stores a note for this tab's next page, unless nothing may be stored. */
  noteForTab(name: string, note: string): void {
    withTabStorage((storage) => (this.isDurable ? storage.setItem(name, note) : storage.removeItem(name)));
  }

  /** The limit of the cache of files. */
  get cacheBytes(): number {
    return (this.isDurable ? 256 : 16) << 20;
  }

  readonly use: UseKeys = (task) => {
    if (this.isDurable) return withVaultStore(task, this.profile, this.session);
    const rows = this.#memory;
    return task({
      get: async (name) => rows.get(name),
      put: async (name, value) => void rows.set(name, value),
      getAll: async (names) => names.map((name) => rows.get(name)),
      putAll: async (entries) => {
        for (const [name, value] of entries) rows.set(name, value);
      },
      add: async (name, value) => void (rows.has(name) || rows.set(name, value)),
      delete: async (name) => void rows.delete(name as string),
      names: async (prefix) => [...rows.keys()].flatMap((it) => (it.startsWith(prefix) ? it.slice(prefix.length) : [])),
      close: () => undefined,
    });
  };
}

/** The rows that name a user's partitions. A partition stores the data of one access URL, feed or token subject apart. */
export function partitionsOf(store: UserStore): Table {
  return store.table("partition:");
}

/** The user's requests to erase a message that have no answer yet. Each row's name starts with its stream's id. */
export function erasureRequestsOf(store: UserStore): Table {
  return store.table("erase:");
}

/** The user whom an endpoint last named for the keys that `store` is named after. A doubted one may have been replaced by a refused visitor. */
export function lastUser(store: UserStore): Promise<{ user: string; isDoubted?: boolean } | undefined> {
  return store.table().get("user");
}

/** Runs `use` with the storage that this tab's pages share. */
export function withTabStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return globalThis.window && use(sessionStorage);
  } catch {
    // A page may be denied it, and it may be full. Its notes then last only as long as the page.
    return undefined;
  }
}
