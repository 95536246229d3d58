/** The one check by which every route of the owner admits a user to a stream. */
import { adminError } from "../base/error.js";
import { type Generations, isStale, requireCurrent } from "../state/generation.js";
import { migrationOf } from "../state/life-cycle.js";
import { requireAdmitted } from "../state/members.js";
import { requireInCharge, requireNotDeleted } from "../state/standing.js";
import type { StreamState } from "../state/state.js";

/** Throws an `admin/…` code unless the state is current and admits the user. Read `stream` before `state`. */
export function requireAdmission(state: StreamState, stream: Generations, user: string): void {
  requireNotDeleted(state);
  // Stale state may also lack a readmission, so it must not tell a client that access has ended.
  if (!migrationOf(state.life)) requireCurrent(state, stream);
  requireAdmitted(state, user);
  requireInCharge(state);
  if (state.life.phase === "closed") throw adminError("admin/stream-closed", stream.streamId);
  if (migrationOf(state.life) && isStale(state, stream)) throw adminError("admin/migrating");
}
