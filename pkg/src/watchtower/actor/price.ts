/** The billing rules of `acquire_epoch_access`, applied before a purchase. */
import { invalid, toU64 } from "../../common/arguments.js";
import { actorError } from "./error.js";
import type { FeedHead, PaidStreamConfig, Quote, QuoteOptions } from "./types.js";

export const MAX_EPOCHS_PER_ACQUIRE = 256n;

export type PaidHead = FeedHead & { paidStreamConfig: PaidStreamConfig; keyEpoch: bigint };

export function paid(head: FeedHead): PaidHead {
  if (head.keyEpoch === null) throw actorError("actor/not-subscriber-paid-stream");
  return head as PaidHead;
}

export function price(
  { keyEpoch: current, paidStreamConfig: terms }: PaidHead,
  activeUntil: bigint | null,
  options: QuoteOptions,
): Omit<Quote, "beneficiaryAccount"> {
  const from = activeUntil === null ? current : activeUntil + 1n;
  const minimum = from > current ? current : from + terms.minPurchaseEpochs - 1n;
  const target = targetOf(options, current) ?? (minimum > current ? minimum : current);
  if (target < current) throw actorError("actor/invalid-target-key-epoch", `the current epoch is ${current}`);
  const span = target - current + 1n;
  if (span > MAX_EPOCHS_PER_ACQUIRE) throw actorError("actor/acquire-range-too-large", `requested: ${span}`);
  const epochsCharged = target < from ? 0n : target - from + 1n;
  if (epochsCharged > 0n && epochsCharged < terms.minPurchaseEpochs)
    throw actorError("actor/min-purchase-not-met", `${epochsCharged} new epochs of ${terms.minPurchaseEpochs}`);
  const publisherAmountCby = epochsCharged * terms.feePerKeyEpochCby;
  const protocolFeeCby = (publisherAmountCby * terms.protocolFeeBps) / 10_000n;
  return {
    fromKeyEpoch: from,
    toKeyEpoch: target,
    epochsCharged,
    pastEpochsCharged: from < current ? current - from : 0n,
    publisherAmountCby,
    protocolFeeCby,
    totalAmountCby: publisherAmountCby + protocolFeeCby,
  };
}

function targetOf({ epochs, targetKeyEpoch }: QuoteOptions, current: bigint): bigint | undefined {
  if (epochs === undefined) return targetKeyEpoch === undefined ? undefined : toU64(targetKeyEpoch, "targetKeyEpoch");
  if (targetKeyEpoch !== undefined) throw invalid("targetKeyEpoch", "left out when `epochs` is given", targetKeyEpoch);
  if (toU64(epochs, "epochs") === 0n) throw invalid("epochs", "at least 1", epochs);
  return current + toU64(epochs, "epochs") - 1n;
}
