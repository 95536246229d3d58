/** Applies a tenant's erasures and deletions to the streams that it has replaced. */
import { derivedNonce, laneId } from "../../access/succession/lineage.js";
import { laneNonce } from "../../yjs/lanes.js";
import { nullFor } from "../base/error.js";
import { type Decisions, loadDecisions, storeDecisions } from "../state/decisions.js";
import { type Erasures, hasErasures } from "../state/erasures.js";
import { migrationOf } from "../state/life-cycle.js";
import { documentNonces } from "./deleted-documents.js";
import { carryOut } from "./erasure-orders.js";
import { closedLaneOrder, ordersOf, settleErasures } from "./erasures.js";
import type { Owner } from "./owner.js";

/** Applies the erasures of a tenant's current stream to the stream that a copy reads, which may be an earlier one. */
export async function eraseBeforeCopy(source: Owner, current: Owner): Promise<void> {
  const state = await current.state.load();
  if (!hasErasures(state)) return;
  const decisions = await loadDecisions(current.state, state);
  const ids = [...(await current.predecessors()).map(({ streamId }) => streamId), current.streamId];
  const later = ids.slice(ids.indexOf(source.streamId) + 1);
  const lanes = later.length > 0 ? await originalLanes(source, decisions, later) : [];
  const { erasedMessages, erasedFiles } = decisions;
  const deletedLanes = new Map(lanes.map((lane) => [lane, Date.now()]));
  await storeDecisions(source.state, { erasedMessages, erasedFiles, deletedLanes });
  const decided = await source.state.change((stored) => {
    // A restored stream may have as many orders as before, but other ones.
    delete stored.appliedErasures;
    return stored;
  });
  await settleErasures(source, decided);
}

/** The id that a lane has after its copies to these streams. */
export function copyOf(lane: string, streamIds: string[]): string {
  return streamIds.reduce((nonce, streamId) => laneId(streamId, nonce), lane);
}

/** The lanes of `source` whose copies are deleted. `later` are the ids of the streams since. */
async function originalLanes(source: Owner, decisions: Decisions, later: string[]): Promise<string[]> {
  const { deletedLanes, deletedDocuments } = decisions;
  if (deletedLanes.size === 0) return [];
  const lanes = (await documentNonces(source, deletedDocuments.keys())).map((nonce) => laneId(source.streamId, nonce));
  await source.withClient(async (remuda) => {
    for await (const { lane } of remuda.lanes()) if (deletedLanes.has(copyOf(lane, later))) lanes.push(lane);
  });
  return lanes;
}

/**
 * A replaced stream is closed, but keeps its data for up to 30 days. Only those at this provider are reached.
 * `document` has the names and lanes of a deleted one. Returns the time by which the data has left the disk, or zero.
 */
export async function eraseInPredecessors(
  owner: Owner,
  erasures: Erasures,
  document: { names: string[]; lanes: string[] } = { names: [], lanes: [] },
): Promise<number> {
  const predecessors = await owner.predecessors();
  let goneAtMs = 0;
  for (const [index, { streamId }] of predecessors.entries()) {
    const earlier = owner.of(streamId);
    const found = await earlier.read().catch(nullFor("admin/no-stream"));
    if (!found) continue;
    const orders = await ordersOf(earlier, erasures);
    const later = [...predecessors.slice(index + 1).map((it) => it.streamId), owner.streamId];
    const copied = Object.keys(migrationOf((await earlier.state.load()).life)?.result?.lanes ?? {});
    const lanes = new Set(copied.filter((lane) => document.lanes.includes(copyOf(lane, later))));
    for (const name of document.names) {
      const nonce = derivedNonce(predecessors.slice(0, index), (await laneNonce(name, "document")) as string);
      lanes.add(laneId(streamId, nonce));
    }
    if (found.stream.deliveryClass === "fast") for (const lane of lanes) orders.push(closedLaneOrder(lane, Date.now()));
    goneAtMs = Math.max(goneAtMs, (await carryOut(earlier, orders)).goneAtMs);
  }
  return goneAtMs;
}
