/// <reference types="node" />
/** The store for a `state` that is a string in Node.js: a PostgreSQL URL, or else a folder. */
import type { EventEmitter } from "node:events";
import { existsSync } from "node:fs";
import { adminError } from "../../admin/base/error.js";
import { folderEntries, folderStore } from "../../admin/state/folder-store.js";
import { type PostgresPool, postgresEntries, postgresStore } from "../../admin/state/postgres-store.js";
import type { StateStore } from "../../admin/state/state.js";
import { describe } from "../../common/common-error.js";
import { type Classes, restrictedClient } from "../../node/postgres-authentication.js";
import { type Connection, connectionsOf, isLocalHost } from "../../node/postgres-url.js";
import { requireBases, requireFrom, resolveFrom } from "../../node/require.js";

type Store = Required<Omit<StateStore, "set">>;

interface Client extends PostgresPool {
  release(isBroken: boolean): void;
}

interface Driver extends Classes {
  Pool: new (options: object) => { connect(): Promise<Client & EventEmitter> } & EventEmitter;
}

const READ_ONLY = "SHOW transaction_read_only";
const MISTAKEN = /^\s*["'`‘“]|\w\w:\/\/|^\s*postgres(ql)?(:|\/\/)|(^|\s)(host|dbname)=/i;
const warned = new Set<string>();

/** One pool for each URL, however many streams a server opens. */
const stores = new Map<string, Store>();

export function isDatabase(location: string): boolean {
  return /^postgres(ql)?:\/\//i.test(location);
}

/** Every key of a state, with its value. */
export function stateEntries(location: string): Promise<Map<string, string>> {
  return isDatabase(location) ? postgresEntries(lazyPool(parseUrl(location))) : folderEntries(checkFolder(location));
}

/** The message leaves out the text, which may have a password. */
function checkFolder(location: string): string {
  if (!MISTAKEN.test(location) || warned.has(location)) return location;
  const cause =
    "is in quotes or looks like a database's address, but does not start with postgres://; correct it, or REMUDA_STATE";
  if (!existsSync(location)) throw adminError("admin/state", `it ${cause}`);
  // An earlier release has stored members there.
  warned.add(location);
  process.emitWarning(`\`state\` is used as a folder. It ${cause}, after \`remuda stream copy-state\`.`);
  return location;
}

export function stateStore(location: string): Store {
  if (!isDatabase(location)) return folderStore(checkFolder(location));
  const store = stores.get(location) ?? postgresStore(lazyPool(parseUrl(location)));
  stores.set(location, store);
  return store;
}

function lazyPool(connections: Connection[]): PostgresPool {
  let pool: PostgresPool | undefined;
  return {
    async query(text, values) {
      if (!pool) {
        const driver = await loadDriver();
        pool ??= openPool(driver, connections);
      }
      return pool.query(text, values);
    },
  };
}

/** Each statement goes to the first host that accepts writes, by the first way that `sslmode` permits. */
function openPool(driver: Driver, connections: Connection[]): PostgresPool {
  const ways = connections.map(({ authentications, ...connection }) => {
    const restriction = authentications && { Client: restrictedClient(driver, authentications) };
    const pool = new driver.Pool({ ...connection, ...restriction, allowExitOnIdle: true, query_timeout: 30_000 });
    // Without a listener, a database restart would end the process. The pool replaces the connection.
    pool.on("error", ({ message }: Error) => process.emitWarning(`An idle PostgreSQL connection ended: ${message}`));
    // The statement that is running reports the same error.
    pool.on("connect", (client: EventEmitter) => client.on("error", () => undefined));
    return { pool, name: `${connection.host}:${connection.port}` };
  });
  const writable = new WeakSet<Client>();
  let preferred = 0;

  async function run(client: Client, ...[text, values]: Parameters<Client["query"]>): ReturnType<Client["query"]> {
    return client.query(text, values).catch((thrown: unknown) => {
      client.release(true);
      throw thrown;
    });
  }

  async function connect(): Promise<Client> {
    const causes: string[] = [];
    for (const way of [...ways.slice(preferred), ...ways.slice(0, preferred)]) {
      try {
        const client = await way.pool.connect();
        if (!writable.has(client) && (await run(client, READ_ONLY, [])).rows[0]?.transaction_read_only !== "off") {
          client.release(true);
          throw new Error("it does not accept writes");
        }
        writable.add(client);
        preferred = ways.indexOf(way);
        return client;
      } catch (thrown) {
        causes.push(`${way.name}: ${describe(thrown)}`);
      }
    }
    throw new Error([...new Set(causes)].join("; "));
  }

  return {
    async query(text, values) {
      const client = await connect();
      const result = await run(client, text, values);
      client.release(false);
      return result;
    },
  };
}

function parseUrl(url: string): Connection[] {
  try {
    const connections = connectionsOf(url);
    if (
      connections.some(({ host, ssl }) => ssl && !ssl.rejectUnauthorized && !isLocalHost(host)) &&
      !/no-verify/.test(url)
    )
      process.emitWarning("The URL of `state` does not check the certificate of PostgreSQL. Use sslmode=verify-full.");
    return connections;
  } catch (thrown) {
    throw adminError("admin/state", `its URL cannot be used: ${describe(thrown)}`, thrown);
  }
}

/** An installed driver comes first, because some bundlers break this CommonJS package. */
async function loadDriver(): Promise<Driver> {
  for (const base of requireBases()) {
    const path = resolveFrom(base, "pg");
    if (path) return requireFrom(base)(path) as Driver;
  }
  try {
    // A bundler follows this import, and lets it fail inside `try`.
    return ((await import(/* turbopackOptional: true */ "pg" as string)) as { default: Driver }).default;
  } catch (cause) {
    const fix = "run `npm install pg`, or in a bundle that lacks it pass `postgresStore(new pg.Pool(…))` as `state`";
    throw new Error(`a postgres:// URL needs the package pg; ${fix} (${describe(cause)})`, { cause });
  }
}
