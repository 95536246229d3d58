/** The events of CIP-7. An event is a CBOR map of its fields, with its name under `event`. */
import type { Decoder } from "./codec.js";
import { address, field, hex32, nullable, oneOf, record, streamId, text, u64 } from "./codec.js";
import { MODES, PURCHASE } from "./records.js";

const SEAL_REQUEST = {
  streamId,
  beneficiaryAccount: address,
  sealRequestId: hex32,
  accountKeyId: u64,
  keyEpoch: u64,
  generation: u64,
};

const EVENTS = {
  StreamInitialized: record({
    streamId,
    owner: address,
    accessMode: oneOf("open", "subscriber-paid"),
    initialPublisherKey: hex32,
    initialSigningKeyId: u64,
  }),
  StreamMessagePublished: record({
    streamId,
    version: u64,
    sequence: u64,
    kind: text,
    contentType: text,
    payloadFormat: oneOf("plaintext", "ciphertext"),
    payloadHash: hex32,
    keyEpoch: nullable(u64),
    signingKeyId: u64,
    timestampUnixMs: u64,
  }),
  SubscriberUpdated: record({
    streamId,
    subscriber: address,
    mode: oneOf(...MODES),
    status: oneOf("active", "cancelled"),
  }),
  PublisherKeyRotated: record({
    streamId,
    oldKey: hex32,
    newKey: hex32,
    oldSigningKeyId: u64,
    newSigningKeyId: u64,
    effectiveSequence: u64,
  }),
  EpochAccessPurchased: record({ streamId, ...PURCHASE }),
  EpochAccessIdempotent: record({
    streamId,
    beneficiaryAccount: address,
    targetKeyEpoch: u64,
    activeUntilKeyEpoch: u64,
  }),
  AccountKeyRegistered: record({ account: address, accountKeyId: u64, scheme: text, blockHeight: u64 }),
  AccountKeyRevoked: record({ account: address, accountKeyId: u64, blockHeight: u64 }),
  WrappedContentKeyRegistered: record({
    streamId,
    keyEpoch: u64,
    generation: u64,
    committeeEpoch: u64,
    wrapBlockHeight: u64,
    committeeOverrideHash: nullable(hex32),
  }),
  SealRequestEmitted: record(SEAL_REQUEST),
  SealRequestExpired: record({ ...SEAL_REQUEST, expiredAtBlock: u64 }),
  IngestFailed: record({ streamId, timestampUnixMs: u64, reason: text }),
};

type EventName = keyof typeof EVENTS;

/** An event of CIP-7. `type` is its name there, and the other members are its fields in camel case. */
export type ActorEvent = { [Name in EventName]: { type: Name } & ReturnType<(typeof EVENTS)[Name]> }[EventName];

/** Null for an event that CIP-7 does not define. A transaction may also emit those of other actors. */
export const event: Decoder<ActorEvent | null> = (value, path) => {
  const type = field("event", text)(value, path);
  return Object.hasOwn(EVENTS, type) ? ({ type, ...EVENTS[type as EventName](value, path) } as ActorEvent) : null;
};
