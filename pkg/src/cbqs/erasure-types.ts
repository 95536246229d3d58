/** The items of an erasure (`spec/ERASURE.md`). */
import type { Abortable } from "../common/abort.js";
import type { Remuda } from "./page/remuda.js";
import type { Place } from "./snapshots.js";

/** A record's place, and the digest of the checkpoint or the receipt that proves it. */
type Proven = { sequence: bigint } & (
  | { brokerEpoch: bigint; checkpoint: string }
  | { brokerEpoch: null; receipt: string }
);

interface ErasureFields {
  /** The local number of the item in its subscription. */
  item: bigint;
  lane: string;
  messageId: string;
  /** The position of this record. An erased record keeps the one that it had. */
  position: string;
  createdAtMs: bigint;
  /** The date of the owner's order, in milliseconds since 1970. */
  erasedAtMs: bigint;
  payload: null;
}

/** A verified record whose payload the stream's owner has erased. The owner's signed order was verified too. */
export type ErasedItem = ErasureFields &
  Proven & {
    kind: "erased";
    assurance: "lane-set" | "claimed" | "full-batch" | "receipt";
  };

/** @internal What a verified order deletes on a device, besides stored records. */
export type VerifiedOrder = Pick<ErasureOrderItem, "lane" | "isWholeLane" | "files">;

/** @internal A verified order of the provider's list. `places` has 16 bytes for each record that it lists. */
export type ListedOrder = VerifiedOrder & { id: string; bytes: Uint8Array; places: Uint8Array };

/** @internal The owner's answer to a member who deletes a file. Without an erasure, only the provider deletes it. */
export type FileErasure = "erased" | "denied" | "not-erased";

/** The result of erasing a message from a page. */
export interface Erasure {
  /** The hashes of the files that were erased with it. */
  files: string[];
  /** The hashes of the files that it or its edits name, and that stay. With `files: true`, another member has uploaded those. */
  keptFiles: string[];
}

/** @internal The `erase` of a request for access. Without `message`, it is for the lane's changes whose message is erased. */
export interface EraseRequest {
  /** The user of the last answer. `askOwner` adds it. */
  user?: string | undefined;
  streamId: string;
  lane: string;
  message?: { id: string; position: string | null; files: boolean };
}

/** @internal */
export interface EraseAnswer extends Partial<Erasure> {
  outcome: "erased" | "denied" | "no-message" | "busy";
  /** The number of the stream's orders since. */
  orders: number;
}

/** The owner's signed order to erase earlier records or files of its lane. This client's stored records are erased already. */
export type ErasureOrderItem = ErasureFields &
  Proven & {
    kind: "erasure-order";
    assurance: "order";
    /** The places of the erased records in this stream. `Subscription.erasedPositions` gives their positions. */
    records: readonly Place[];
    /** Whether it erases every earlier record of the lane, as for a deleted document. */
    isWholeLane: boolean;
    /** The hashes of the erased files. */
    files: readonly string[];
  };

/** @internal The exports of `client/erase.ts` that a lane of messages calls. */
export interface Eraser {
  eraseOwn(
    remuda: Remuda,
    lane: string,
    message: { id: string; position: string | null },
    options: { files?: boolean } & Abortable,
  ): Promise<Erasure>;
  eraseOrphans(remuda: Remuda, lane: string): Promise<void>;
}
