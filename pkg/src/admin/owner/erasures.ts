/** Makes a stream's provider apply the erasures and deletions that the owner's state has. */

import { currentForm, placeIn } from "../../access/succession/origin.js";
import { toUncopied } from "../../access/succession/uncopied.js";
import type { PlaceKey } from "../../common/place.js";
import { mapParallel, SESSION_REQUESTS } from "../base/each.js";
import { nullFor } from "../base/error.js";
import { readUsage } from "../provider/operator.js";
import { readErasures } from "../state/erasure-archive.js";
import { countErasures, dateDeletions, type Erasures, hasErasures, KINDS } from "../state/erasures.js";
import type { StreamState } from "../state/state.js";
import { createLanes, documentNonces } from "./deleted-documents.js";
import { carryOut, fileOrders, findFiles, findRecords, type Order, recordOrders } from "./erasure-orders.js";
import type { Owner } from "./owner.js";

/** A closed stream gets no more records, so this place is its end. */
const LAST_PLACE: PlaceKey = "f".repeat(32);
const NO_DIGEST = "0".repeat(64);

/**
 * Applies those that are new, and all of them again if the provider was restored to a time before one.
 * Returns the time by which their data has left the provider's disk, or null if there was nothing to do.
 */
export async function settleErasures(owner: Owner, seen: StreamState): Promise<number | null> {
  if (!hasErasures(seen) || owner.chain.isIndependent) return null;
  const { status, erasureOrders } = await readUsage(owner);
  const { appliedErasures: applied } = seen;
  const isRestored = applied !== undefined && erasureOrders < applied.orders;
  if (!hasErasures(seen, isRestored ? undefined : applied)) return null;
  // Every order of a lane must have the same date, also after a crash.
  const state = await owner.state.change((stored) => {
    dateDeletions(stored, Date.now());
    return stored;
  });
  const pending = await readErasures(owner.state, state, KINDS, isRestored ? undefined : state.appliedErasures);
  // A stream that has lost commits cannot close a lane. Its successor deletes the lanes.
  const isStopped = status === "quarantined";
  const lanes = isStopped ? [] : await laneOrders(owner, pending, status === "closed");
  const result = await carryOut(owner, [
    ...lanes,
    ...(await ordersOf(owner, pending)),
    ...uncopiedOrders(owner, state, pending),
  ]);
  if (isStopped) return result.goneAtMs;
  await owner.state.change((stored) => {
    stored.appliedErasures = { ...countErasures(state), orders: result.erasureOrders };
  });
  return result.goneAtMs;
}

/** The orders for the messages and files that this stream has. */
export async function ordersOf(owner: Owner, { erasedMessages = [], erasedFiles = [] }: Erasures): Promise<Order[]> {
  const { redirection } = await owner.state.load();
  const placed = erasedMessages.flatMap((message) => {
    const place = placeIn(owner.streamId, redirection, message.position);
    return place ? [{ ...message, place }] : [];
  });
  const found = await findRecords(
    owner,
    placed.map(({ place }) => place),
  );
  const records = placed.flatMap(({ messageId, atMs, askedBy }, index) => {
    const record = found[index];
    // After a restore, the place may have another record.
    return record?.messageId.startsWith(messageId) && record.erasedAtMs === null ? [{ ...record, atMs, askedBy }] : [];
  });
  const located = await findFiles(
    owner,
    erasedFiles.map(({ hash }) => hash),
  );
  // A device may have cached a file that the provider lacks.
  const files = erasedFiles.map((file, index) => ({ ...file, lane: located[index]?.lane ?? file.lane }));
  return [...recordOrders(records), ...fileOrders(files)];
}

/** A restore can lose an erased message before it is copied. Devices may still have it in a replaced stream. */
function uncopiedOrders({ streamId }: Owner, { redirection }: StreamState, { erasedMessages = [] }: Erasures): Order[] {
  const uncopied = erasedMessages.flatMap(({ position, atMs, askedBy }) => {
    if (placeIn(streamId, redirection, position)) return [];
    return [{ ...toUncopied(currentForm(streamId, redirection, position)), digest: NO_DIGEST, atMs, askedBy }];
  });
  return recordOrders(uncopied);
}

export function closedLaneOrder(lane: string, atMs: number): Order {
  return { lane, atMs, through: LAST_PLACE };
}

/** Closes each lane. The signed place of that event lies after all its records. */
async function laneOrders(owner: Owner, pending: Erasures, isClosed: boolean): Promise<Order[]> {
  const { deletedLanes: lanes = [], deletedDocuments: names = [], deletedAtMs } = pending;
  const dateOf = (lane: string): number => deletedAtMs?.[lane] as number;
  if (isClosed || lanes.length === 0) return lanes.map((lane) => closedLaneOrder(lane, dateOf(lane)));
  return owner.withClient(async (remuda) => {
    // Only a lane that exists can be closed, and only a closed one refuses a device's copy of its document.
    await createLanes(remuda, await documentNonces(owner, names));
    const orders = await mapParallel(lanes, SESSION_REQUESTS, async (lane): Promise<Order[]> => {
      const closing = await remuda.closeLane(lane).catch(nullFor("provider/lane-not-found"));
      return closing ? [{ lane, atMs: dateOf(lane), through: closing.place }] : [];
    });
    return orders.flat();
  });
}
