/** The owner's state in PostgreSQL, so that servers and commands need no shared folder. */
import { invalid } from "../../common/arguments.js";
import { describe } from "../../common/common-error.js";
import { adminError } from "../base/error.js";
import type { StateStore } from "./state.js";

/** The part of a connection pool that {@link postgresStore} uses. A `Pool` of the package `pg` has it. */
export interface PostgresPool {
  /** Runs one statement as its own transaction. Its parameters are `$1`, `$2` and so on. */
  query(text: string, values: (string | null)[]): Promise<{ rows: Record<string, unknown>[] }>;
}

const RENEW_MS = 2_000;
const RETRY_MS = 50;
const LOCK_WAIT_MS = 80_000;

/** Servers that start together take turns. A user who may not create tables can use existing ones. */
const SET_UP = `DO $$ BEGIN
  IF 'off' IN (current_setting('fsync'), current_setting('synchronous_commit')) THEN
    RAISE 'PostgreSQL could lose a member''s removal; turn fsync and synchronous_commit on';
  END IF;
  IF to_regclass('remuda_state') IS NULL THEN
    PERFORM pg_advisory_xact_lock(x'72656d756461'::bigint);
    CREATE TABLE IF NOT EXISTS remuda_state (key text PRIMARY KEY, value text NOT NULL);
    CREATE TABLE IF NOT EXISTS remuda_state_locks (
      key text PRIMARY KEY, holder text NOT NULL, expires_at timestamptz NOT NULL
    );
  END IF;
END $$`;
const GET = "SELECT value FROM remuda_state WHERE key = $1";
const INSERT = "INSERT INTO remuda_state VALUES ($1, $2) ON CONFLICT DO NOTHING RETURNING key";
const REPLACE = "UPDATE remuda_state SET value = $2 WHERE key = $1 AND value = $3 RETURNING key";
/** A row instead of an advisory lock, so that waiting holds no connection and a paused holder is replaced. */
const LOCK = `INSERT INTO remuda_state_locks AS held VALUES ($1, $2, now() + interval '10 s')
  ON CONFLICT (key) DO UPDATE SET holder = $2, expires_at = excluded.expires_at WHERE held.expires_at < now()
  RETURNING key`;
const RENEW = "UPDATE remuda_state_locks SET expires_at = now() + interval '10 s' WHERE key = $1 AND holder = $2";
const UNLOCK = "DELETE FROM remuda_state_locks WHERE key = $1 AND holder = $2";

/**
 * A `state` that any number of processes may share. Its first use creates the tables `remuda_state` and
 * `remuda_state_locks`. Calls fail with `admin/state` while the database does, or if it does not sync its commits.
 */
export function postgresStore(pool: PostgresPool): Required<Omit<StateStore, "set">> {
  if (typeof pool?.query !== "function") throw invalid("pool", "a Pool of the package pg", `this ${typeof pool}`);
  let ready: Promise<unknown> | undefined;
  const query = async (text: string, ...values: (string | null)[]): Promise<Record<string, unknown>[]> => {
    ready ??= pool.query(SET_UP, []).catch((thrown: unknown) => {
      ready = undefined;
      throw thrown;
    });
    await ready;
    return (await pool.query(text, values)).rows;
  };
  const acquire = async (key: string, holder: string): Promise<void> => {
    const deadline = performance.now() + LOCK_WAIT_MS;
    while ((await query(LOCK, key, holder)).length === 0) {
      if (performance.now() > deadline) throw new Error(`another process has held its lock for ${LOCK_WAIT_MS} ms`);
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS * (1 + Math.random())));
    }
  };
  return {
    get: async (key) => (await query(GET, key))[0]?.value as string | undefined,
    compareAndSet: async (key, expected, value) =>
      (await (expected === null ? query(INSERT, key, value) : query(REPLACE, key, value, expected))).length > 0,
    async lock(key, task) {
      const holder = crypto.randomUUID();
      await acquire(key, holder).catch((thrown: unknown) => {
        throw adminError("admin/state", describe(thrown), thrown);
      });
      // No write depends on the lock. If it cannot be renewed or released it expires, and the task's result stands.
      const change = (text: string): Promise<unknown> => Promise.allSettled([query(text, key, holder)]);
      const renewal = setInterval(() => change(RENEW), RENEW_MS);
      try {
        return await task();
      } finally {
        clearInterval(renewal);
        await change(UNLOCK);
      }
    },
  };
}

/** Every key and its value, as of one instant. */
export async function postgresEntries(pool: PostgresPool): Promise<Map<string, string>> {
  await pool.query(SET_UP, []);
  const { rows } = await pool.query("SELECT key, value FROM remuda_state", []);
  return new Map(rows.map(({ key, value }) => [key as string, value as string]));
}
