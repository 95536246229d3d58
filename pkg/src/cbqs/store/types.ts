import type { PlaceKey } from "../../common/place.js";
import type { AuthorCode } from "../author-error.js";
import type { RecordFields, SubscriptionSpec, TransitionItem } from "../types.js";

export type { PlaceKey };

/** Holds the newest snapshot of each lane. Snapshots arrive signed and encrypted, and readers verify them. */
export interface SnapshotStore {
  /** Resolves to the lane's snapshot, or to null if it has none. */
  get(lane: string): Promise<Uint8Array | null>;
  /** Stores a snapshot durably, unless the lane has one with a greater `version`. Versions compare as strings. */
  put(lane: string, snapshot: Uint8Array, version: string): Promise<void>;
}

/** An authentic checkpoint. */
export interface Checkpoint {
  place: PlaceKey;
  brokerEpoch: bigint;
  sequence: bigint;
  checkpoint: string;
  receipt: Uint8Array;
}

/** Verified application records under one checkpoint. */
export interface Batch {
  end: Checkpoint;
  committedAtMs: bigint;
  records: BatchRecord[];
}

export interface BatchRecord
  extends Pick<RecordFields, "lane" | "messageId" | "payload" | "sealed" | "author" | "authorship"> {
  generation: bigint;
  /** Why the payload is withheld although it was decrypted. */
  problem?: AuthorCode;
}

/** A subscription that stores nothing. Its random `id` is its key. Without `after` it starts at the head. */
export type FollowSpec = SubscriptionSpec & { id: string; after: Omit<Checkpoint, "receipt"> | null };

export interface FollowedEvent extends Batch {
  type: "followed";
  key: string;
  /** The end of the previous batch or of a passed floor; null for the first batch from the head or from genesis. */
  after: PlaceKey | null;
  firstSequence: bigint;
  /** The payloads of its `lane-created` records. */
  laneEvents: Uint8Array[];
}

export interface Permissions {
  grant: Uint8Array;
  canAppend: boolean;
  /** Null for all lanes. */
  lanes: string[] | null;
  generation: bigint;
}

/** The provider's unsigned index of one lane. */
export interface LaneHead {
  lane: string;
  /** Its last batch. */
  last: PlaceKey;
  /** Its last batch that is gone. */
  expired: PlaceKey;
  snapshot: PlaceKey;
  /** The encryption generation of the snapshot. */
  generation: number;
}

export interface HeadsQuery {
  lanes: string[];
  /** The lanes whose records are to outlive retention until a snapshot covers them. */
  documents?: string[];
  /** How many records of the stream the caller is willing to replay. */
  replay?: number;
  /** The last broker epoch that the caller knows. Infinity, which JSON writes as null, stands for none. */
  epoch?: number;
}

export interface Heads {
  epoch: number;
  generation: number;
  /** The stream's last checkpoint. */
  checkpoint: Checkpoint | null;
  transitions: TransitionItem[];
  /** The earliest place that is within the query's `replay`. */
  replayFrom: PlaceKey;
  lanes: LaneHead[];
}

export interface OpenedSnapshot {
  end: Checkpoint;
  generation: bigint;
  content: Uint8Array;
}
