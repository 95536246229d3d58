/**
 * A stream whose predecessors neither the state nor the provider's copy gives. Releases up to 0.6.0 stored no copy,
 * and reading one needs the operator token.
 */
import { adminError } from "../base/error.js";
import { DEFAULT_LANE } from "../records/copy-lanes.js";
import { isBlank } from "../state/state.js";
import type { Owner } from "./owner.js";

const REMEDY = "run `remuda stream show NAME` with the operator token and any --state from after the migration";

/** Throws `admin/state-stale` if the stream lacks a document's `lane`, and may have that document in another one. */
export async function requireLocated(owner: Owner, lane: string): Promise<void> {
  if (!(await mayLackPredecessors(owner))) return;
  const lanes = await unnamedLanes(owner);
  if (lanes.length === 0 || lanes.includes(lane)) return;
  throw adminError(
    "admin/state-stale",
    `${owner.streamId} may have this document from a migration that the state lacks; pass \`token\`, or ${REMEDY}`,
  );
}

/** A refusal would also lock out the members of a tenant that has no documents. */
export async function warnOfLostPredecessors(owner: Owner): Promise<void> {
  if (!(await mayLackPredecessors(owner))) return;
  console.warn(
    `remuda: If ${owner.streamId} is the target of a migration, its documents will open empty. Before you start your servers, ${REMEDY}.`,
  );
}

/**
 * A succession voids the grants and keeps the data key, whereas a removal replaces both.
 * Without encryption, or after a change of the admin key, the generations do not show a succession.
 */
async function mayLackPredecessors(owner: Owner): Promise<boolean> {
  const state = await owner.state.load();
  const isLost = owner.state.isDurable && (isBlank(state) || state.isStale);
  if (!isLost || state.redirection || owner.hasEarlierAdminSeeds) return false;
  const { deliveryClass, encrypted, authorizationGeneration, encryptionGeneration } = (await owner.read()).stream;
  return deliveryClass === "fast" && encrypted && authorizationGeneration > encryptionGeneration + 1n;
}

/** A named lane carries its nonce as its metadata hash, and is no document's. */
function unnamedLanes(owner: Owner): Promise<string[]> {
  return owner.withClient(async (remuda) => {
    const lanes: string[] = [];
    for await (const { lane, metadataHash } of remuda.lanes())
      if (lane !== DEFAULT_LANE && (await remuda.laneId(metadataHash)) !== lane) lanes.push(lane);
    return lanes;
  });
}
