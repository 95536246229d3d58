/** What a stream's worker tells its page and the workers of other tabs. */
import type { Wrapped } from "../keys/wrapping.js";
import type { RecordSigner } from "./author-types.js";
import type { DeliveryEvent, DeliveryStateEvent, GroupEvent, UndecryptableEvent } from "./group-types.js";
import type { AnySpec } from "./options.js";
import type { FloorEvent, FollowedEvent } from "./store/types.js";
import type {
  AppendEvent,
  BatchEvent,
  DataKey,
  Failure,
  FailureEvent,
  GapEvent,
  KeyEvent,
  OutboxEntry,
  PaintedRecord,
  ReceiptsEvent,
  Status,
  TransitionEvent,
} from "./types.js";
import type { Wanted } from "./worker/demand.js";
import type { StatusMessage } from "./worker/shared-status.js";

/** New rows are durable. */
export interface CommittedEvent {
  type: "committed";
  key: string;
  lastItem: bigint;
}

/** Checkpoints, transitions or append receipts were verified. They may not be stored yet. */
export interface SignedEvent {
  type: "signed";
  providerKey: string;
  /** Each is a `HeldObjectV1`, which `verifyReceipt` takes. */
  objects: Uint8Array[];
}

export type ClientEvent =
  | { type: "status"; status: Status }
  /** The outbox no longer has this entry. */
  | { type: "forgotten"; entry: bigint }
  /** A tab has renewed the grant. A grant is no secret, because it needs its holder's key. */
  | { type: "grant"; grant: Uint8Array }
  /** A 401 has paused this tab until its next grant. */
  | { type: "grant-suspended" }
  /** Another tab has given a data key. This event goes only to the worker's own page. */
  | { type: "received-key"; dataKey: DataKey }
  /** A tab has changed held entries of the outbox. */
  | { type: "outbox" }
  /** The leader has held the appends of an earlier key. */
  | { type: "held" }
  /** A call has failed with evidence. This event goes only to the worker's own page. */
  | { type: "evidence"; failure: Failure }
  /** A reply of the presence relay. */
  | { type: "presence"; bytes: Uint8Array }
  | CommittedEvent
  | SignedEvent
  | FollowedEvent
  | FloorEvent
  | BatchEvent
  | ReceiptsEvent
  | TransitionEvent
  | GapEvent
  | AppendEvent
  | VoidEvent
  | PaintedEvent
  | TailFailedEvent
  | KeyEvent
  | DeliveryEvent
  | UndecryptableEvent
  | DeliveryStateEvent
  | GroupEvent
  | FailureEvent;

/** Every own append that is void and not decided. For the page of the owner. */
export interface VoidEvent {
  type: "void";
  appends: readonly OutboxEntry[];
}

/** A record of a tail. */
export interface PaintedEvent {
  type: "painted";
  key: string;
  record: PaintedRecord;
  signer?: RecordSigner | undefined;
}

/** A tail ended by what repeating cannot help. */
export interface TailFailedEvent {
  type: "tail-failed";
  key: string;
  failure: Failure;
}

/** A record that the database holds, to be sent. */
export interface Enqueued {
  entry: bigint;
  messageId: string;
  isHeld?: boolean;
}

/** A message may be lost. Followers then read the database. They repeat their subscriptions to every new leader. */
export type TabMessage =
  | Exclude<ClientEvent, { type: "status" }>
  | StatusMessage
  /** A tab cannot read the leader's changes of the status. */
  | { type: "status-wanted" }
  /** The batches of one commit. */
  | { type: "batches"; batches: BatchEvent[] }
  | { type: "subscribe"; spec: AnySpec; wanted: Wanted }
  | { type: "demand"; key: string; wanted: Wanted }
  | { type: "unsubscribe"; key: string }
  | { type: "enqueued" }
  /** The access endpoint has refused the browser's cookies. */
  | { type: "grant-suspended" }
  | { type: "decided"; events: AppendEvent[] }
  /** A tab has deleted items, which the leader may still have in memory. */
  | { type: "pruned" }
  | ({ type: "queued" } & Enqueued)
  | { type: "announce"; text: string }
  | { type: "lane-named"; lane: string }
  | { type: "data-key"; generation: bigint; wrapped: Wrapped }
  /** A tab was without a worker, and asks the leader for its grant and keys. */
  | { type: "access-wanted" }
  /** The leader has put more data keys into the vault. */
  | { type: "keys-stored" };
