/** Finds the end of a stream with a signature, because the protocol has no signed end marker. */
import type { Remuda } from "../cbqs/remuda.js";
import type { PlaceKey } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { placeKey } from "../common/place.js";
import { adminError } from "./error.js";
import type { StreamRecord } from "./types.js";

/** Creates a lane. Its random id makes the receipt new, so every earlier record lies before it. */
export async function markEnd(remuda: Remuda): Promise<{ place: PlaceKey; receipt: string }> {
  const { lane, place, receipt, isCreation } = await remuda.createLane();
  if (!isCreation) throw adminError("admin/unreachable", `it answered for the new lane ${lane} with another receipt`);
  return { place, receipt };
}

/** The place of a removal. If the provider refuses the new lane, it rests on the provider's word. */
export async function endPlace(remuda: Remuda, stream: StreamRecord): Promise<PlaceKey> {
  try {
    return (await markEnd(remuda)).place;
  } catch (thrown) {
    // A full stream must not prevent a removal.
    if (!RemudaError.from(thrown).code.startsWith("provider/")) throw thrown;
    return claimedEnd(remuda, stream);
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
