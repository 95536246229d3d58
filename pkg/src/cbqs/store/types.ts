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

/** A checkpoint of content that the provider's index supplied. */
export interface Claimed extends Checkpoint {
  /** The signed claim that the lane has no further batch through it. */
  claim?: string | undefined;
}

/** Verified application records under one checkpoint. */
export interface Batch {
  end: Checkpoint;
  /** The digest of the checkpoint that the verifier has found it to continue. Empty for a stream's first batch, and null if unknown. */
  previous: string | null;
  firstSequence: bigint;
  committedAtMs: bigint;
  records: BatchRecord[];
}

export interface BatchRecord
  extends Pick<RecordFields, "lane" | "messageId" | "payload" | "sealed" | "author" | "authorship"> {
  /** @internal */
  signer?: RecordFields["signer"];
  sequence: bigint;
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
  /** The lanes that the owner has erased as a whole, by the verified orders in this batch. */
  erasedLanes: string[];
  /** The batch's evidence for the lane reader. */
  step: Uint8Array;
  /** In a replay, a range page with the batch's lane proofs and the transitions before it. */
  proof: Uint8Array | null;
}

/** A replay has passed a signed floor. */
export interface FloorEvent {
  type: "floor";
  key: string;
  /** The last place that has expired. */
  through: PlaceKey;
  step: Uint8Array;
}

/** Batches of one lane, chosen by the provider. `expired` is its unsigned word for the last batch that is gone. */
export interface HistoryPage {
  expired: PlaceKey;
  batches: Batch[];
}

/** A checkpoint's place followed by its digest. The empty string is the start of the stream. */
export type Point = string;

export interface OutlineQuery {
  lanes: string[];
  after: Point;
  through: PlaceKey;
  /** The checkpoints at which a span must end. */
  points: Point[];
}

/** The first spans of a query. Without any, the provider has no such batch. */
export interface OutlinePart {
  spans: Span[];
  /** How many batches the page had. */
  downloaded: number;
}

export interface SummaryQuery extends Pick<OutlineQuery, "after" | "points"> {
  lane: string;
}

/** Consecutive verified batches. One with a record of the query's lanes is a span of its own. */
export interface Span {
  end: Point;
  /** Evidence for the lane reader. It holds for one of `lanes` only if the reader has taken that lane's records. */
  step: Uint8Array;
  /** The query's lanes that have a record in it. */
  lanes: string[];
}

/** The evidence that a reader has of one lane before a replay. */
export interface LaneCoverage {
  /** The lane is judged through this checkpoint. */
  goal: Point;
  /** The reader's content ends here, and is proven through `proven`. */
  end: Point;
  proven: Point;
  isUnprovable: boolean;
  /** The checkpoints of content that the provider's index supplied. */
  claimed: Point[];
  /** The replayed batches with a record that the reader cannot use. */
  unreadable: Point[];
  /** The batches with records of the lane that the reader has not taken. */
  skipped: Point[];
  /** Whether the reader takes no records from the replayed batches through `proven`. */
  skipsProven?: boolean;
  /** Evidence that holds for this lane only. */
  steps?: Uint8Array[];
}

/** `Verdict` of `crate/verify/src/coverage`. */
export interface LaneVerdict {
  kind: "proven" | "expired" | "pending" | "forked" | "mixed";
  /** Null if the verdict has found two histories. */
  mark: { proven: Point; isUnprovable: boolean } | null;
}

export interface Judgement {
  verdicts: LaneVerdict[];
  /** The replay that the pending lanes need. */
  next: { after: Point; through: PlaceKey } | null;
}

export interface Permissions {
  grant: Uint8Array;
  holderKey: string;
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
  /** Its last batch that is gone, or is hidden from this grant. */
  expired: PlaceKey;
  snapshot: PlaceKey;
  /** The encryption generation of the snapshot. */
  generation: number;
  /** Present once the owner has deleted the lane. */
  deleted?: boolean;
}

export interface HeadsQuery {
  lanes: string[];
  /** The lanes whose records are to outlive retention until a snapshot covers them. */
  documents?: string[];
  /** How many records of the stream the caller is willing to replay. */
  replay?: number;
  /** The last broker epoch that the caller knows. Infinity, which JSON writes as null, stands for none. */
  epoch?: number;
  /** Asks for a compressed answer that does not repeat the lanes' ids. */
  compact?: boolean;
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
  /** The provider's signed claim about the index, in hexadecimal. It is not verified. */
  claim?: string | undefined;
}

/** An item of an audit file, in hexadecimal. */
export type AuditItem = string;

export interface OpenedSnapshot {
  end: Checkpoint;
  generation: bigint;
  content: Uint8Array;
  /** @internal The verdict on its signature, on a stream with authors. */
  publisher?: Pick<RecordFields, "author" | "authorship">;
}
