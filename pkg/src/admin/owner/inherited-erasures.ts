/** Applies a tenant's erasures and deletions to its other streams: the next one, and those that it has replaced. */
import { derivedNonce, laneId } from "../../access/lineage.js";
import { laneNonce } from "../../yjs/lanes.js";
import { nullFor } from "../base/error.js";
import { addErasures, type Erasures, isEmpty } from "../state/erasures.js";
import { migrationOf } from "../state/life-cycle.js";
import type { StreamState } from "../state/state.js";
import { createLanes, documentNonces, markDeleted } from "./deleted-documents.js";
import { carryOut } from "./erasure-orders.js";
import { closedLaneOrder, ordersOf, settleErasures } from "./erasures.js";
import type { Owner } from "./owner.js";

/** A browser that still has a deleted document would bring it to the successor, so its lanes are deleted there too. */
export async function inheritErasures(old: StreamState, to: Owner, isCopiedById: boolean): Promise<void> {
  if ((isEmpty(old) && !old.deletedDocuments?.length) || to.chain.isIndependent) return;
  await to.state.change((stored) => addErasures(stored, old));
  if ((await to.read()).stream.deliveryClass === "fast") await inheritDeletedLanes(old, to, isCopiedById);
  await settleErasures(to, await to.state.load());
}

async function inheritDeletedLanes(old: StreamState, to: Owner, isCopiedById: boolean): Promise<void> {
  const [{ deletedLanes = [], deletedDocuments = [] }, copies] = [old, migrationOf(old.life)?.result?.lanes ?? {}];
  if (deletedLanes.length + deletedDocuments.length === 0) return;
  const byId = isCopiedById ? deletedLanes : [];
  const lost = byId.filter((lane) => !copies[lane]);
  const nonces = [...lost, ...(await documentNonces(to, old))];
  if (nonces.length > 0) await to.withClient((remuda) => createLanes(remuda, nonces));
  await to.state.change((stored) => {
    for (const lane of byId)
      markDeleted(stored, [copies[lane] ?? laneId(to.streamId, lane)], [], old.deletedAtMs?.[lane]);
    const named = nonces.map((nonce) => laneId(to.streamId, nonce));
    markDeleted(stored, named, deletedDocuments);
  });
}

/** Applies the decisions of a tenant's current stream to the stream that a copy reads, which may be an earlier one. */
export async function eraseBeforeCopy(source: Owner, current: Owner): Promise<void> {
  const state = await current.state.load();
  if (isEmpty(state)) return;
  const ids = [...(await current.predecessors()).map(({ streamId }) => streamId), current.streamId];
  const later = ids.slice(ids.indexOf(source.streamId) + 1);
  const lanes = later.length > 0 ? await originalLanes(source, state, later) : [];
  const decided = await source.state.change((stored) => {
    addErasures(stored, state);
    if (lanes.length > 0) markDeleted(stored, lanes, []);
    // A restored stream may have as many orders as before, but other ones.
    delete stored.appliedErasures;
    return stored;
  });
  await settleErasures(source, decided);
}

/** The id that a lane has after its copies to these streams. */
function copyOf(lane: string, streamIds: string[]): string {
  return streamIds.reduce((nonce, streamId) => laneId(streamId, nonce), lane);
}

/** The lanes of `source` whose copies `state` has deleted. `later` are the ids of the streams since. */
async function originalLanes(source: Owner, state: StreamState, later: string[]): Promise<string[]> {
  const deleted = new Set(state.deletedLanes);
  if (deleted.size === 0) return [];
  const lanes = (await documentNonces(source, state)).map((nonce) => laneId(source.streamId, nonce));
  await source.withClient(async (remuda) => {
    for await (const { lane } of remuda.lanes()) if (deleted.has(copyOf(lane, later))) lanes.push(lane);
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
