/** The lanes of deleted documents, in the owner's state and at the provider. */
import { derivedNonce, laneId } from "../../access/lineage.js";
import type { Remuda } from "../../cbqs/remuda.js";
import { laneNonce } from "../../yjs/lanes.js";
import { mapParallel, SESSION_REQUESTS } from "../base/each.js";
import { nullFor } from "../base/error.js";
import { dateDeletions } from "../state/erasures.js";
import type { StreamState } from "../state/state.js";
import { requireLocated } from "./lost-lineage.js";
import type { Owner } from "./owner.js";
import { findDeletions } from "./stored-deletions.js";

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

/** Changes `state`. `settleErasures` then has the provider erase the lanes. */
export function markDeleted(state: StreamState, lanes: string[], names: string[], atMs = Date.now()): void {
  state.deletedLanes = [...new Set([...(state.deletedLanes ?? []), ...lanes])];
  state.deletedDocuments = [...new Set([...(state.deletedDocuments ?? []), ...names])];
  dateDeletions(state, lanes, atMs);
}

/**
 * The deleted lanes, with those of `closedLanes` that were deleted with another state.
 * The state gets those deletions too, unless this is a dry run.
 */
export async function recallDeletions(owner: Owner, closedLanes: string[], isDryRun: boolean): Promise<Set<string>> {
  const known = new Set((await owner.state.load()).deletedLanes);
  const unknown = closedLanes.filter((lane) => !known.has(lane));
  const deletions = await findDeletions(owner, unknown);
  const final = deletions.filter(({ movedAtMs }) => movedAtMs === undefined);
  const lanes = final.flatMap((deletion) => deletion.lanes);
  const names = final.flatMap((deletion) => deletion.names);
  if (final.length > 0 && !isDryRun) await owner.state.change((state) => markDeleted(state, lanes, names));
  return new Set([...known, ...deletions.flatMap((deletion) => deletion.lanes)]);
}

export async function documentNonces(owner: Owner, { deletedDocuments = [] }: StreamState): Promise<string[]> {
  return (await Promise.all(deletedDocuments.map((name) => deriveNonces(owner, name)))).map(([nonce]) => nonce);
}

/** Only a lane that exists can be closed, and only a closed one refuses a device's copy of its document. */
export async function createDeletedLanes(owner: Owner, remuda: Remuda, state: StreamState): Promise<void> {
  await createLanes(remuda, await documentNonces(owner, state));
}

export async function createLanes(remuda: Remuda, nonces: string[]): Promise<void> {
  if (nonces.length === 0) return;
  const missing = new Map(nonces.map((nonce) => [laneId(remuda.session.streamId, nonce), nonce]));
  for await (const { lane } of remuda.lanes()) missing.delete(lane);
  // In a stream without room for the lane, no member can create it either.
  await mapParallel([...missing.values()], SESSION_REQUESTS, (laneNonce) =>
    remuda.createLane({ laneNonce }).catch(nullFor("provider/lane-limit-exceeded")),
  );
}
