/**
 * Compares the owner's state with the stream's authorization generation.
 * Every removal raises that generation, so state that is behind it may lack a removal.
 */
import { adminError } from "./error.js";
import type { StreamState } from "./state.js";
import type { StreamRecord } from "./types.js";

/** Whether the state may lack a removal. Read `stream` before `state`, so that a removal in progress is accounted for. */
export function isStale(state: StreamState, stream: StreamRecord): boolean {
  if (state.isStale) return true;
  // State of release 0.2.0 accounts only for key generations.
  if (state.generation === undefined) return stream.encryptionGeneration > state.published;
  return stream.authorizationGeneration > state.generation + (state.submitted ?? 0);
}

/** Whether the stream lacks a revocation that the state has seen. Read `state` before `stream`. */
export function isRolledBack(state: StreamState, stream: StreamRecord): boolean {
  return stream.authorizationGeneration < (state.generation ?? 0);
}

export function requireCurrent(state: StreamState, stream: StreamRecord): void {
  if (!isStale(state, stream)) return;
  const cause = state.isStale
    ? "it was missing or outdated at a later change"
    : `the stream is at generation ${stream.authorizationGeneration}, and the state at ${state.generation ?? "an earlier one"}`;
  throw adminError("admin/state-stale", `${stream.streamId}: ${cause}`);
}

/** Brings the state to the stream's generation before a change. Stale state stays marked as stale. */
export function account(state: StreamState, stream: StreamRecord): void {
  const generation = Number(stream.authorizationGeneration);
  if (isStale(state, stream)) {
    state.isStale = true;
    // These devices may belong to removed members, and a lost rotation may have published the next key.
    for (const member of state.members) member.memberKeys = [];
    state.published = Math.max(state.published, Number(stream.encryptionGeneration) + Number(stream.encrypted));
  }
  const advance = Math.max(0, generation - (state.generation ?? 0));
  if (state.submitted) state.submitted = Math.max(0, state.submitted - advance);
  state.generation = Math.max(generation, state.generation ?? 0);
}
