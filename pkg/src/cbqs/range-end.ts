/** Ends a read through a position whose record is gone. The lane may never get a later record that would end it. */
import { RemudaError } from "../common/error.js";
import { placeKey } from "../common/place.js";
import { isInherited, liesBefore } from "./position.js";
import type { Remuda } from "./remuda.js";
import type { Subscription } from "./subscription.js";
import type { Item } from "./types.js";

interface Bounds {
  afterItem: bigint | number;
  through: string;
  /** Whether a reader from the start takes over if this one finds nothing. */
  isNearEnd: boolean;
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
  let last: bigint | null = null;
  const endIfPassed = (): void => {
    if (seen === last || (last !== null && seen > last && !bounds.isNearEnd)) end.abort();
  };
  const look = async (): Promise<void> => {
    // `read` throws the same failure, after the stored items.
    const [found] = await Promise.allSettled([lastCandidate(remuda, subscription, bounds, signal)]);
    if (found.status === "fulfilled") last ??= found.value;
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
    // The end of a copied lane is only the provider's word, so the read must not count as complete.
    if (isInherited(remuda.session, bounds.through)) throw notCopiedError();
  } finally {
    end.abort();
  }
}

/** The number of the last item that can be the record at `through`. Null if that record may still arrive. */
async function lastCandidate(
  { session }: Remuda,
  subscription: Subscription,
  { through, isNearEnd }: Bounds,
  signal: AbortSignal,
): Promise<bigint | null> {
  const isCaughtUp = await subscription.caughtUp({ signal });
  const { brokerEpoch = null, sequence = null, lastItem = 0n } = (await subscription.boundary({ signal })) ?? {};
  if (isCaughtUp && (isInherited(session, through) || (isNearEnd && lastItem === 0n))) return lastItem;
  // Before its first checkpoint, an epoch's boundary lies after all earlier epochs.
  const next = placeKey(brokerEpoch, sequence === null ? 0n : sequence + 1n);
  return liesBefore(session, through, next) ? lastItem : null;
}

function notCopiedError(): RemudaError {
  const meaning =
    "The record at `through` was lost in a restore, or has expired. Take a new position from `changes()`.";
  return new RemudaError({ code: "client/stream-rolled-back", remedy: "surface", meaning });
}
