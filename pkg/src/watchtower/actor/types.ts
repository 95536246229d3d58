/**
 * The options and records of `remuda/watchtower/actor`. Names are those of CIP-7 in camel case. Amounts are CBY wei.
 * Results give addresses (20 bytes) and ids as lower-case hex without `0x`.
 */
import type { AuthorizationOptions } from "../../common/authorization.js";
import type { CommitteeKeys } from "../partials.js";
import type { WrappedDek } from "../recovery-api.js";
import type { Filter, Stream } from "../types.js";
import type { ActorEvent } from "./events.js";

/** One call, for the application's `read` or `submit`. */
export interface ActorCall {
  /** For example `get_head` or `acquire_epoch_access`. */
  method: string;
  /** The stream's own actor, or the Stream Key Manager. */
  target: "stream" | "key-manager";
  stream: Stream;
  /** The arguments as deterministic CBOR. */
  body: Uint8Array<ArrayBuffer>;
}

/** The answer to a call. */
export interface ActorAnswer {
  /** Deterministic CBOR: the result of a query, `{result, events}` for a transaction, or `{code, …}` for an error. */
  body: Uint8Array | ArrayBuffer;
  /** True for an error of the actor. */
  isError?: boolean;
}

/** Options of `feedActor`. Give `endpoint`, or your own `read` and `submit`. */
export interface FeedActorOptions extends AuthorizationOptions {
  stream: Stream;
  /** The address of the account that makes transactions. Queries need none, and with `authorization` the token names the account. */
  sender?: string;
  /** The base URL of Remuda's own routes, which `remuda-provider --feeds` and the development provider serve. */
  endpoint?: string | URL;
  /** Answers a query. `signal` aborts after 30 seconds. */
  read?: (call: ActorCall & { signal: AbortSignal }) => Promise<ActorAnswer>;
  /** Puts a call into a transaction of `sender`. It must resolve only once that is finalized. */
  submit?: (call: ActorCall & { sender: string }) => Promise<ActorAnswer>;
  /** The committee's master public key, 96 bytes. Without it, the node's answer is trusted. */
  committeeKey?: string | Uint8Array;
  /** The hash of the stream's own committee. Default: the chain's committee. */
  committeeOverrideHash?: string;
}

/** The events of a transaction, in order. Events that CIP-7 does not define are left out. */
export interface Submitted {
  events: ActorEvent[];
}

/** Who may subscribe. */
export type SubscriptionPolicy = "public" | "private-allowlist";

/** How a subscriber receives messages. */
export type SubscriptionMode = "push" | "pull" | "push-with-pull-fallback";

/** The terms of a paid stream. */
export interface PaidStreamConfig {
  /** The publisher's amount for one key epoch. */
  feePerKeyEpochCby: bigint;
  /** The address that receives it. */
  publisherTreasury: string;
  /** The protocol's fee on top, in basis points from 0 to 5,000. Default 0. */
  protocolFeeBps: bigint;
  /** The blocks of one key epoch. Default 600. */
  keyEpochBlocks: bigint;
  /** The fewest epochs that one purchase may charge. Default 1. */
  minPurchaseEpochs: bigint;
}

/** Options of `FeedActor.init`. */
export interface StreamInit {
  /** The Ed25519 public key that signs messages. */
  publisherKey: string | Uint8Array;
  /** Leave it out for a free stream. */
  paid?: Pick<PaidStreamConfig, "feePerKeyEpochCby" | "publisherTreasury"> & Partial<PaidStreamConfig>;
  /** How many messages the actor retains. Default 10,000. */
  ringBufferCapacity?: bigint | number;
  /** Default 10,000. */
  maxSubscribers?: bigint | number;
  /** Default `public`. */
  subscriptionPolicy?: SubscriptionPolicy;
}

/** The state of a stream, as its node reports it. */
export interface FeedHead {
  headSequence: bigint;
  floorSequence: bigint;
  owner: string;
  publisherKey: string;
  currentSigningKeyId: bigint;
  subscriptionPolicy: SubscriptionPolicy;
  /** Null for a free stream. */
  paidStreamConfig: PaidStreamConfig | null;
  chainId: bigint;
  blockHeight: bigint;
  /** The current key epoch. Null for a free stream. */
  keyEpoch: bigint | null;
}

/** Options of `FeedActor.subscribe`. */
export interface SubscribeOptions {
  /** Default `pull`. */
  mode?: SubscriptionMode;
  filter?: Filter;
  /** The last sequence to leave out. Default: the head. An update ignores it. */
  startCursor?: bigint;
  accountKeyId?: bigint;
}

/** A subscription routes messages. It gives no access to a paid stream's keys. */
export interface FeedSubscription {
  subscriber: string;
  mode: SubscriptionMode;
  /** The filter as JSON. */
  filter: string | null;
  createdAtSequence: bigint;
  startCursor: bigint;
  accountKeyId: bigint | null;
  status: "active" | "cancelled";
}

/** An X25519 public key that the committee can deliver to. */
export interface AccountKeyRegistration {
  account: string;
  accountKeyId: bigint;
  publicKey: string;
  status: "active" | "revoked";
  /** A block height. */
  registeredAt: bigint;
}

/** The committee of one committee epoch. */
export interface Committee extends CommitteeKeys {
  committeeEpoch: bigint;
  releaseKeyMaterialHash: string;
}

/** The registered content key of one epoch. */
export interface WrappedContentKey {
  keyEpoch: bigint;
  /** Starts at 1, and rises with each re-wrap. */
  generation: bigint;
  committeeEpoch: bigint;
  wrapBlockHeight: bigint;
  wrappedDek: WrappedDek;
}

/** The input of one wrapping. */
export interface WrapRequest {
  /** The secret to wrap, 32 bytes. */
  contentKey: Uint8Array;
  /** `content_key_identity_bytes`. Hash it to G1 under `domain`. */
  identity: Uint8Array;
  domain: string;
  /** `base_wrapped_dek_aad`. */
  baseAad: Uint8Array;
  /** Encrypt to its `mpk`. */
  committee: Committee;
  keyEpoch: bigint;
  generation: bigint;
}

/** Encrypts a content key to the committee. CIP-7 requires its audited library for this, so Remuda has none. */
export type WrapContentKey = (request: WrapRequest) => Promise<WrappedDek>;

/** Options of `FeedActor.registerContentKeys`. */
export interface ContentKeyOptions {
  /** The publisher's 32 secret bytes. Only keys derived from them reach `wrap`. */
  streamSecret: Uint8Array;
  wrap: WrapContentKey;
  /** How many epochs to register, at most 10,000. */
  epochs: bigint | number;
  /** Default: the current epoch. */
  fromKeyEpoch?: bigint;
  /** Also replaces keys that are registered for the current committee, for example after changing `streamSecret`. */
  rewrap?: boolean;
}

/** Options of `FeedActor.quote`. Without a length, the quote is for the smallest purchase that covers the current epoch. */
export interface QuoteOptions {
  /** The length of the access, counted from the current epoch. Epochs that are paid already count too. */
  epochs?: bigint | number;
  /** The last epoch of the access, instead of `epochs`. */
  targetKeyEpoch?: bigint;
  /** The account that gets the access. Default: `sender`. */
  beneficiary?: string;
}

/** The charge for a purchase. With no epoch to charge, `fromKeyEpoch` is above `toKeyEpoch`. */
export interface Price {
  beneficiaryAccount: string;
  /** The first epoch that is charged. */
  fromKeyEpoch: bigint;
  /** The last epoch that the purchase covers. */
  toKeyEpoch: bigint;
  epochsCharged: bigint;
  publisherAmountCby: bigint;
  protocolFeeCby: bigint;
  totalAmountCby: bigint;
}

/** A price before the purchase. */
export interface Quote extends Price {
  /** Charged epochs that are over. CIP-7 bills the gap after a lapsed access, and delivers no key for it. */
  pastEpochsCharged: bigint;
}

/** The result of a purchase. Keys arrive later. */
export interface KeyAccessReceipt extends Price {
  payerAccount: string;
  sealRequestsMinted: { epoch: bigint; sealRequestId: string; generation: bigint }[];
}

/** A request to the committee for the key of one epoch. */
export interface SealRequest {
  sealRequestId: string;
  generation: bigint;
  status: "pending" | "delivered" | "expired";
  /** The wrapped key of that generation, even if a later one has replaced it. Null if the node does not retain it. */
  wrappedKey: WrappedContentKey | null;
  /** The members' answers, sealed for the account key. */
  partials: { index: number; encapsulated: Uint8Array; ciphertext: Uint8Array }[];
}
