/**
 * A document's lane derives from its stream's predecessors, and releases up to 0.6.0 stored those only in the state.
 * After a loss of that state, they are unknown until a fact settles them.
 */
import { storeClient } from "../../cbqs/page/store/client.js";
import type { RemudaError } from "../../common/error.js";
import { adminError, nullIfLost } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import { indexesOf } from "../records/archive.js";
import { DEFAULT_LANE } from "../records/copy-lanes.js";
import { isStale } from "../state/generation.js";
import type { Owner } from "./owner.js";
import { hasAdmitted, isLost, possibleSuccessions, recallLineage } from "./stored-links.js";

/** Throws `admin/state-stale` if the stream may have a document in another lane than the one that `locate` gives. */
export async function requireLocated(owner: Owner, locate: () => Promise<string>): Promise<void> {
  if (!isLost(await owner.state.load())) return;
  const { stream } = await owner.read();
  if (await knowsPredecessors(owner, stream)) return;
  const lanes = await documentLanes(owner);
  if (lanes.size === 0 || lanes.has(await locate())) return;
  throw unknownLineage(owner);
}

/** Throws `admin/state-stale` if the stream's documents could open empty. Read `stream` before the call. */
export async function requireLineage(owner: Owner, stream: StreamRecord): Promise<void> {
  if (await knowsPredecessors(owner, stream)) return;
  if ((await documentLanes(owner)).size > 0) throw unknownLineage(owner);
}

/** The unnamed lanes that have content. Only Remuda's provider says which lanes are empty. */
export function documentLanes(owner: Owner): Promise<Set<string>> {
  return owner.withClient(async (remuda) => {
    const unnamed: string[] = [];
    // A named lane carries its nonce as its metadata hash.
    for await (const { lane, metadataHash } of remuda.lanes())
      if (lane !== DEFAULT_LANE && (await remuda.laneId(metadataHash)) !== lane) unnamed.push(lane);
    if (owner.chain.isIndependent) return new Set(unnamed);
    const indexes = await indexesOf(storeClient(remuda), unnamed);
    return new Set(indexes.filter(({ last, snapshot }) => last || snapshot).map(({ lane }) => lane));
  });
}

async function knowsPredecessors(owner: Owner, stream: StreamRecord): Promise<boolean> {
  if (!owner.state.isDurable || stream.deliveryClass !== "fast" || stream.status !== "active") return true;
  const state = await owner.state.load();
  if (hasAdmitted(state) || !isStale(state, stream) || possibleSuccessions(stream) <= 0) return true;
  if (await recallLineage(owner)) return true;
  const [first] = state.redirection?.predecessors ?? [];
  return first !== undefined && isFirstOfTenant(owner.of(first.streamId));
}

/** The links of closed streams give a tenant's recoveries at this provider, but not a migration before them. */
async function isFirstOfTenant({ state, chain, streamId }: Owner): Promise<boolean> {
  if (!isLost(await state.load())) return true;
  const found = await chain.find(streamId).catch(nullIfLost);
  // Only a complete list names a stream of another provider. A recovery voids the grants of its source once.
  return !found || possibleSuccessions(found.stream) <= 1;
}

function unknownLineage({ streamId }: Owner): RemudaError {
  return adminError(
    "admin/state-stale",
    `the state does not say whether a migration brought the documents of ${streamId}, so they could open empty; pass the operator token, and run confirm-members with --document NAME for any stored document, plus --moved-from ID if the tenant has moved; without a known name, pass --never-moved if that is true`,
  );
}
