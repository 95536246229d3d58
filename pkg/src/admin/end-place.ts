/** Finds the end of a stream with a signature, because the protocol has no signed end marker. */
import type { Remuda } from "../cbqs/remuda.js";
import { RemudaError } from "../common/error.js";
import type { PlaceKey } from "../snapshots/types.js";
import { placeKey } from "../yjs/place.js";
import { adminError } from "./error.js";
import type { StreamRecord } from "./types.js";

export interface EndPlace {
  place: PlaceKey;
  /** False if the provider refused the new lane, so that the place rests on its word. */
  isSigned: boolean;
}

/** Creates a lane. Its random id makes the receipt new, so every earlier record lies before it. */
export async function markEnd(remuda: Remuda): Promise<{ place: PlaceKey; receipt: string }> {
  const { lane, place, receipt, isCreation } = await remuda.createLane();
  if (!isCreation) throw adminError("admin/unreachable", `it answered for the new lane ${lane} with another receipt`);
  return { place, receipt };
}

export async function endPlace(remuda: Remuda, stream: StreamRecord): Promise<EndPlace> {
  try {
    return { place: (await markEnd(remuda)).place, isSigned: true };
  } catch (thrown) {
    // A full stream must not prevent a removal or a recovery.
    if (!RemudaError.from(thrown).code.startsWith("provider/")) throw thrown;
    return { place: await claimedEnd(remuda, stream), isSigned: false };
  }
}

async function claimedEnd(remuda: Remuda, { deliveryClass, config }: StreamRecord): Promise<PlaceKey> {
  if (deliveryClass === "fast") {
    // The last records may still await their checkpoint.
    await remuda.wait(1_000 + config.fastBatchMaxMs);
    return (await remuda.worker.call("heads", [{ lanes: [] }])).checkpoint?.place ?? "";
  }
  // Once every record has expired, the signed floor is the end.
  const subscription = remuda.subscribe({ lanes: "all", from: { last: 1 }, onGap: "accept" });
  await subscription.caughtUp();
  const sequence = (await subscription.boundary())?.sequence ?? null;
  return sequence === null ? "" : placeKey(0, sequence);
}
