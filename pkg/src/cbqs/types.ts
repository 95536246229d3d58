/** What an application sees of a stream. Every u64 is a `bigint`, every id 64 lower-case hex digits, every time in milliseconds. */
import type { ErasedItem, ErasureOrderItem } from "./erasure-types.js";
import type { Changes, Hold } from "./page/session.js";
import type { AuthorCertificate, AuthorFields } from "./author-types.js";
import type { Profile, StoragePath } from "../common/profile.js";
import type { Sessions } from "../runtime/sign-out/sessions.js";
import type { MemberKey } from "../keys/agreement.js";

import type { ChainReader } from "./page/chain-reader.js";
import type { Place } from "./snapshots.js";
import type { VoidHandler } from "./page/void.js";
import type { Failure, Remedy } from "../common/failure.js";
import type { Role } from "../runtime/service.js";

export type { Failure, Remedy, Role };

/**
 * What was really verified about an item, never more than its subscription's mode allows.
 *
 * - `lane-set`: the signed checkpoint commits exactly these records of this lane (CIP-39 §12.2.1). It says nothing of other lanes.
 * - `claimed`: as `lane-set`, but only the provider's signed claims say that the batches around it have no record of these lanes.
 *   `from: { last }` and `loadEarlier` give it for a quiet lane of a busy stream.
 * - `full-batch`: the whole batch was recomputed, every lane, every sequence (CIP-39 §12.2).
 * - `receipt`: the provider signed a receipt for this record, and it follows the receipt before it: in its lane, and in the whole stream where
 *   every lane is subscribed (CIP-39 §14.1).
 * - `transition`: the provider signed this change of broker epoch, and it follows our history (CIP-39 §12.1).
 */
export type Assurance = "lane-set" | "claimed" | "full-batch" | "receipt" | "transition";

/** What records of both classes have. Each was durably stored with its position before it was handed out. */
export interface RecordFields extends AuthorFields {
  /** The local number of the item in its subscription, ascending: what `after` takes. Items that `loadEarlier` fetched have 0 and below. */
  item: bigint;
  /** Who wrote it, and what: members write `application` records, the provider the others. */
  record: "application" | "lane-created" | "lane-closed" | "key-batch-header" | "key-envelope";
  lane: string;
  messageId: string;
  /** Names the record on every device, also after a recovery or a migration. `StreamAdmin.erase` takes it. */
  position: string;
  createdAtMs: bigint;
  expiresAtMs: bigint;
  encryptionGeneration: bigint;
  /** The plaintext; null for as long as `sealed` says why there is none. */
  payload: Uint8Array | null;
  /** `encryption/no-key`: readable once its key is added. `verify/aead`: it does not open under the key of its generation. */
  sealed: "encryption/no-key" | "verify/aead" | null;
  /** @internal A hash of the payload. */
  fingerprint?: number;
  /** @internal An earlier record has brought the same message. */
  isRepeat?: true;
  /** @internal The last of the repeats and refused records that directly follow it. */
  lastHidden?: { messageId: string; brokerEpoch: bigint | null; sequence: bigint };
}

/** A verified record of a fast stream. */
export interface RecordItem extends RecordFields {
  kind: "record";
  brokerEpoch: bigint;
  /** The sequence in the broker epoch, over all lanes. */
  sequence: bigint;
  /** The digest of the checkpoint that covers it. */
  checkpoint: string;
  assurance: "lane-set" | "claimed" | "full-batch";
}

/** A verified record of a standard stream. */
export interface StandardRecordItem extends RecordFields {
  kind: "standard-record";
  /** The sequence in the stream, over all lanes. */
  sequence: bigint;
  /** The digest of its receipt. */
  receipt: string;
  assurance: "receipt";
}

/** A verified change of broker epoch. After a `void` one, what was above `lastDurableSequence` is void; what became of own appends is for `onVoid`. */
export interface TransitionItem {
  kind: "transition";
  item: bigint;
  transition: "clean" | "void";
  fromEpoch: bigint | null;
  toEpoch: bigint;
  digest: string;
  lastDurableCheckpoint: string;
  lastDurableSequence: bigint | null;
  /** Absent when a crashed provider does not know what it emitted. */
  lastProvisionalSequence: bigint | null;
  assurance: "transition";
}

/** A hole in the history: what lay here was not seen, and no snapshot stands for it. It is never presented as complete. */
export interface GapItem {
  kind: "gap";
  item: bigint;
  /** The last record before the hole; null where there was none. */
  after: Place | null;
  /** The first record that may come behind it. */
  before: Place;
  /** `retention-anchor`: the provider signed that what lay behind its floor is gone. `none`: it merely went on further along. */
  assurance: "retention-anchor" | "none";
  /** After a recovery: the records that this subscription had stored, and that the restored provider lacked. */
  lost?: readonly LostRecord[];
  /** @internal The provider has these records, and a list has left them out. The worker's `fillHole` takes this number. */
  hole?: bigint;
}

/** A record of an earlier stream. A client that is opened with `offline: "previous"` can still read it. */
export interface LostRecord {
  item: bigint;
  messageId: string;
}

/** Snapshots that stand for everything before them: an application that reads items from the start begins again with what they hold. */
export interface SnapshotItem {
  kind: "snapshot";
  item: bigint;
  snapshots: readonly { lane: string | null; reference: Uint8Array; hash: string; encryptionGeneration: bigint }[];
  /** Bound to an authentic receipt and signed by an authorized key. What they say is the word of whoever holds that key. */
  assurance: "snapshot";
}

/** An entry that a subscription stores and yields: a record, an erased record, an erasure order, an epoch transition, a gap or a snapshot. Check `kind`. */
export type Item = RecordItem | StandardRecordItem | ErasedItem | ErasureOrderItem | TransitionItem | GapItem | SnapshotItem;

/** The durable position of a subscription: it moves in the same transaction as its rows, or not at all. */
export interface Boundary {
  brokerEpoch: bigint | null;
  /** The last verified sequence of that epoch; null before its first checkpoint. */
  sequence: bigint | null;
  /** The digest of the last verified checkpoint or adopted transition. */
  checkpoint: string | null;
  /** The last item stored; 0 when there is none. */
  lastItem: bigint;
  revision: bigint;
  /** What the history begins from: the provider's word at the first subscription, the stream's first record, a signed floor behind a gap, or a snapshot. */
  anchor: "provider" | "genesis" | "retention" | "snapshot";
}

/** A record of a fast stream as it came: in order within its broker epoch, and nothing of it proven. A subscription confirms it, or does not. */
export interface PaintedRecord extends Omit<RecordFields, "item" | "position"> {
  kind: "painted-record";
  brokerEpoch: bigint;
  sequence: bigint;
  assurance: "none";
}

/** Which lanes are painted as they come. */
export interface TailSpec {
  lanes: readonly string[] | "all";
  verification: "none";
}

/** What a subscription was sent, as an audit file: `audit` of `remuda/verify`, and `npx remuda audit`, judge it again. */
export interface Recording {
  file: Uint8Array;
  items: number;
  /** False when something was left out: for want of room, or because the subscription was left meanwhile. */
  isComplete: boolean;
}

/** Which lanes, verified how (CIP-39 §13.1): by proofs or whole batches on a fast stream, by receipts on a standard one. */
export type SubscriptionSpec =
  | { lanes: readonly string[]; verification: "scoped-proofs" | "receipts" }
  | { lanes: "all"; verification: "full-stream" | "receipts" };

/** A record to append. */
export interface AppendRecord {
  lane: string;
  payload: Uint8Array;
  /**
   * 64 hex digits; random when absent. For a day, the provider stores a member's id once in each lane. A repeat gets the first
   * record, or fails with `provider/idempotency-conflict` if its content differs.
   */
  messageId?: string;
  expiresAtMs?: bigint;
  /**
   * Default true: the record is stored after all earlier records of its lane. A provider without pipelining takes one per round trip.
   * With false, up to 96 such records are in flight on any WebSocket. One that must be retried may then arrive after later ones.
   */
  ordered?: boolean;
  /** @internal On a stream with authors, null disclaims the record. The owner's client may name a user. */
  signAs?: string | null;
  /** @internal A copy keeps this verdict of its original, so that documents still skip it. */
  unverified?: "unsigned" | "unknown-key";
  /** @internal The date to sign if `messageId` has none. Defaults to now. Null signs no date. */
  signedAtMs?: bigint | null;
  /** @internal The unconfirmed page that has made it. It is signed and sent only after its release. */
  heldBy?: string | undefined;
  /** @internal Why it can never be sent. */
  failure?: Pick<AppendFailure, "code" | "meaning"> | null;
  /** @internal How long ago it was made. */
  ageMs?: number;
  /** @internal For `send`. The record is stored only after the previous one, whose `serial` is `after`. Zero names none. */
  series?: { serial: bigint; after: bigint };
}

/** A record whose payload is sent as UTF-8. */
export type TextRecord = Omit<AppendRecord, "payload"> & { payload: string };

/** An acknowledgement of a fast stream: the provider has the record, and may still lose it (CIP-39 §12). */
export interface ProvisionalAppend {
  brokerEpoch: bigint;
  sequence: bigint;
  durable: false;
}

/** A record that is durable at the provider, by its signature. */
export interface DurableAppend {
  /** Null on a standard stream. */
  brokerEpoch: bigint | null;
  sequence: bigint;
  durable: true;
  /** The digest of its receipt, or on a fast stream of the checkpoint that covers it. */
  evidence: string;
  /** The `position` that readers get for the record. It is empty for a repeat of a record whose copy the owner has not mapped. */
  position: string;
  /** @internal From the worker, for a record of a replaced stream: the place of its copy, or "" if that is unknown. */
  copyPlace?: string;
}

/**
 * Where an entry of the outbox stands. `queued`: it was never sent. `sent`: its outcome is not known. `provisional`: a fast stream acknowledged
 * it; a change of epoch can make it void, and then it is `queued` again, as the same bytes, or `void` until `onVoid` has decided. `durable` and
 * `failed` are final.
 */
export type AppendState = "queued" | "sent" | "provisional" | "void" | "durable" | "failed";

/** Why an append ended without a durable record. */
export interface AppendFailure {
  code: string;
  remedy: string;
  rule: string;
  meaning: string;
}

/** An entry of the outbox stands elsewhere, and the database holds that. */
export interface AppendEvent {
  type: "append";
  entry: bigint;
  messageId: string;
  state: AppendState;
  /** As what, from `provisional` on. */
  record: ProvisionalAppend | DurableAppend | null;
  /** Why it `failed`. */
  failure: AppendFailure | null;
}

/** An entry of the outbox: what waits, and the newest of what has ended. */
export interface OutboxEntry extends Omit<AppendEvent, "type"> {
  lane: string;
  createdAtMs: bigint;
  expiresAtMs: bigint;
  /** The plaintext; null once it is durable, and while `sealed` says why it cannot be read. */
  payload: Uint8Array | null;
  sealed: "encryption/no-key" | "verify/aead" | null;
}

/** A lane to create. Its id derives from the stream and `laneNonce`, random when absent: the same nonce is the same lane. */
export interface NewLane {
  laneNonce?: string;
  /** The hash of what the application knows of the lane; zero when absent. */
  metadataHash?: string;
}

/** A lane of a stream, as the provider reports it. `lane` is its id in hex. */
export interface Lane {
  lane: string;
  metadataHash: string;
  status: "active" | "closed";
}

/** A lane as it is since a mutation, and the digest of the receipt of its event. */
export interface LaneMutation extends Lane {
  receipt: string;
  /** @internal The place of the event, from its signed receipt. */
  place: string;
  /** @internal Whether the receipt is that of this lane's creation. */
  isCreation: boolean;
}

/** Lanes, ascending by id, and what to ask for the next page after; null at the end. */
export interface LanePage {
  lanes: Lane[];
  nextAfter: string | null;
}

/** The key of one encryption generation (CIP-39 §9). */
export interface DataKey {
  generation: bigint;
  /** 32 bytes. */
  key: Uint8Array;
}

/** The state and progress of one subscription in `Status.subscriptions`. */
export interface SubscriptionStatus {
  key: string;
  lanes: readonly string[] | "all";
  verification: string;
  /** `stalled`: records arrive but their checkpoint is overdue. It becomes `live` again with the next checkpoint. */
  state: "opening" | "live" | "stalled" | "re-entering" | "failed" | "ended";
  boundary: Boundary | null;
  /** Records that came and wait for their checkpoint. They are in no database yet. */
  waiting: number;
  verifiedRecords: bigint;
  verifiedBatches: bigint;
  /** The peer's claim, not ours. */
  durableWatermark: bigint | null;
  /** Whether it has stored all that the provider had when it opened. Null if the provider has no range reads and so cannot tell. */
  caughtUp?: boolean | null;
  /** The first sequence that the provider still has, by a signed floor that this subscription is behind: it has failed for that. */
  floor: bigint | null;
  failure: Failure | null;
}

/** The state of a client's connection, storage, subscriptions and outbox, as `Remuda.status` returns it. */
export interface Status {
  connection: "idle" | "connecting" | "open" | "waiting" | "closed";
  /** What frames travel over, while `connection` is `open`. */
  transport: "web-socket" | "long-poll" | null;
  /** When the next attempt is due, while `connection` is `waiting`. */
  retryAtMs: number | null;
  /**
   * - `ready`: what is verified is kept; `memory`: nothing is, as was asked for.
   * - `quota`: the last write found no room. What it was for has failed, and goes on when it is subscribed to again.
   * - `recovering`: the worker broke, or the browser closed or deleted the database (`evicted`): another worker opens it anew, at `retryAtMs`.
   * - `blocked`: it cannot be opened yet, because another tab holds an older version of it.
   */
  storage: "ready" | "blocked" | "quota" | "evicted" | "recovering" | "memory";
  subscriptions: readonly SubscriptionStatus[];
  /** How many appends stand where; `failed` ones are kept until they are dismissed. */
  outbox: OutboxStatus;
  /** Of a fast stream; null before anything of it was seen. */
  watermarks: Watermarks | null;
  /**
   * How far the provider's clock is ahead of this device's, in milliseconds; negative when the device is ahead. Zero until what the provider
   * said shows that the device's clock cannot be right, then a correction of at most a day. What is appended is dated with it.
   */
  clockOffsetMs: number;
  /** Why the connection closed by itself. Iterators and tickets end with this failure. */
  halted?: Failure | null;
}

/** What one user stores of one stream. */
export interface StorageUsage {
  /** The total, outbox included. */
  bytes: number;
  /** Open or not. A record that several of them include counts towards the bytes of one. */
  subscriptions: { key: string; lanes: readonly string[] | "all"; items: number; bytes: number }[];
  outbox: { items: number; bytes: number };
}

/** The number of outbox entries in each state. */
export interface OutboxStatus {
  queued: number;
  sent: number;
  provisional: number;
  void: number;
  failed: number;
}

/** How far a fast stream has come in its latest broker epoch, as far as this client saw (CIP-39 §12). */
export interface Watermarks {
  brokerEpoch: bigint;
  /** The highest record that was emitted or acknowledged: it may still be lost. */
  provisional: bigint | null;
  /** The highest record that a verified checkpoint covers. */
  durable: bigint | null;
}

/** A batch was verified and is durable. With many subscriptions, each gets only the batches that have its records. */
export interface BatchEvent {
  type: "batch";
  key: string;
  /** The digest of its checkpoint receipt. */
  checkpoint: string;
  brokerEpoch: bigint;
  firstSequence: bigint;
  lastSequence: bigint;
  /** How many records of it are ours. */
  records: number;
  laneMapRoot: string;
  servedAtHeight: bigint;
  assurance: string;
  committedAtMs: bigint;
  /** The Ed25519 key that the checkpoint's signature was verified with, where the client says it. */
  signingKey?: string;
  /** The number of the last item that is stored with it. */
  lastItem?: bigint;
}

/** A position goes on behind a hole, which is its last item. */
export interface GapEvent {
  type: "gap";
  key: string;
  lastItem: bigint;
}

/** A change of broker epoch was verified and is durable. */
export interface TransitionEvent {
  type: "transition";
  key: string;
  transition: "clean" | "void";
  fromEpoch: bigint | null;
  toEpoch: bigint;
  /** How many records waited here without a checkpoint and were dropped. */
  discarded: number;
  /** How many of our own appends were acknowledged in the epoch that ended and are void: see `onVoid`. */
  returned: number;
  /** The number of the last item that is stored with it. */
  lastItem?: bigint;
}

/** Something was refused. `key` names the subscription that it ended or held up, if it was one. */
/** Verified records of a standard stream are durable. */
export interface ReceiptsEvent {
  type: "receipts";
  key: string;
  lastSequence: bigint;
  /** The digest of the last receipt. */
  receipt: string;
  records: number;
  assurance: "receipt";
  lastItem: bigint;
}

/** Reports an error. `key` names the subscription, and is null if the error concerns none. */
export interface FailureEvent {
  type: "failure";
  key: string | null;
  failure: Failure;
}

/** A key batch to publish (CIP-39 §9.3): by the rotation workload of the stream's owner. */
export interface KeyBatch {
  /** The active generation, to add members to it; or the next, of which `recipients` is then the whole membership. */
  generation: bigint;
  /** The members' public keys, 32 bytes each. */
  recipients: readonly Uint8Array[];
  /** The one data key of that generation, 32 bytes. */
  dataKey: Uint8Array;
  /** Ed25519, which the stream's record names. Not extractable will do. */
  rotationKey: CryptoKey;
  /** @internal The last batch, and the earlier recipients of `generation`, for a client that does not read the key stream. */
  after?: { digest: Uint8Array; recipients: readonly Uint8Array[] };
}

/** What became of the data key of a generation, by the key stream. Items of it that were `sealed` can be read again once it is `opened`. */
export interface KeyEvent {
  type: "key";
  /**
   * - `opened`: its key is known. Whether it is the active one, the chain says.
   * - `removed`: its batch names this member not. What was sealed up to `lastReadable` stays readable; null when nothing ever was.
   * - `not-opened`: the envelope gave no key, for what `failure` says. The following goes on.
   * - `failed`: the batches are not what they must be, or the member's key could not be used: nothing more is followed until the next start.
   */
  state: "opened" | "removed" | "not-opened" | "failed";
  generation: bigint | null;
  lastReadable: bigint | null;
  failure: Failure | null;
}

/** Signs 32-byte digests as the holder of the grant: a non-extractable WebCrypto key, or a function of your own. Calls can overlap. */
export type Signer = CryptoKey | ((digest: Uint8Array<ArrayBuffer>) => Promise<Uint8Array>);

/** The member key and grant with which a client receives an encrypted stream's data keys from its key stream. */
export interface KeyStreamOptions {
  memberKey: MemberKey;
  /** `StreamGrantV1` of the key stream, canonical bytes. */
  grant: Uint8Array;
  /** As that of {@link ConnectOptions}, for the key stream. */
  renewGrant?: () => Promise<Uint8Array>;
  /** @internal The client publishes batches, and reads none. */
  onlyPublishes?: boolean;
}

/**
 * Options of `connect` for an application that supplies its own grant and keys.
 * With an access endpoint, call `connect(url)` instead.
 */
export interface ConnectOptions {
  /** The base URL of the chain node that the stream and the provider are read from; or of several, which must agree. */
  node: string | URL | readonly (string | URL)[];
  /** How many of the nodes must give the same bytes: more than half, which is the default. */
  quorum?: number;
  /** Reads the chain instead of `node`, which may then be `[]`. */
  readChain?: ChainReader;
  /** The provider's public key. If the stream names another, the client halts with `client/provider-key-mismatch`. */
  providerKey?: string;
  /** The result of the owner's `authority()`. Without it, an erased record ends its subscription. `connect(url)` needs none. */
  authority?: string;
  /** The stream's class. With it, `subscribe` needs no `verification`. */
  class?: "fast" | "standard";
  /** Accepts names wherever a lane or group id is expected. `connect(url)` switches it on. */
  laneNames?: boolean;
  /** @internal An access endpoint names Remuda's provider, so subscriptions read ranges while the first session opens. */
  readsEarly?: boolean;
  /** @internal The owner's facts. Chain reads must agree with them, and each of `dataKeys` counts as activated. */
  facts?: OwnerFacts | undefined;
  /** @internal The name of the keys. Signing it out ends a client in memory. */
  keyName?: string;
  /** @internal The signer's certificate. The leader holds the appends of other keys, and a page signs them again. */
  certificate?: AuthorCertificate | undefined;
  /** @internal See `ServiceOptions`. */
  route?: string[];
  /** @internal Added to `user` for everything but documents and files. */
  partition?: string;
  /** @internal Present if the endpoint has not confirmed the user yet. */
  hold?: Hold | undefined;
  /** @internal The stored grant is of a user whom the endpoint has refused since. */
  isRefused?: boolean;
  /** @internal See `Session`. */
  askUser?(changes: Changes): unknown;
  /** @internal */
  answeredAtMs?: number;
  /** @internal */
  signedInAtMs?: number;
  /** @internal Gets the client before it has opened. */
  onCreated?(remuda: object): void;
  /** @internal The worker starts once the result has resolved. */
  delay?(): unknown;
  /** `CbqsSigningContextV1` in hex: which chain this is about. */
  context: string;
  streamId: string;
  /** `StreamGrantV1`, canonical bytes. */
  grant: Uint8Array;
  /**
   * Gives another grant: asked for before the one in force ends, when the provider refuses it or a right is missing, and by `renew()`. A call that
   * throws is made again later. Without it such an end is told as a `failure`.
   */
  renewGrant?: () => Promise<Uint8Array>;
  /**
   * Decides about own appends that a fast stream acknowledged and lost; the same in every tab, and asked in that which holds the connection. Their
   * lane waits for it, over restarts too. A call that throws is a `failure`, and is made again when the connection is next opened. Without it
   * they are sent again by themselves, which is right for operations that stand by themselves.
   */
  onVoid?: VoidHandler;
  /**
   * What becomes of an append that waited while the stream's encryption generation changed. `fail`, the default: it ends as
   * `encryption/generation-stale`, and is yours to append again. `reseal`: it is sealed anew for whoever is a member now, in its place and under its
   * `messageId`, once the key has come. One that may have been taken under the former generation fails either way.
   */
  staleAppends?: "fail" | "reseal";
  signer: Signer;
  /** The name of the IndexedDB database. Default `remuda`. */
  database?: string;
  /**
   * Whose data this is. Users of one database share no records, positions, unsent appends or keys. Defaults to the name given to `holderKey(name)`
   * when `signer` is that key, and to `"default"` otherwise.
   */
  user?: string;
  /** `memory` stores nothing. A browser defaults to `durable`. Node defaults to `memory`, and takes `{ path }` for durable storage. */
  storage?: "durable" | "memory" | StoragePath;
  /** @internal */
  profile?: Profile;
  /** @internal Those at the start of `connect`. */
  sessions?: Sessions | undefined;
  /**
   * Says that the stream is encrypted, with the data keys that are known so far. A stream that is encrypted without it, or not although it
   * is given, is refused as `encryption/mismatch`.
   */
  dataKeys?: readonly DataKey[];
  /**
   * Follows the key stream of an encrypted stream, so that data keys come by themselves, as `key` events tell. `grant` is of the key stream,
   * with REPLAY, for the same signer. `memberKey` is what {@link memberKey} gives: its public key is what the grant of the main stream binds.
   */
  keyStream?: KeyStreamOptions;
  /** Overrides the registered endpoints, of one transport or of both (`ws:`, `http:`); only with `allowLoopback`. */
  endpoint?: string | URL | (string | URL)[];
  /**
   * Uses only this transport. By default the client prefers a WebSocket, and falls back to long-poll.
   * Tabs share one connection, which has the transport of the leading tab.
   */
  transport?: "long-poll" | "web-socket";
  /** Opts in to `http://` and `ws://` on loopback, for development. Default false. */
  allowLoopback?: boolean;
  /** Starts `remuda/worker` as a module worker, where the bundler does not find it by itself. */
  worker?: () => Worker;
  /** Ends the opening with its reason. */
  signal?: AbortSignal;
}

/** The owner's word on a stream. A client waits while the provider's record disagrees with it. */
export interface OwnerFacts {
  class: "fast" | "standard";
  providerKey: string;
  /** The key that signs key batches. Null if the stream is not encrypted. */
  rotationKey: string | null;
  /** How many erasure orders the provider has. Absent if there are none. */
  erasures?: number;
  /** Every admin key that the stream has had. Null if the owner does not know the earlier ones. */
  adminKeys: string[] | null;
  /** By the stream's retention, only records from before this time can have expired. Zero if none can have, and absent if the owner does not know. */
  expiredBeforeMs?: number;
  /** Whether the provider must show the receipt before a floor, and before the start of each lane. */
  hasPredecessors?: boolean;
  /** The floors of a standard stream through this sequence are from before 0.5.0, and lack those receipts. */
  undatedFloor?: number;
  /** The owner has accepted the loss of the records before this point: a broker epoch and a sequence, as 32 hex digits. */
  acceptedFloor?: string;
  /** By the owner's clock, the records from this point on are too young to have expired. */
  retainedFrom?: string;
  /** The owner's time. */
  nowMs?: number;
  /** @internal The owner's clock minus this device's. The client adds it to the answer. */
  offsetMs?: number;
  /** @internal How far this device's clock was ahead of the grant's date. The client adds it to the answer. */
  deviceAheadMs?: number;
}
