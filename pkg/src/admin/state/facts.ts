/**
 * The owner's own record of what a stream is. A self-hosted provider is its own registry, so each of its answers is
 * compared with this record, and clients get the record from the access endpoint.
 */
import { adminError } from "../base/error.js";
import type { StreamClass, StreamRecord } from "../base/types.js";
import { isStale } from "./generation.js";
import type { StreamState } from "./state.js";

export interface PinnedFacts {
  context: string;
  providerKey: string;
  class: StreamClass;
  encrypted: boolean;
  /** The newest key generation that the owner has activated. */
  keyGeneration: number;
  adminKey: string;
  /** The keys that `adminKey` has replaced. */
  earlierAdminKeys: string[];
  /** False if the admin key may have been replaced before these facts were stored. */
  hasAllAdminKeys: boolean;
}

type Kind = Pick<PinnedFacts, "class" | "encrypted">;

/** Takes the facts from the provider's first answer, as far as the state does not contradict it. Read `stream` before `state`. */
export function pin(state: StreamState, context: string, stream: StreamRecord): void {
  if (state.facts) return;
  const hasKeys = state.published > 0 || state.members.some(({ memberKeys }) => memberKeys.length > 0);
  if (hasKeys) agree(stream, "value of `encrypted`", true, stream.encrypted);
  // No earlier answer exists that the provider could return to, so only the owner's confirmation ends this.
  if (isStale(state, stream)) state.isStale = true;
  const claimed = Number(stream.encryptionGeneration);
  state.published = Math.max(state.published, claimed);
  state.facts = {
    context,
    providerKey: stream.providerSigningKey,
    class: stream.deliveryClass,
    encrypted: stream.encrypted,
    // A rotation that has ended has activated every key that it published.
    keyGeneration: state.revoked || state.isStale ? claimed : state.published,
    adminKey: stream.adminKey,
    earlierAdminKeys: [],
    hasAllAdminKeys: stream.authorizationGeneration === 1n,
  };
}

/** Throws `admin/registry-mismatch` if the record differs in a fact that never changes. */
export function requireFacts(facts: PinnedFacts, context: string, stream: StreamRecord): void {
  agree(stream, "provider key", facts.providerKey, stream.providerSigningKey);
  agree(stream, "context", facts.context, context);
  requireKind(facts, stream);
}

export function requireKind(kind: Kind, stream: StreamRecord): void {
  agree(stream, "class", kind.class, stream.deliveryClass);
  agree(stream, "value of `encrypted`", kind.encrypted, stream.encrypted);
}

/** The retention that the owner has last set. A state without one has only the provider's word. */
export function retentionOf({ config }: StreamState, stream: { config: { retentionMs?: bigint | number } }): number {
  return config?.retentionMs ?? Number(stream.config.retentionMs);
}

/** Only records from before this time can have expired. It is zero if none can have, and undefined if the state does not know. */
export function expiredBeforeMs({ config, expiry }: StreamState): number | undefined {
  const retentionMs = config?.retentionMs ?? expiry?.retentionMs;
  if (retentionMs === undefined || !expiry) return undefined;
  const beforeMs = Math.max(expiry.removedBeforeMs, Date.now() - retentionMs);
  return beforeMs < expiry.createdAtMs ? 0 : beforeMs;
}

/** Stores that the provider may remove the records that are older than `ageMs` now, whatever the retention is later. */
export function allowExpiry({ expiry }: StreamState, ageMs: number): void {
  if (expiry) expiry.removedBeforeMs = Math.max(expiry.removedBeforeMs, Date.now() - ageMs);
}

/** Stores the configuration that the provider has now. Records that the earlier retention has removed stay explained. */
export function storeConfig(state: StreamState, config: Record<string, number>): void {
  // The earlier retentions of a stream that this state did not see created are unknown.
  state.expiry ??= { createdAtMs: 0, removedBeforeMs: Date.now() };
  const earlierMs = state.config?.retentionMs ?? state.expiry.retentionMs;
  if (earlierMs !== config.retentionMs) allowExpiry(state, earlierMs ?? 0);
  state.config = config;
}

/** Throws `admin/registry-mismatch` if the provider names another retention than the owner has set. */
export function requireRetention(state: StreamState, stream: StreamRecord): void {
  const [owners, claimed] = [retentionOf(state, stream), Number(stream.config.retentionMs)];
  agree(stream, "`retentionMs`, which `configure` can set again,", owners, claimed);
}

/** Stores a change of the admin key that the owner has asked for. */
export function noteAdminKey({ facts }: StreamState, adminKey: string): void {
  if (!facts) return;
  facts.earlierAdminKeys = [...facts.earlierAdminKeys, facts.adminKey].filter((key) => key !== adminKey);
  facts.adminKey = adminKey;
}

function agree<T>({ streamId }: StreamRecord, field: string, owners: T, claimed: T): void {
  if (owners !== claimed)
    throw adminError(
      "admin/registry-mismatch",
      `the ${field} of ${streamId} is ${owners}, but the provider says ${claimed}`,
    );
}
