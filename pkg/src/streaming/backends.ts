/**
 * Stored topics are not tied to a URL, so that a backend can move. Two backends on one database would therefore
 * share one send queue, and the leader would publish every send to its own backend.
 */

import { RemudaError } from "../common/error.js";
import { isDurable } from "../keys/user-store.js";
import { lockName } from "../runtime/locks.js";
import type { SourceOptions } from "../runtime/source.js";
import type { Supervisor } from "../runtime/supervisor.js";

const claims = new Set<{ name: string; endpoint: string; supervisor: Supervisor }>();

/** Throws if this page has the same database and user open for another backend. */
export function claimBackend(options: SourceOptions, supervisor: Supervisor): void {
  if (!isDurable(options)) return;
  const [name, endpoint] = [lockName(options.database, options.user), String(options.endpoint).replace(/\/+$/, "")];
  for (const other of claims) {
    if (other.supervisor.isClosed || other.supervisor.halted) claims.delete(other);
    else if (other.name === name && other.endpoint !== endpoint) {
      const details = `this database is open for ${other.endpoint}; pass another \`database\` for each backend`;
      throw RemudaError.client("client/invalid-argument", details);
    }
  }
  claims.add({ name, endpoint, supervisor });
}
