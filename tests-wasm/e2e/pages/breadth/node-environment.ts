/** The environment of a program in Node. The working folder must be `tests-wasm/e2e`. */
import { join, resolve } from "node:path";
import { Worker as Thread } from "node:worker_threads";
import Database from "better-sqlite3";
import NodeSocket from "ws";
import type { Store } from "./plain/store.js";
import type { Environment, Settings } from "./settings.js";

const THREADS = { topics: "pages/breadth/topics-worker.mjs", mls: "support/mls-thread.mjs" };

/** SQLite with the package's durability. */
function openSqlite(path: string): Store {
  const database = new Database(path);
  database.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL");
  database.exec("CREATE TABLE IF NOT EXISTS rows (key TEXT PRIMARY KEY, value BLOB)");
  const put = database.prepare("INSERT OR REPLACE INTO rows VALUES (?, ?)");
  const remove = database.prepare("DELETE FROM rows WHERE key = ?");
  const select = database.prepare("SELECT value FROM rows WHERE key BETWEEN ? AND ? ORDER BY key").pluck();
  const commit = database.transaction((changes: Parameters<Store["commit"]>[0]) => {
    for (const [key, value] of changes) {
      if (value) put.run(key, value);
      else remove.run(key);
    }
  });
  return {
    commit: async (changes) => commit(changes),
    read: async (prefix) => select.all(prefix, `${prefix}~`) as Uint8Array<ArrayBuffer>[],
  };
}

export function nodeEnvironment(settings: Settings): Environment {
  return {
    ...settings,
    WebSocket: NodeSocket as unknown as typeof WebSocket,
    openStore: async () => openSqlite(settings.folder ? join(settings.folder, "plain.sqlite") : ":memory:"),
    startWorker: (name) => new Thread(resolve(THREADS[name])) as unknown as Worker,
  };
}
