/**
 * The body of `StreamAdmin.eraseMoved`.
 * The decision is stored at the provider alone. A backup that lacks the copies then also lacks the erasure of their originals.
 */

import { laneId } from "../../access/succession/lineage.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { invalid, toOptions } from "../../common/arguments.js";
import { toHash } from "../../files/format.js";
import { mapParallel, SESSION_REQUESTS } from "../base/each.js";
import { nullFor } from "../base/error.js";
import { readErasures } from "../state/erasure-archive.js";
import { countErasures } from "../state/erasures.js";
import { requireArrived, requireInCharge } from "../state/standing.js";
import { createLanes, noncesOf } from "./deleted-documents.js";
import { requireDeletable } from "./documents.js";
import { carryOut, fileOrders, findFiles, type Order } from "./erasure-orders.js";
import { settleErasures } from "./erasures.js";
import { eraseInPredecessors } from "./inherited-erasures.js";
import type { Owner } from "./owner.js";
import { findDeletions, storeDeletion } from "./stored-deletions.js";

/** The originals that `StreamAdmin.eraseMoved` erases. */
export interface MovedOriginals {
  /** The names that `RemudaProvider` was given. */
  documents?: readonly string[];
  /** The `hash` of each file's reference. */
  files?: readonly string[];
}

export async function eraseMoved(owner: Owner, originals: MovedOriginals): Promise<{ goneAtMs: number }> {
  const { names, hashes } = checkOriginals(originals);
  await requireDeletable(owner);
  const state = await owner.state.load();
  requireArrived(state);
  requireInCharge(state);
  // The number of orders shows a restore only until it is raised below.
  await settleErasures(owner, state);

  const nonces = await mapParallel(names, SESSION_REQUESTS, async (name) => (await noncesOf(owner, name))[0]);
  const lanes = nonces.map((nonce) => laneId(owner.streamId, nonce));
  const laneOrders = await owner.withClient(async (remuda) => {
    await createLanes(remuda, nonces);
    return mapParallel(lanes, SESSION_REQUESTS, (lane) => closeDocument(owner, remuda, lane));
  });
  const located = await findFiles(owner, hashes);
  const atMs = Date.now();
  const erasedFiles = hashes.flatMap((hash, index) => {
    const file = located[index];
    return file ? [{ hash, lane: file.lane, atMs }] : [];
  });
  const { goneAtMs, erasureOrders } = await carryOut(owner, [...laneOrders.flat(), ...fileOrders(erasedFiles)]);
  // Devices ask for the orders when this number changes.
  await owner.state.change((stored) => {
    stored.appliedErasures = { ...countErasures({}), ...stored.appliedErasures, orders: erasureOrders };
  });
  return { goneAtMs: Math.max(goneAtMs, await eraseInPredecessors(owner, { erasedFiles }, { names, lanes })) };
}

/** Returns the lane's order. A stream without room for the lane needs none. */
async function closeDocument(owner: Owner, remuda: Remuda, lane: string): Promise<Order[]> {
  const closing = await remuda.closeLane(lane).catch(nullFor("provider/lane-not-found"));
  if (!closing) return [];
  const [earlier] = await findDeletions(owner, [lane]);
  const { deletedAtMs } = await readErasures(owner.state, await owner.state.load(), ["lanes"]);
  // Every order of a lane must have the same date, also after a crash.
  const atMs = earlier?.movedAtMs ?? deletedAtMs?.[lane] ?? Date.now();
  if (!earlier) await storeDeletion(owner, lane, { lanes: [lane], names: [], movedAtMs: atMs });
  return [{ lane, atMs, through: closing.place }];
}

function checkOriginals(originals: MovedOriginals): { names: string[]; hashes: string[] } {
  const { documents = [], files = [] } = toOptions(originals, "originals");
  if (!Array.isArray(documents) || documents.some((name) => typeof name !== "string"))
    throw invalid("documents", "a list of names", documents);
  if (!Array.isArray(files)) throw invalid("files", "a list of hashes", files);
  return { names: [...new Set(documents)], hashes: [...new Set(files.map((hash) => toHash(hash, "files")))] };
}
