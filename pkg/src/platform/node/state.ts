/// <reference types="node" />
/** The store for a `state` that is a string in Node.js: a PostgreSQL URL, or else a folder. */
import type { EventEmitter } from "node:events";
import { adminError } from "../../admin/error.js";
import { folderStore } from "../../admin/folder-store.js";
import { type PostgresPool, postgresStore } from "../../admin/postgres-store.js";
import type { StateStore } from "../../admin/state.js";
import { requireBases, requireFrom } from "../../node/require.js";

type Store = Required<Omit<StateStore, "set">>;

interface Driver {
  Pool: new (options: object) => PostgresPool & EventEmitter;
}

/** One pool for each URL, however many streams a server opens. */
const stores = new Map<string, Store>();

export function stateStore(location: string): Store {
  if (!/^postgres(ql)?:\/\//i.test(location)) return folderStore(location);
  const store = stores.get(location) ?? postgresStore(openPool(location));
  stores.set(location, store);
  return store;
}

function openPool(url: string): PostgresPool {
  const pool = new (loadDriver().Pool)({
    connectionString: url,
    // The URL's `sslmode` overrides this.
    ...(!isLocal(url) && { ssl: true }),
    allowExitOnIdle: true,
    connectionTimeoutMillis: 10_000,
    query_timeout: 30_000,
  });
  // Without a listener, a database restart would end the process. The pool replaces the connection.
  return pool.on("error", ({ message }: Error) =>
    process.emitWarning(`An idle PostgreSQL connection ended: ${message}`),
  );
}

/** Whether the URL names this machine or a Unix socket. */
function isLocal(url: string): boolean {
  if (!URL.canParse(url)) throw adminError("admin/state", "its URL is malformed; use postgres://USER@HOST/DATABASE");
  const { hostname, searchParams } = new URL(url);
  const host = searchParams.get("host") || hostname || process.env.PGHOST || "localhost";
  return /^(localhost|127\.0\.0\.1|\[::1\])$|^(\/|%2F)/i.test(host);
}

function loadDriver(): Driver {
  let cause: unknown;
  for (const base of requireBases()) {
    try {
      return requireFrom(base)("pg") as Driver;
    } catch (thrown) {
      cause ??= thrown;
    }
  }
  throw adminError("admin/state", "a postgres:// URL needs the package pg; run `npm install pg`", cause);
}
