/** Finds out whether the provider has lost verified history, for example to a restored backup. */

import type { Checkpoint, FollowedEvent, Heads, LaneHead, PlaceKey } from "../cbqs/store/types.js";
import { placeKey } from "../common/place.js";
import { updatesOf } from "../documents/content.js";
import type { Link } from "./link.js";
import { readableEntries } from "./records.js";
import type { Replica } from "./replica.js";
import { contains, hasOrphans, isUpdate } from "./updates.js";

/** A replica's places from before the provider was asked for its heads. A subscription may have moved them since. */
export type Known = Pick<Replica, "end" | "last" | "rollbacks">;

export function isRolledBack(
  { checkpoint, transitions }: Heads,
  head: LaneHead | undefined,
  { end, last }: Known,
): boolean {
  const place = end?.place ?? "";
  return (
    place > (checkpoint?.place ?? "") ||
    (place === checkpoint?.place && end?.checkpoint !== checkpoint.checkpoint) ||
    last > (head?.last ?? last) ||
    transitions.some(
      (item) => place > placeKey(item.fromEpoch, item.lastDurableSequence ?? 0) && place < placeKey(item.toEpoch, 0),
    )
  );
}

/** Whether a batch covers the place of a verified checkpoint with another checkpoint. */
export function replaces({ end, firstSequence }: FollowedEvent, known: Checkpoint | null): boolean {
  return (
    known?.brokerEpoch === end.brokerEpoch &&
    firstSequence <= known.sequence &&
    known.sequence <= end.sequence &&
    known.checkpoint !== end.checkpoint
  );
}

/**
 * A restored provider uses the places of the lost records again, so its index may look right.
 * This reads the lane from the replica's last batch, and compares. A batch that has expired cannot be compared.
 */
export async function isRewritten({ stream, lane, replica }: Link, { end, last }: Known): Promise<boolean> {
  const place = end?.place ?? "";
  // A restored provider starts another epoch, so it never rewrites the first one.
  if (last < placeKey(1, 0) || last > place) return false;
  const { expired, batches } = await stream.archive.history(lane, before(last));
  if (expired >= last) return false;
  const known = batches.filter(({ end }) => last <= end.place && end.place <= place);
  const updates = updatesOf(known.flatMap(readableEntries));
  return (
    known[0]?.end.place !== last ||
    updates.some((update) => isUpdate(update) && !contains(replica.doc, update) && !hasOrphans(replica.doc))
  );
}

function before(place: PlaceKey): PlaceKey {
  return (BigInt(`0x${place}`) - 1n).toString(16).padStart(place.length, "0");
}
