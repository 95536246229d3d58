/** The owner's record of what a provider has removed: before this state knew the stream, or by a mishap. */

import { invalid } from "../../common/arguments.js";
import { jsonObject } from "../../common/http.js";
import { adminError } from "../base/error.js";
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
  const { removedBeforeMs, undatedFloor } = jsonObject(await storeRequest(owner, null, "expiry", "")) ?? {};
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

/** The provider's word for the records that it has removed. */
export interface Gap {
  /** Names the gap: the broker epoch and the sequence of the first record after it, as in `3:120`. */
  floor: string;
  /** The removed records are from before this time. */
  beforeMs: number;
}

/** Null if the provider has removed nothing. */
export async function readGap(owner: Owner): Promise<Gap | null> {
  const { floor, removedBeforeMs } = jsonObject(await storeRequest(owner, null, "expiry", "")) ?? {};
  if (floor === "") return null;
  if (typeof floor !== "string" || !/^[\da-f]{32}$/.test(floor) || !isCount(removedBeforeMs))
    throw adminError("admin/refused", `${owner.chain.node} does not name its floor`);
  return { floor: `${BigInt(`0x${floor.slice(0, 16)}`)}:${BigInt(`0x${floor.slice(16)}`)}`, beforeMs: removedBeforeMs };
}

/** Accepts the loss of the records before `named`, by default the provider's floor. Returns that floor. */
export async function acceptGap(owner: Owner, named?: string): Promise<string | null> {
  if (named !== undefined && !(typeof named === "string" && /^\d{1,19}:\d{1,19}$/.test(named)))
    throw invalid("floor", "EPOCH:SEQUENCE, such as 0:120", named);
  await owner.requireKnown();
  const gap = await readGap(owner);
  if (!gap) return null;
  const point = pointOf(named ?? gap.floor);
  if (point > pointOf(gap.floor)) throw invalid("floor", `at most the provider's, which is ${gap.floor}`, named);
  await owner.state.change(({ expiry }) => {
    // Without this record, readers accept every floor.
    if (expiry && point > (expiry.acceptedFloor ?? "")) expiry.acceptedFloor = point;
  });
  return named ?? gap.floor;
}

function pointOf(floor: string): string {
  return floor.replace(/(\d+):?/g, (_, part: string) => BigInt(part).toString(16).padStart(16, "0"));
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
