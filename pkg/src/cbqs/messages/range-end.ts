/** Ends a read through `"now"`, or through a position whose record the lane lacks. No later record may come to end it. */
import { abortable } from "../../common/abort.js";
import { Backoff } from "../../common/backoff.js";
import { RemudaError } from "../../common/error.js";
import { isInterruption } from "../../common/failure.js";
import { NEVER } from "../../common/place.js";
import type { Goal } from "../page/catch-up.js";
import type { Port } from "../page/port.js";
import type { Remuda } from "../page/remuda.js";
import { storeClient } from "../page/store/client.js";
import type { Subscription } from "../page/subscription.js";
import type { Boundary, Item } from "../types.js";
import { placeAfter } from "./placed.js";
import { isForeign, isInherited, type Lineage, liesBefore, positionOf } from "./position.js";

interface Bounds {
  afterItem: bigint | number;
  through: string;
  /** Whether a reader from the start takes over if this one finds nothing. */
  isNearEnd: boolean;
}

/** The end of a read that has not met the record at `through`. */
interface Ending {
  lastItem: bigint;
  /** Set if only the provider's word says that the lane ends there. The read must then not count as complete. */
  error?: RemudaError;
}

/** Yields the items of `read` for as long as the record at `through` can be among them. The caller stops at that record. */
export async function* untilPassed(
  remuda: Remuda,
  subscription: Subscription,
  read: (signal: AbortSignal) => AsyncIterableIterator<Item>,
  bounds: Bounds,
  callerSignal: AbortSignal,
): AsyncGenerator<Item> {
  const end = new AbortController();
  const signal = AbortSignal.any([callerSignal, end.signal]);
  let seen = BigInt(bounds.afterItem);
  let ending: Ending | undefined;
  const endIfPassed = (): void => {
    if (ending && (seen === ending.lastItem || (seen > ending.lastItem && !bounds.isNearEnd))) end.abort();
  };
  const look = async (): Promise<void> => {
    // `read` throws the same failure, after the stored items.
    const [found] = await Promise.allSettled([findEnding(remuda, subscription, bounds, signal)]);
    if (found.status === "fulfilled") ending ??= found.value;
    endIfPassed();
  };
  try {
    void look();
    for await (const item of read(signal)) {
      seen = item.item;
      yield item;
      if (item.kind === "gap") void look();
      endIfPassed();
    }
  } catch (thrown) {
    if (!end.signal.aborted || thrown !== end.signal.reason) throw thrown;
    if (ending?.error) throw ending.error;
  } finally {
    end.abort();
  }
}

/** Undefined if the record at `through` may still arrive. `isDenied` says that the provider has ended the lane before it. */
async function findEnding(
  remuda: Remuda,
  subscription: Subscription,
  bounds: Bounds,
  signal: AbortSignal,
  isDenied = false,
): Promise<Ending | undefined> {
  const { session } = remuda;
  const { through, isNearEnd } = bounds;
  const isCaughtUp = await subscription.caughtUp({ signal });
  const boundary = await subscription.boundary({ signal });
  const lastItem = boundary?.lastItem ?? 0n;
  if (liesBefore(session, through, placeAfter(boundary))) return { lastItem };
  if (!isCaughtUp) return undefined;
  if (isInherited(session, through)) return { lastItem, error: notCopiedError() };
  if (isNearEnd && lastItem === 0n) return { lastItem };
  if (isDenied || isForeign(session, through)) return { lastItem, error: notInLaneError() };
  if (await passesOtherLanes(remuda, subscription, boundary, signal))
    return findEnding(remuda, subscription, bounds, signal);
  if (!(await endsBefore(remuda, subscription, through, signal))) return undefined;
  // The record may have expired meanwhile. The boundary has then passed it.
  return findEnding(remuda, subscription, bounds, signal, true);
}

/** Waits until a fast stream's boundary has moved. It passes the batches of other lanes late. False on a standard stream. */
async function passesOtherLanes(
  remuda: Remuda,
  subscription: Subscription,
  boundary: Boundary | null,
  signal: AbortSignal,
): Promise<boolean> {
  const key = await subscription.key({ signal });
  if (remuda.statuses.get(key)?.verification === "receipts") return false;
  const hasMoved = (): boolean => placeAfter(remuda.statuses.get(key)?.boundary ?? null) > placeAfter(boundary);
  let wake = (): void => undefined;
  const unwatch = remuda.statuses.watch(key, () => wake());
  try {
    while (!hasMoved()) await abortable({ signal }, () => new Promise<void>((resolve) => (wake = resolve)));
    return true;
  } finally {
    unwatch();
  }
}

/**
 * Asks the provider whether a lane of a standard stream ends before `through`. Its boundary moves only with its own records.
 * `caughtUp` cannot tell, because the subscription may have opened before that record was written.
 */
async function endsBefore(
  remuda: Remuda,
  subscription: Subscription,
  through: string,
  signal: AbortSignal,
): Promise<boolean> {
  const { session } = remuda;
  const port: Port<"laneEnd"> = remuda.port;
  const key = await subscription.key({ signal });
  const status = remuda.statuses.get(key);
  const lane = status?.verification === "receipts" && status.lanes[0];
  if (!lane || !liesBefore(session, through, NEVER)) return false;
  const end = await askUntilAnswered(remuda, () => port.call("laneEnd", [lane], signal), signal);
  return !liesBefore(session, through, end);
}

/** The lane's present end, by the provider's word. It is asked anew, because an open subscription may lag behind it. */
export async function presentEnd(
  remuda: Remuda,
  subscription: Subscription,
  laneName: string,
  signal: AbortSignal,
): Promise<Goal> {
  if (!(await subscription.caughtUp({ signal }))) {
    const meaning = "This needs range reads, which need `remuda-provider` as the `node` and a grant with REPLAY.";
    throw new RemudaError({ code: "client/no-range-reads", remedy: "surface", meaning });
  }
  const port: Port<"laneEnd"> = remuda.port;
  const lane = await remuda.lane(laneName);
  const key = await subscription.key({ signal });
  const status = remuda.statuses.get(key);
  if (status?.verification === "receipts") {
    const end = await askUntilAnswered(remuda, () => port.call("laneEnd", [lane], signal), signal);
    return (boundary) => placeAfter(boundary) >= end;
  }
  const query = { lanes: [lane], epoch: Infinity };
  const heads = await askUntilAnswered(remuda, () => storeClient(remuda).heads(query, undefined, signal), signal);
  const last = heads.lanes[0]?.last ?? "";
  return (boundary) => placeAfter(boundary) > last;
}

/** The position of a record directly after the boundary, without its id. */
export function markAt(lineage: Lineage, boundary: Boundary | null): string {
  return positionOf(lineage, placeAfter(boundary), "");
}

/** Like an iterator, it waits through an outage. The client emits each refusal. */
async function askUntilAnswered<T>(remuda: Remuda, ask: () => Promise<T>, signal: AbortSignal): Promise<T> {
  for (const backoff = new Backoff({ firstMs: 1_000 }, remuda); ; await backoff.wait({ signal })) {
    try {
      return await ask();
    } catch (thrown) {
      if (signal.aborted || remuda.ended) throw thrown;
      if (!isInterruption(RemudaError.from(thrown))) remuda.report(thrown);
    }
  }
}

function notInLaneError(): RemudaError {
  const details =
    "the provider has no record of this lane at `through`; pass no position of another lane or stream, and take a new one after a restore";
  return RemudaError.client("client/invalid-argument", details);
}

function notCopiedError(): RemudaError {
  const meaning =
    "The record at `through` was lost in a restore, or has expired. Take a new position from `changes()`.";
  return new RemudaError({ code: "client/stream-rolled-back", remedy: "surface", meaning });
}
