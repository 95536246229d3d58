/** Starts to date the floors of a stream that was created by an earlier release, or without the provider's registry. */
import { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import { jsonObject } from "../../common/http.js";
import type { StreamRecord } from "../base/types.js";
import type { Owner } from "./owner.js";
import { storeRequest } from "./store-request.js";

/**
 * Stores once what the provider has removed so far. Like the other pinned facts, that first answer is trusted.
 */
export async function pinExpiry(owner: Owner, stream: StreamRecord): Promise<void> {
  const { facts, expiry, creations } = await owner.state.load();
  // A state in memory would not learn that another process has shortened the retention.
  if (!facts || expiry?.hasPredecessors || stream.status !== "active" || !(owner.state.isDurable || creations)) return;
  const answer = await storeRequest(owner, null, "expiry", "").then(jsonObject, (thrown: unknown) => {
    // An earlier provider lacks the route. The stream works without it, and the next start asks again.
    if (!hasCode(RemudaError.from(thrown), ["client/snapshot-store", "client/snapshot-refused"])) throw thrown;
  });
  const { removedBeforeMs, undatedFloor } = answer ?? {};
  if (!isCount(removedBeforeMs) || !isCount(undatedFloor)) return;
  await owner.state.change((state) => {
    const expiry = state.expiry ?? { createdAtMs: 0, removedBeforeMs: 0 };
    if (expiry.hasPredecessors) return;
    state.expiry = Object.assign(expiry, { hasPredecessors: true });
    // Nothing can have expired from a stream that this state has just created.
    if (state.creations) return;
    expiry.removedBeforeMs = Math.max(expiry.removedBeforeMs, Math.min(removedBeforeMs, Date.now()));
    if (undatedFloor > 0 && stream.deliveryClass === "standard") state.expiry.undatedFloor = undatedFloor;
    if (!state.config) state.expiry.retentionMs = Number(stream.config.retentionMs);
  });
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
