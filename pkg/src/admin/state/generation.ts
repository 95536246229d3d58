/**
 * Compares the owner's state with the stream's generations.
 * Every removal raises the authorization generation, so state that is behind it may lack a removal.
 */
import { adminError } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import type { StreamState } from "./state.js";

export type Generations = Pick<StreamRecord, "streamId" | "authorizationGeneration" | "encryptionGeneration">;

export function isClosed({ status }: StreamRecord): boolean {
  return status === "closed" || status === "data-expired";
}

/** Whether the state may lack a removal. Read `stream` before `state`, so that a removal in progress is accounted for. */
export function isStale(state: StreamState, stream: Generations): boolean {
  if (state.isStale) return true;
  const hasUnknownKey = stream.encryptionGeneration > state.published;
  // A backup or restore also judges an entry of release 0.2.0 that has never been opened since.
  if (state.generation === undefined) return hasUnknownKey;
  // In doubt, an instruction of unknown outcome must not explain the difference.
  const accounted = state.generation + (state.isDoubted ? 0 : (state.submitted ?? 0));
  return stream.authorizationGeneration > accounted || (hasUnknownKey && state.facts !== undefined);
}

/** Describes a revocation that the state has seen and the stream lacks, or returns null. Read `state` before `stream`. */
export function findRollback({ generation = 0, facts }: StreamState, stream: StreamRecord): string | null {
  const { streamId, authorizationGeneration, encryptionGeneration, adminKey } = stream;
  const differs = (field: string, owners: unknown, claimed: unknown): string =>
    `the ${field} of ${streamId} is ${owners}, but the provider says ${claimed}`;
  if (authorizationGeneration < generation)
    return differs("authorization generation", generation, authorizationGeneration);
  if (!facts) return null;
  if (encryptionGeneration < facts.keyGeneration)
    return differs("key generation", facts.keyGeneration, encryptionGeneration);
  return facts.earlierAdminKeys.includes(adminKey) ? differs("admin key", facts.adminKey, adminKey) : null;
}

export function requireCurrent(state: StreamState, stream: Generations): void {
  if (!isStale(state, stream)) return;
  const cause = state.isStale
    ? "it was missing or outdated when the stream was opened or changed"
    : `the provider names the authorization generation ${stream.authorizationGeneration} and the key generation ` +
      `${stream.encryptionGeneration}, but the state has ${state.generation ?? "an earlier one"} and ${state.published}`;
  throw adminError("admin/state-stale", `${stream.streamId}: ${cause}`);
}

/**
 * Brings the state to the stream's generations before a change.
 * Pinned state does not take generations that it cannot explain, so a provider can take back a false answer.
 */
export function account(state: StreamState, stream: StreamRecord): void {
  if (!isStale(state, stream)) {
    delete state.isDoubted;
    adopt(state, stream);
    return;
  }
  // These devices may belong to removed members.
  for (const member of state.members) {
    member.memberKeys = [];
    delete member.formerKeys;
  }
  if (state.facts && state.generation !== undefined && !state.isStale) {
    state.isDoubted = true;
    return;
  }
  state.isStale = true;
  adoptUnexplained(state, stream);
}

/** Takes the provider's word for generations that the state has not seen. */
export function adoptUnexplained(state: StreamState, stream: StreamRecord): void {
  state.published = Math.max(state.published, possiblyPublished(stream));
  adopt(state, stream);
}

/** A rotation that the state has lost may have published the next key. */
export function possiblyPublished({ encryptionGeneration, encrypted }: StreamRecord): number {
  return Number(encryptionGeneration) + Number(encrypted);
}

/** Counts an own instruction that has taken effect while the state is in doubt. */
export function countOwn(state: StreamState, { voidsGrants, activatesKey }: Effects): void {
  if (voidsGrants) {
    state.generation = (state.generation ?? 0) + 1;
    state.submitted = Math.max(0, (state.submitted ?? 0) - 1);
  }
  if (activatesKey && state.facts) state.published = Math.max(state.published, ++state.facts.keyGeneration);
}

/** The generations that an instruction raises. */
export interface Effects {
  voidsGrants: boolean;
  activatesKey: boolean;
}

function adopt(state: StreamState, stream: StreamRecord): void {
  const generation = Number(stream.authorizationGeneration);
  const advance = Math.max(0, generation - (state.generation ?? 0));
  if (state.submitted) state.submitted = Math.max(0, state.submitted - advance);
  state.generation = Math.max(generation, state.generation ?? 0);
  if (state.facts) state.facts.keyGeneration = Math.max(state.facts.keyGeneration, Number(stream.encryptionGeneration));
}
