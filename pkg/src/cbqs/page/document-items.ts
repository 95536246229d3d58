/** Lets `publishSnapshots` name the checkpoint of a Yjs document, which has no stored item. */
import type { Checkpoint } from "../store/types.js";

/** By worker: the latest receipts that Yjs documents stood at. */
const documentReceipts = new WeakMap<object, Map<bigint, Uint8Array>>();
const MAX_DOCUMENT_RECEIPTS = 1_024;

/** A number for a document's checkpoint that `publishSnapshots` accepts. It lies above those of all stored items. */
export function documentItem(worker: object, { brokerEpoch, sequence, receipt }: Checkpoint): bigint {
  const item = ((brokerEpoch + 1n) << 44n) + sequence;
  const receipts = documentReceipts.get(worker) ?? new Map<bigint, Uint8Array>();
  documentReceipts.set(worker, receipts.set(item, receipt));
  if (receipts.size > MAX_DOCUMENT_RECEIPTS) receipts.delete(receipts.keys().next().value as bigint);
  return item;
}

export function documentReceipt(worker: object, item: bigint): Uint8Array | undefined {
  return documentReceipts.get(worker)?.get(item);
}
