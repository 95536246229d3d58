/** Decoders for the results of calls. */
import { MAX_MEMBERS } from "../partials.js";
import type { WrappedDek } from "../recovery-api.js";
import type { KeyEntry } from "../types.js";
import type { Decoder, Fields } from "./codec.js";
import { address, bytes, count, hex32, list, nullable, oneOf, ranged, record, sized, text, u64 } from "./codec.js";
import { actorError } from "./error.js";
import type {
  AccountKeyRegistration,
  Committee,
  FeedHead,
  FeedSubscription,
  KeyAccessReceipt,
  PaidStreamConfig,
  Price,
  SealRequest,
  WrappedContentKey,
} from "./types.js";

export const MODES = ["push", "pull", "push-with-pull-fallback"] as const;
export const POLICIES = ["public", "private-allowlist"] as const;

const paidStreamConfig = record<PaidStreamConfig>({
  feePerKeyEpochCby: ranged(1n),
  publisherTreasury: address,
  protocolFeeBps: ranged(0n, 5_000n),
  keyEpochBlocks: ranged(1n),
  minPurchaseEpochs: ranged(1n),
});

const headFields = record<Omit<FeedHead, "keyEpoch">>({
  headSequence: u64,
  floorSequence: u64,
  owner: address,
  publisherKey: hex32,
  currentSigningKeyId: u64,
  subscriptionPolicy: oneOf(...POLICIES),
  paidStreamConfig: nullable(paidStreamConfig),
  chainId: u64,
  blockHeight: u64,
});

export const head: Decoder<FeedHead> = (value, path) => {
  const fields = headFields(value, path);
  const paid = fields.paidStreamConfig;
  return { ...fields, keyEpoch: paid && fields.blockHeight / paid.keyEpochBlocks };
};

export const keyEntry = record<KeyEntry>({ signingKeyId: u64, pubkey: hex32, effectiveSequence: u64 });

/** CIP-7 names the key `publisher_key` here, and `pubkey` in the history. */
export const effectiveKey: Decoder<KeyEntry> = (value, path) => {
  const { publisherKey, ...entry } = record({ signingKeyId: u64, publisherKey: hex32, effectiveSequence: u64 })(
    value,
    path,
  );
  return { ...entry, pubkey: publisherKey };
};

export const subscription = record<FeedSubscription>({
  subscriber: address,
  mode: oneOf(...MODES),
  filter: nullable(text),
  createdAtSequence: u64,
  startCursor: u64,
  accountKeyId: nullable(u64),
  status: oneOf("active", "cancelled"),
});

export const registration = record<AccountKeyRegistration>({
  account: address,
  accountKeyId: u64,
  publicKey: hex32,
  status: oneOf("active", "revoked"),
  registeredAt: u64,
});

const committeeFields = record<Committee>({
  committeeEpoch: u64,
  threshold: count(1, MAX_MEMBERS),
  mpk: sized(96),
  vssCommitments: list(sized(96), MAX_MEMBERS),
  releaseKeyMaterialHash: hex32,
});

export const committee: Decoder<Committee> = (value, path) => {
  const fields = committeeFields(value, path);
  if (fields.threshold > fields.vssCommitments.length)
    throw actorError("actor/bad-answer", `\`${path}.threshold\` exceeds the number of members`);
  return fields;
};

export const wrappedDek = record<WrappedDek>({
  version: count(0, 255),
  ciphertext: bytes,
  nonce: bytes,
  ephemeralU: bytes,
  aad: bytes,
});

export const wrappedContentKey = record<WrappedContentKey>({
  keyEpoch: u64,
  generation: u64,
  committeeEpoch: u64,
  wrapBlockHeight: u64,
  wrappedDek,
});

export const PURCHASE: Fields<Price & { payerAccount: string }> = {
  beneficiaryAccount: address,
  payerAccount: address,
  fromKeyEpoch: u64,
  toKeyEpoch: u64,
  epochsCharged: u64,
  publisherAmountCby: u64,
  protocolFeeCby: u64,
  totalAmountCby: u64,
};

export const receipt = record<KeyAccessReceipt>({
  ...PURCHASE,
  sealRequestsMinted: list(record({ epoch: u64, sealRequestId: hex32, generation: u64 })),
});

export const sealRequest = record<SealRequest>({
  sealRequestId: hex32,
  generation: u64,
  status: oneOf("pending", "delivered", "expired"),
  wrappedKey: nullable(wrappedContentKey),
  partials: list(record({ index: count(0, MAX_MEMBERS), encapsulated: bytes, ciphertext: bytes }), MAX_MEMBERS),
});
