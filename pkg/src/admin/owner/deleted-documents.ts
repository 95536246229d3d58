/** Makes the provider, and every later stream of the tenant, apply the deletions of documents that the state has. */
import { derivedNonce, laneId } from "../../access/lineage.js";
import { laneNonce } from "../../yjs/lanes.js";
import { nullFor } from "../base/error.js";
import { deleteLanes, readUsage } from "../provider/operator.js";
import { migrationOf } from "../state/life-cycle.js";
import type { StreamState } from "../state/state.js";
import { requireLocated } from "./lost-lineage.js";
import type { Owner } from "./owner.js";
import { findDeletions } from "./stored-deletions.js";

/** The provider's limit. */
const LANES_PER_REQUEST = 64;

/** The nonces of a named document's lane and of its presence lane. Throws as {@link requireLocated}. */
export async function noncesOf(owner: Owner, name: string): Promise<[string, string]> {
  await requireLocated(owner, async () => laneId(owner.streamId, (await deriveNonces(owner, name))[0]));
  return deriveNonces(owner, name);
}

async function deriveNonces(owner: Owner, name: string): Promise<[string, string]> {
  const predecessors = await owner.predecessors();
  const nonceOf = async (which: "document" | "awareness"): Promise<string> =>
    derivedNonce(predecessors, (await laneNonce(name, which)) as string);
  return Promise.all([nonceOf("document"), nonceOf("awareness")]);
}

/** Changes `state`. The deletion counts as unfinished until {@link noteApplied}. */
export function markDeleted(state: StreamState, lanes: string[], names: string[]): void {
  state.deletedLanes = [...new Set([...(state.deletedLanes ?? []), ...lanes])];
  state.deletedDocuments = [...new Set([...(state.deletedDocuments ?? []), ...names])];
  delete state.appliedDeletions;
}

/** Stores how many deleted lanes the provider has, once it has deleted all `count` of the state's. */
export async function noteApplied(owner: Owner, count: number): Promise<void> {
  const { deletedLanes } = await readUsage(owner);
  await owner.state.change((state) => {
    if (state.deletedLanes?.length === count) state.appliedDeletions = deletedLanes;
  });
}

/** Repeats the deletions if a call was interrupted, or the provider was restored to a time before one. */
export async function settleDeletions(owner: Owner, state: StreamState): Promise<void> {
  const { deletedLanes = [], appliedDeletions } = state;
  if (deletedLanes.length === 0) return;
  if (appliedDeletions !== undefined && (await readUsage(owner)).deletedLanes >= appliedDeletions) return;
  await createLanes(owner, await documentNonces(owner, state));
  await deleteAll(owner, deletedLanes);
  await noteApplied(owner, deletedLanes.length);
}

/** A browser that still has a deleted document would bring it to the successor, so its lanes are deleted there too. */
export async function inheritDeletions(old: StreamState, to: Owner, isCopiedById: boolean): Promise<void> {
  const [{ deletedLanes = [], deletedDocuments = [] }, copies] = [old, migrationOf(old.life)?.result?.lanes ?? {}];
  if (deletedLanes.length + deletedDocuments.length === 0 || to.chain.isIndependent) return;
  if ((await to.read()).stream.deliveryClass !== "fast") return;
  const copied = isCopiedById ? deletedLanes.flatMap((lane) => copies[lane] ?? []) : [];
  const lost = isCopiedById ? deletedLanes.filter((lane) => !copies[lane]) : [];
  const nonces = [...lost, ...(await documentNonces(to, old))];
  await createLanes(to, nonces);
  const state = await to.state.change((stored) => {
    markDeleted(stored, [...copied, ...nonces.map((nonce) => laneId(to.streamId, nonce))], deletedDocuments);
    return stored;
  });
  await settleDeletions(to, state);
}

/** Applies the deletions of a tenant's current stream to the stream that a copy reads, which may be an earlier one. */
export async function deleteBeforeCopy(source: Owner, current: Owner): Promise<void> {
  const state = await current.state.load();
  const deleted = new Set(state.deletedLanes);
  if (deleted.size === 0) return;
  const ids = [...(await current.predecessors()).map(({ streamId }) => streamId), current.streamId];
  const later = ids.slice(ids.indexOf(source.streamId) + 1);
  const lanes = later.length === 0 ? [...deleted] : [];
  if (later.length > 0) {
    for (const nonce of await documentNonces(source, state)) lanes.push(laneId(source.streamId, nonce));
    await source.withClient(async (remuda) => {
      for await (const { lane } of remuda.lanes())
        if (deleted.has(later.reduce((nonce, streamId) => laneId(streamId, nonce), lane))) lanes.push(lane);
    });
    await source.state.change((stored) => markDeleted(stored, lanes, []));
  }
  // A stream that has lost commits takes no change. Its successor deletes the lanes.
  await deleteAll(source, lanes).catch(nullFor("admin/stream-quarantined"));
}

/**
 * The deleted lanes, with those of `closedLanes` that were deleted with another state.
 * The state gets those deletions too, unless this is a dry run.
 */
export async function recallDeletions(owner: Owner, closedLanes: string[], isDryRun: boolean): Promise<Set<string>> {
  const known = new Set((await owner.state.load()).deletedLanes);
  const unknown = closedLanes.filter((lane) => !known.has(lane));
  const deletions = await findDeletions(owner, unknown);
  const lanes = deletions.flatMap((deletion) => deletion.lanes);
  const names = deletions.flatMap((deletion) => deletion.names);
  if (deletions.length > 0 && !isDryRun) await owner.state.change((state) => markDeleted(state, lanes, names));
  return new Set([...known, ...lanes]);
}

async function documentNonces(owner: Owner, { deletedDocuments = [] }: StreamState): Promise<string[]> {
  return (await Promise.all(deletedDocuments.map((name) => deriveNonces(owner, name)))).map(([nonce]) => nonce);
}

/** The provider deletes only lanes that exist. */
async function createLanes(owner: Owner, nonces: string[]): Promise<void> {
  if (nonces.length === 0) return;
  await owner.withClient(async (remuda) => {
    const missing = new Map(nonces.map((nonce) => [laneId(owner.streamId, nonce), nonce]));
    for await (const { lane } of remuda.lanes()) missing.delete(lane);
    // In a stream without room for the lane, no member can create it either.
    for (const laneNonce of missing.values())
      await remuda.createLane({ laneNonce }).catch(nullFor("provider/lane-limit-exceeded"));
  });
}

async function deleteAll(owner: Owner, lanes: string[]): Promise<void> {
  for (let from = 0; from < lanes.length; from += LANES_PER_REQUEST)
    await deleteLanes(owner, lanes.slice(from, from + LANES_PER_REQUEST), false);
}
