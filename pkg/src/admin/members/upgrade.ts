/** The steps that a stream of release 0.7.0 or earlier needs once. The owner takes them when it opens that stream. */

import { invalid } from "../../common/arguments.js";
import { describe } from "../../common/common-error.js";
import { type ConfigChanges, defaultConfig, FOREVER_MS } from "../base/config.js";
import type { StreamRecord } from "../base/types.js";
import { settleErasures } from "../owner/erasures.js";
import { eraseInPredecessors } from "../owner/inherited-erasures.js";
import type { Owner } from "../owner/owner.js";
import { configure, hasOwnRetention } from "../owner/settings.js";
import { hasAdmitted } from "../owner/stored-links.js";
import { withAllErasures } from "../state/erasure-archive.js";
import { retentionOf } from "../state/facts.js";
import { findRollback, isStale } from "../state/generation.js";
import { requireInCharge } from "../state/standing.js";
import type { Change, StreamState } from "../state/state.js";
import { revoke } from "./revocation.js";
import { freeShares } from "./shares.js";

/**
 * `code` is the application's `config`, if the caller knows it. The stream works without these steps, so a failure only
 * warns, and the next opening repeats them. Returns false after a failure.
 */
export async function upgrade(owner: Owner, stream: StreamRecord, code?: ConfigChanges): Promise<boolean> {
  const state = await owner.state.load();
  // A real chain keeps CIP-39's limits, and each instruction there costs money.
  if (state.isUpgraded || owner.chain.isIndependent) return true;
  if (state.life.phase !== "active" || stream.status !== "active") return true;
  // An outdated state may lack a decision, and a restored provider needs a recovery first.
  if (isStale(state, stream) || findRollback(state, stream)) return true;
  // A state that has replaced a lost one cannot know whether the application's code sets a retention.
  const isOriginal = state.declared !== undefined || (hasAdmitted(state) && !state.isListOnly);
  if (!code && !isOriginal) return true;
  try {
    await takeSteps(owner, stream, state, code);
    return true;
  } catch (thrown) {
    console.warn(
      `remuda: ${owner.streamId} is not upgraded yet, so its records may still expire. The next start tries again. Cause: ${describe(thrown)}`,
    );
    return false;
  }
}

async function takeSteps(owner: Owner, stream: StreamRecord, state: StreamState, code?: ConfigChanges): Promise<void> {
  // A server without the operator token must not store a revocation that it cannot finish.
  await owner.chain.registry();
  if (code?.retentionMs === undefined && hasEarlierDefault(state, stream))
    await configure(owner, { retentionMs: FOREVER_MS }, (now, settings) => (hasOwnRetention(now) ? {} : settings));
  if (state.authors && state.authors.format2After === undefined)
    await owner.state.exclusive((change) => requireStamps(owner, change, { keepsKey: true }));
  // An unfinished revocation frees the shares when it ends.
  if (!state.revoked && state.members.some(({ isRemoved }) => isRemoved)) await freeShares(owner);
  await settleErasures(owner, await owner.state.load());
  const { deletedDocuments: names = [], deletedLanes: lanes = [] } = await withAllErasures(owner.state, state);
  if (lanes.length > 0) await eraseInPredecessors(owner, {}, { names, lanes });
  await owner.state.change((stored) => {
    stored.isUpgraded = true;
  });
}

function hasEarlierDefault(state: StreamState, stream: StreamRecord): boolean {
  const earlierMs = Number(defaultConfig(stream.deliveryClass).retentionMs);
  return !hasOwnRetention(state) && retentionOf(state, stream) === earlierMs;
}

/** Makes snapshots need the owner's stamp from the place of a new revocation on. */
export function requireStamps(owner: Owner, change: Change, options: { keepsKey?: boolean } = {}): Promise<void> {
  const edit = (state: StreamState): void => {
    requireInCharge(state);
    if (!state.authors) throw invalid("authors", "true where the stream is opened", false);
    state.authors.format2After ??= state.generation ?? 0;
    state.authors.lacksRevocationPlace = true;
  };
  return revoke(owner, change, edit, options);
}
