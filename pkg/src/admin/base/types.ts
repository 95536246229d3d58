/** Chain objects of CIP-39. Ids, keys and addresses are hexadecimal. Amounts are in wei. */

/** A whole number above 32 bits. Results are always `bigint`s. */
export type Whole = bigint | number;

/** `T` with `number` accepted for each `bigint` field. */
export type Loose<T> = { [Field in keyof T]: T[Field] extends bigint ? Whole : T[Field] };

/**
 * A right in a grant.
 *
 * - `APPEND`: append records.
 * - `CONSUME` and `REPLAY`: read records. A reader needs both.
 * - `ACKNOWLEDGE`: settle the deliveries of a consumer group.
 * - `GROUP_ADMIN`: create, update and delete groups.
 * - `REDRIVE`: deliver a dead letter again.
 * - `LANE_ADMIN`: create and close lanes.
 */
export type Verb = "APPEND" | "CONSUME" | "ACKNOWLEDGE" | "REPLAY" | "GROUP_ADMIN" | "REDRIVE" | "LANE_ADMIN";
/**
 * How a stream delivers records. It is fixed at creation.
 *
 * - `fast`: records are delivered before they are durable. A signed checkpoint then proves each batch.
 * - `standard`: each record is durable and has a signed receipt before delivery. Consumer groups need this class.
 */
export type StreamClass = "fast" | "standard";
/** The state of a provider's registration on the chain. */
export type ProviderStatus = "active" | "draining" | "deregistered";

/** `FinalizedViewV1` (§4). */
export interface FinalizedView {
  chainInstanceId: string;
  height: bigint;
  blockHash: string;
}

/** `StreamConfigV1` (§4.2). */
export interface StreamConfig {
  retentionMs: bigint;
  retainedBytesLimit: bigint;
  maxMessageBytes: number;
  maxAppendBytesPerSec: bigint;
  maxDeliveredBytesPerSec: bigint;
  maxLanes: number;
  idempotencyHorizonMs: bigint;
  defaultVisibilityMs: bigint;
  maxVisibilityMs: bigint;
  defaultMaxAttempts: number;
  fastBatchMaxMs: number;
  fastBatchMaxRecords: number;
}

/** `StreamRecordV1` (§4.1). */
export interface StreamRecord {
  chainInstanceId: string;
  streamId: string;
  purpose: "main" | "key";
  owner: string;
  ownerNonce: bigint;
  adminKey: string;
  rotationKey: string | null;
  deliveryClass: StreamClass;
  encrypted: boolean;
  linkedStreamId: string | null;
  provider: string;
  providerSigningKey: string;
  authorizationGeneration: bigint;
  encryptionGeneration: bigint;
  pricingGeneration: bigint;
  status: "active" | "suspended" | "closed" | "data-expired";
  config: StreamConfig;
  pricingBasis: { quoteDigest: string } | { scheduleVersion: bigint; scheduleDigest: string };
  ratePerBlock: bigint;
  escrowBalance: bigint;
  lastSettledBlock: bigint;
  suspendedAtBlock: bigint | null;
  suspensionGraceDeadlineBlock: bigint | null;
  createdAtBlock: bigint;
}

/** `BaseRateAdmissionV1` (§4.3). */
export interface BaseRateAdmission {
  acceptsNew: boolean;
  maxActiveStreams: bigint;
  maxTotalRetainedBytes: bigint;
  maxTotalAppendBytesPerSec: bigint;
  maxTotalDeliveredBytesPerSec: bigint;
}

/** `BaseRateReservationTotalsV1` (§4.3). */
export interface BaseRateReservationTotals {
  reservedStreams: bigint;
  retainedBytes: bigint;
  appendBytesPerSec: bigint;
  deliveredBytesPerSec: bigint;
}

/** `ProviderEndpointV1` (§4.3). */
export interface ProviderEndpoint {
  transport: "web-socket" | "long-poll";
  uri: string;
}

/** `ProviderRecordV1` (§4.3). */
export interface ProviderRecord {
  chainInstanceId: string;
  provider: string;
  signingKey: string;
  endpoints: ProviderEndpoint[];
  quoteKey: string;
  baseRateAdmission: BaseRateAdmission;
  baseRateReserved: BaseRateReservationTotals;
  liveAssignedStreams: bigint;
  status: ProviderStatus;
  metadataHash: string;
  registeredBlock: bigint;
}

/** `BaseRateClassV1` (§4.5). */
export interface BaseRateClass {
  retainedUnitBytes: bigint;
  retainedUnitRatePerBlock: bigint;
  throughputUnitBytesPerSec: bigint;
  throughputUnitRatePerBlock: bigint;
  deliveredUnitBytesPerSec: bigint;
  deliveredUnitRatePerBlock: bigint;
}

/** `StreamGrantV1` (§7). */
export interface StreamGrant {
  context: string;
  streamId: string;
  authorizationGeneration: bigint;
  grantNonce: string;
  holderSigningKey: string;
  holderHpkeKey: string | null;
  verbs: Verb[];
  laneScope: string[] | "all";
  /** A group id, or "all". */
  groupScope: string;
  notBeforeMs: bigint;
  expiresAtMs: bigint;
  maxMessageBytes: number;
  maxAppendBytesPerSec: bigint;
  maxInFlight: number;
  maxLaneCreatesPerMin: number;
}

/** A stream and its provider at one finalized block. */
export interface BrokerState {
  view: FinalizedView;
  effectiveRentHeight: bigint;
  stream: StreamRecord;
  provider: ProviderRecord;
}

/** The nine instructions of §5. Quotes and receipts are canonical bytes. */
export type Instruction =
  | {
      type: "RegisterProvider";
      signingKey: string;
      endpoints: ProviderEndpoint[];
      quoteKey: string;
      baseRateAdmission: Loose<BaseRateAdmission>;
      metadataHash: string;
    }
  | {
      type: "UpdateProvider";
      endpoints?: ProviderEndpoint[] | null;
      signingKey?: string | null;
      quoteKey?: string | null;
      baseRateAdmission?: Loose<BaseRateAdmission> | null;
      metadataHash?: string | null;
    }
  | {
      type: "SetProviderStatus";
      status: ProviderStatus;
    }
  | {
      type: "CreateStream";
      ownerNonce: Whole;
      initialEscrow: Whole;
      adminKey: string;
      rotationKey?: string | null;
      deliveryClass: StreamClass;
      encrypted: boolean;
      provider: string;
      config: Loose<StreamConfig>;
      priceQuote?: Uint8Array | null;
    }
  | {
      type: "UpdateStream";
      streamId: string;
      config?: Loose<StreamConfig> | null;
      adminKey?: string | null;
      /** A key, "clear", or the default "keep". */
      rotationKey?: string;
      priceQuote?: Uint8Array | null;
      bumpAuthorizationGeneration: boolean;
    }
  | {
      type: "TopUpStream";
      streamId: string;
      amount: Whole;
    }
  | {
      type: "ActivateKeyGeneration";
      receipt: Uint8Array;
      bumpAuthorizationGeneration: boolean;
    }
  | { type: "SettleStreamRent" | "CloseStream"; streamId: string };

/** The cost of a stream: its rent per block, and a one-time charge at creation. */
export interface Price {
  ratePerBlock: bigint;
  /** Burned when the stream is created. */
  creationCharge: bigint;
}

/** The stream that a price quote must be for (§4.4). */
export interface QuoteRequest {
  context: string;
  streamId: string;
  owner: string;
  deliveryClass: StreamClass;
  /** 1 at creation, and the record's plus 1 at an update. */
  pricingGeneration: Whole;
  config: Loose<StreamConfig>;
  /** The block at which the quote will be used. */
  height: Whole;
  provider: ProviderRecord;
}
