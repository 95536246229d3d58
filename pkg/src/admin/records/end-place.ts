/** Finds the end of a stream with a signature, because the protocol has no signed end marker. */
import type { Remuda } from "../../cbqs/remuda.js";
import { storeClient } from "../../cbqs/store/client.js";
import type { PlaceKey } from "../../cbqs/store/types.js";
import { RemudaError } from "../../common/error.js";
import { placeKey } from "../../common/place.js";
import { adminError } from "../base/error.js";
import { randomHex } from "../base/keys.js";
import type { StreamClass, StreamRecord } from "../base/types.js";
import { DEFAULT_LANE, decodeLaneEvent } from "./copy-lanes.js";
import type { Goal } from "./read-lane.js";

/** A signed place that lies after every earlier record of a stream. */
export interface End {
  place: PlaceKey;
  receipt: string;
  /** On a fast stream, the checkpoint that has this place. */
  goal?: Goal;
}

/** Creates a lane. Its random id makes the receipt new, so every earlier record lies before it. */
export async function markEnd(remuda: Remuda, streamClass: StreamClass): Promise<End> {
  if (streamClass === "fast") return provenEnd(remuda);
  const { lane, place, receipt, isCreation } = await remuda.createLane();
  if (!isCreation) throw adminError("admin/unreachable", `it answered for the new lane ${lane} with another receipt`);
  return { place, receipt };
}

/** The place of a revocation. If the provider refuses the new lane, it is the last place that the provider shows signed. */
export async function endPlace(remuda: Remuda, stream: StreamRecord): Promise<PlaceKey> {
  try {
    return (await markEnd(remuda, stream.deliveryClass)).place;
  } catch (thrown) {
    // A full stream must not prevent a removal.
    if (!RemudaError.from(thrown).code.startsWith("provider/")) throw thrown;
    // The last records may still await their checkpoint.
    if (stream.deliveryClass === "fast") await remuda.wait(1_000 + stream.config.fastBatchMaxMs);
    return claimedHead(remuda, stream.deliveryClass);
  }
}

/** The receipt of a fast record is not part of the stream's history, so only a checkpoint proves its place. */
async function provenEnd(remuda: Remuda): Promise<End> {
  const [laneNonce, stop, spec] = [randomHex(32), new AbortController(), { lanes: [DEFAULT_LANE] }];
  const [lane, events] = [await remuda.laneId(laneNonce), remuda.subscribe({ ...spec, signal: stop.signal })];
  const find = async (): Promise<Goal> => {
    for await (const item of events) {
      if (item.kind !== "record" || item.record !== "lane-created" || !item.payload) continue;
      if ((await decodeLaneEvent(remuda, item.payload)).lane === lane)
        return { place: placeKey(item.brokerEpoch, item.sequence), checkpoint: item.checkpoint };
    }
    throw RemudaError.client("client/closed");
  };
  const creation = events.caughtUp().then(() => remuda.createLane({ laneNonce }));
  const [goal, { receipt }] = await Promise.all([find(), creation]).finally(() => stop.abort());
  // The next call must start at the head again, and not download the records in between.
  await remuda.subscribe(spec).remove();
  return { place: goal.place, receipt, goal };
}

export async function claimedHead(remuda: Remuda, streamClass: StreamClass): Promise<PlaceKey> {
  if (streamClass === "fast") return (await storeClient(remuda).heads({ lanes: [] })).checkpoint?.place ?? "";
  // Once every record has expired, the signed floor is the end.
  const subscription = remuda.subscribe({ lanes: "all", from: { last: 1 }, onGap: "accept" });
  await subscription.caughtUp();
  const sequence = (await subscription.boundary())?.sequence ?? null;
  return sequence === null ? "" : placeKey(0, sequence);
}
