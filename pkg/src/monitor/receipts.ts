/** Signed objects that a monitor keeps, and audit files made of them. */

import { concatenate } from "../common/concatenate.js";
import { hexToBytes } from "../common/hex.js";
import type { Verifier } from "../verify/audit-glue.js";
import { type ChainNode, describeRead, readNode } from "../verify/chain-node.js";
import { describeObject, type ReceiptDescription } from "../verify/objects.js";

/** Storage that outlives the process or page. A `Map` fits. */
export interface MonitorState {
  get(key: string): string | null | undefined | Promise<string | null | undefined>;
  set(key: string, value: string): unknown;
}

export interface Receipt extends ReceiptDescription {
  /** `HeldObjectV1`. */
  bytes: Uint8Array;
  /** Ascends through the stream. A transition precedes the checkpoints of its epoch. */
  order: bigint;
}

export function toReceipt(verifier: Verifier, bytes: Uint8Array): Receipt {
  const { receipt } = describeObject(verifier, bytes);
  return { ...receipt, bytes, order: (BigInt(receipt.epoch ?? 0) << 65n) + BigInt(receipt.last ?? -1) };
}

export const inStreamOrder = (a: Receipt, b: Receipt): number => Number(a.order - b.order);

export function placeOf({ epoch, last }: ReceiptDescription): string {
  return `${last === undefined ? "the start" : `record ${last}`}${epoch ? ` of epoch ${epoch}` : ""}`;
}

/** The chain reads at these receipts' blocks. The latest read replaces one that is gone, because it names the same key. */
export async function chainReads(
  verifier: Verifier,
  nodes: readonly ChainNode[],
  receipts: readonly Receipt[],
  providerKey: string,
): Promise<Uint8Array[]> {
  const reads = new Map<string, Uint8Array>();
  const ask = async (node: ChainNode, receipt: Receipt): Promise<void> => {
    const bytes = (await readNode(node, receipt.stream, receipt)) ?? (await readNode(node, receipt.stream, null));
    const read = bytes && describeRead(verifier, bytes, receipt);
    if (bytes && read?.providerKey === providerKey) reads.set(read.height, bytes);
  };
  // A provider must not suppress evidence by taking its node offline. Without reads the file needs a pinned key.
  await Promise.allSettled(nodes.flatMap((node) => receipts.map((receipt) => ask(node, receipt))));
  return [...reads.values()];
}

const HELD_ITEM = Uint8Array.of(4);

/** An audit file (`RESOLUTIONS.md` §8) of held objects. */
export function heldFile(
  receipts: readonly [Receipt, ...Receipt[]],
  reads: readonly Uint8Array[],
): Uint8Array<ArrayBuffer> {
  const count = ({ length }: readonly unknown[]): Uint8Array => hexToBytes(length.toString(16).padStart(8, "0"));
  const [{ context, stream }] = receipts;
  const head = [new TextEncoder().encode("CBQSAUD1"), hexToBytes(context + stream), count(reads), ...reads];
  return concatenate([...head, count(receipts), ...receipts.flatMap(({ bytes }) => [HELD_ITEM, bytes])]);
}
