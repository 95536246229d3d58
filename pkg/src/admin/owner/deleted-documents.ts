/** The lanes of deleted documents, in the owner's state and at the provider. */
import { derivedNonce, laneId } from "../../access/succession/lineage.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { laneNonce } from "../../yjs/lanes.js";
import { mapParallel, SESSION_REQUESTS } from "../base/each.js";
import { nullFor } from "../base/error.js";
import { readErasures, storeErasures } from "../state/erasure-archive.js";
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

/**
 * The deleted lanes, with those of `closedLanes` that were deleted with another state.
 * The state gets those deletions too, unless this is a dry run.
 */
export async function recallDeletions(owner: Owner, closedLanes: string[], isDryRun: boolean): Promise<Set<string>> {
  const known = new Set((await readErasures(owner.state, await owner.state.load(), ["lanes"])).deletedLanes);
  const unknown = closedLanes.filter((lane) => !known.has(lane));
  const deletions = await findDeletions(owner, unknown);
  const final = deletions.filter(({ movedAtMs }) => movedAtMs === undefined);
  const lanes = final.flatMap((deletion) => deletion.lanes);
  const names = final.flatMap((deletion) => deletion.names);
  if (final.length > 0 && !isDryRun) await storeErasures(owner.state, { deletedLanes: lanes, deletedDocuments: names });
  return new Set([...known, ...deletions.flatMap((deletion) => deletion.lanes)]);
}

export async function documentNonces(owner: Owner, names: Iterable<string>): Promise<string[]> {
  const predecessors = await owner.predecessors();
  const nonces = await Promise.all([...names].map((name) => laneNonce(name, "document")));
  return nonces.map((nonce) => derivedNonce(predecessors, nonce as string));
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
