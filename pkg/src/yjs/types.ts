import type { Awareness } from "y-protocols/awareness";
import type { SnapshotStore } from "../cbqs/store/types.js";

/**
 * Where a document is: by a name, from which both of its lanes derive, or by the ids of its lanes. Several documents may share an awareness lane:
 * then their clients see each other. With `name`, only the document's lane derives from the name.
 */
export type Room = string | { document: string; awareness: string } | { name: string; awareness: string };

/** Options of the `RemudaProvider` constructor. By default it connects at once and shares presence and subdocuments. */
export interface ProviderOptions {
  /** @internal False leaves `doc` empty, which saves a server one copy of the document. */
  hasView?: boolean;
  /** Default: a new one. */
  awareness?: Awareness;
  /**
   * Whether to connect at once. Default true. With false, the stored copy enters `doc` when the application is ready for it:
   * when it observes or edits `doc`, reads a `when…` member, or calls `connect()`.
   */
  connect?: boolean;
  /** Whether edits of others are shown before a checkpoint proves them. Default true. */
  paint?: boolean;
  /** Whether `awareness` is shared with others. Default true. */
  presence?: boolean;
  /** Whether loaded subdocuments are stored and shared too, each in the room "subdocument/" + its `guid`. Default true. */
  subdocuments?: boolean;
  /** Where snapshots are stored. Default: at the connection's node. All members must use the same store. */
  snapshots?: SnapshotStore;
  /** A Yjs update that every member starts with, such as a template. It counts as durable and is not appended. */
  base?: Uint8Array | null | PromiseLike<Uint8Array | null>;
}

/** A snapshot that this provider has published: its place in the stream, and its size. */
export interface PublishedSnapshot {
  brokerEpoch: bigint;
  sequence: bigint;
  bytes: number;
}

/** Who wrote a part of a document. See {@link RemudaProvider.authorOf}. */
export interface DocumentAuthor {
  user: string;
  /**
   * Null if this device has verified the user's own signature. Otherwise the part came in a snapshot,
   * and the name is the word of these users, who signed the snapshots, or of the stream's owner.
   */
  vouchedBy: readonly string[] | null;
}

/** See {@link RemudaProvider.completeness}. */
export type Completeness = "proven" | "indexed" | "expired";

/** The checkpoint through which a document is verified. */
export interface DurablePlace {
  brokerEpoch: bigint;
  /** Null at the beginning of an epoch. */
  sequence: bigint | null;
  /** The digest of the checkpoint, or of the transition, that it ends with. */
  checkpoint: string;
  /** Names this place for `Subscription.publishSnapshots`. It ascends, but is no number of a stored item. */
  item: bigint;
}
