import type { Abortable } from "../../common/abort.js";
import { invalid, toBytes, toOptions, toU64 } from "../../common/arguments.js";
import { bytesToHex } from "../../common/hex.js";
import { allowProxy } from "../../common/proxy.js";
import type { MemberKey } from "../../keys/agreement.js";
import { filterText } from "../filter.js";
import type { ContentKey, KeyEntry, Published } from "../types.js";
import { unsent } from "../unsent.js";
import { FeedAccess } from "./access.js";
import type { Calls } from "./calls.js";
import { encode } from "./calls.js";
import { field, ifGiven, list, map, nullable, record, toAddress, toEnum, toFixed, u64 } from "./codec.js";
import { registerContentKeys } from "./content-keys.js";
import { actorError, hasCode } from "./error.js";
import { paid, price } from "./price.js";
import * as records from "./records.js";
import type {
  AccountKeyRegistration,
  Committee,
  ContentKeyOptions,
  FeedActorOptions,
  FeedHead,
  FeedSubscription,
  KeyAccessReceipt,
  Quote,
  QuoteOptions,
  SealRequest,
  StreamInit,
  Submitted,
  SubscribeOptions,
  SubscriptionPolicy,
  WrappedContentKey,
} from "./types.js";
import { derive } from "./wrapping.js";

const HISTORY_PAGE = 500n;
/** `MAX_ENTRIES` of the Rust crate's key schedule. */
const MAX_SCHEDULE = 16_384;

const nothing = record({});
const toKey = (key: string | Uint8Array, name: string): Uint8Array => toFixed(key, name, 32);
const toPolicy = (policy: string, name: string): string => toEnum(policy, name, records.POLICIES);

/**
 * The calls of one stream's actor and of the Stream Key Manager (CIP-7). Get one from `feedActor`.
 *
 * Every method can throw `client/invalid-argument`, `actor/no-stream`, `actor/bad-answer`, `actor/refused`, or the
 * reason of `signal`. Without an answer, a query throws `actor/unreachable` and a transaction `actor/submit-failed`.
 * The fields of an actor's error are in its `cause`.
 */
export class FeedActor {
  /** @internal */
  readonly overrideHash: Uint8Array | undefined;
  readonly #calls: Calls;
  readonly #committeeKey: Uint8Array | undefined;
  #isPaid: boolean | undefined;

  /** @internal Use `feedActor`. */
  constructor(calls: Calls, options: FeedActorOptions) {
    allowProxy(this);
    this.#calls = calls;
    this.overrideHash = ifGiven(options.committeeOverrideHash, "committeeOverrideHash", toKey);
    this.#committeeKey = ifGiven(options.committeeKey, "committeeKey", (key, name) => toFixed(key, name, 96));
  }

  /** Creates the stream, with `sender` as its owner. Throws `actor/already-initialized`. */
  async init(of: StreamInit, options?: Abortable): Promise<Submitted> {
    const terms = toOptions(of).paid;
    const args = {
      streamId: this.#calls.stream,
      initialPublisherKey: toKey(of.publisherKey, "publisherKey"),
      accessMode: terms ? "SUBSCRIBER_PAID" : "OPEN",
      paidStreamConfig: ifGiven(terms, "paid", (terms) => ({
        feePerKeyEpochCby: toU64(terms.feePerKeyEpochCby, "paid.feePerKeyEpochCby"),
        publisherTreasury: toAddress(terms.publisherTreasury, "paid.publisherTreasury"),
        protocolFeeBps: toU64(terms.protocolFeeBps ?? 0n, "paid.protocolFeeBps"),
        keyEpochBlocks: ifGiven(terms.keyEpochBlocks, "paid.keyEpochBlocks", toU64),
        minPurchaseEpochs: ifGiven(terms.minPurchaseEpochs, "paid.minPurchaseEpochs", toU64),
        contentCipher: "XCHACHA20_POLY1305",
      })),
      ringBufferCapacity: ifGiven(of.ringBufferCapacity, "ringBufferCapacity", toU64),
      maxSubscribers: ifGiven(of.maxSubscribers, "maxSubscribers", toU64),
      subscriptionPolicy: ifGiven(of.subscriptionPolicy, "subscriptionPolicy", toPolicy),
    };
    return this.#calls.submit("init", args, nothing, options);
  }

  /** Reads the stream's sequences, active key, terms and current key epoch (`get_head`). */
  head(options?: Abortable): Promise<FeedHead> {
    return this.#calls.read("get_head", {}, records.head, options);
  }

  /**
   * Submits a message of `feedPublisher`. A message that the actor has already is accepted again, without events.
   * Throws `actor/invalid-signature`, `actor/payload-too-large` or `actor/unauthorized`.
   */
  async publish(published: Published, options?: Abortable): Promise<Submitted> {
    const signed = toBytes(toOptions(published, "published").message, "published.message");
    const wasm = await this.#calls.wasm(options);
    const message: unknown = wasm.decodeCbor(signed);
    const sequence: unknown = message instanceof Map && message.get("sequence");
    if (typeof sequence !== "bigint" || sequence < 1n) throw invalid("published", "a result of `publish`", published);
    const dismiss = unsent.get(published);
    // The node would read the plaintext before it refuses it.
    if ((message as Map<string, unknown>).get("payload_format") === "PLAINTEXT") {
      this.#isPaid ??= (await this.head(options)).paidStreamConfig !== null;
      if (this.#isPaid) {
        await dismiss?.();
        const hint = dismiss ? "" : ". Call the publisher's `dismiss` for this one";
        throw actorError("actor/refused", `payload_format: a paid stream needs \`seal\`${hint}`, {
          code: "INVALID_ARGUMENT",
          argument: "payload_format",
        });
      }
    }
    unsent.delete(published);
    try {
      return await this.#calls.submit("publish", message as object, nothing, options);
    } catch (thrown) {
      if (!hasCode(thrown, "actor/invalid-signature")) throw thrown;
      const query = { cursor: sequence - 1n, limit: 1n };
      const [stored] = await this.#calls
        .read("get_since", query, field("messages", list(map)), options)
        .catch((error) => {
          throw hasCode(error, "actor/cursor-too-old") ? thrown : error;
        });
      if (!stored || bytesToHex(encode(wasm, stored)) !== bytesToHex(signed)) throw thrown;
      return { events: [] };
    }
  }

  /** Activates an Ed25519 key from the next message on. Then call the publisher's `rotate`. Throws `actor/unauthorized`. */
  async rotatePublisherKey(publicKey: string | Uint8Array, options?: Abortable): Promise<KeyEntry & Submitted> {
    const args = { newKey: toKey(publicKey, "publicKey") };
    return this.#calls.submit("rotate_publisher_key", args, records.effectiveKey, options);
  }

  /** Reads the key that signs a sequence. */
  async keyAtSequence(sequence: bigint, options?: Abortable): Promise<KeyEntry> {
    const args = { sequence: toU64(sequence, "sequence") };
    return this.#calls.read("get_key_at_sequence", args, records.effectiveKey, options);
  }

  /** Reads the whole key schedule. */
  async keyHistory(options?: Abortable): Promise<KeyEntry[]> {
    const schedule: KeyEntry[] = [];
    while (schedule.length <= MAX_SCHEDULE) {
      const args = { fromSigningKeyId: BigInt(schedule.length + 1), limit: HISTORY_PAGE };
      const decode = field("entries", list(records.keyEntry, Number(HISTORY_PAGE)));
      const entries = await this.#calls.read("get_key_history", args, decode, options);
      schedule.push(...entries);
      if (entries.length < HISTORY_PAGE) return schedule;
    }
    throw actorError("actor/bad-answer", `the key history has more than ${MAX_SCHEDULE} entries`);
  }

  /**
   * Creates or updates the sender's subscription. It charges nothing. Throws `actor/subscription-not-allowed`,
   * `actor/subscriber-cap-reached`, `actor/invalid-filter`, `actor/cursor-too-old` or `actor/invalid-account-key`.
   */
  async subscribe(of: SubscribeOptions = {}, options?: Abortable): Promise<FeedSubscription & Submitted> {
    const args = {
      mode: toEnum(toOptions(of).mode ?? "pull", "mode", records.MODES),
      filter: ifGiven(of.filter, "filter", filterText),
      startCursor: ifGiven(of.startCursor, "startCursor", toU64),
      accountKeyId: ifGiven(of.accountKeyId, "accountKeyId", toU64),
    };
    return this.#calls.submit("subscribe", args, records.subscription, options);
  }

  /** Cancels the sender's subscription, if it has one. */
  unsubscribe(options?: Abortable): Promise<Submitted> {
    return this.#calls.submit("unsubscribe", {}, nothing, options);
  }

  /** Reads the subscription of an account, by default the sender. Null if it never subscribed. */
  async subscription(account?: string, options?: Abortable): Promise<FeedSubscription | null> {
    const args = { subscriber: this.#calls.account(account) };
    return this.#calls.read("get_subscription", args, field("subscription", nullable(records.subscription)), options);
  }

  /** Sets who may subscribe. Throws `actor/unauthorized`. */
  async setSubscriptionPolicy(policy: SubscriptionPolicy, options?: Abortable): Promise<Submitted> {
    return this.#calls.submit("set_subscription_policy", { policy: toPolicy(policy, "policy") }, nothing, options);
  }

  /** Lets an account subscribe under `private-allowlist`. Throws `actor/unauthorized`. */
  async allowlistAdd(account: string, options?: Abortable): Promise<Submitted> {
    return this.#calls.submit("allowlist_add", { address: toAddress(account, "account") }, nothing, options);
  }

  /** Removes an account from the allow-list. Throws `actor/unauthorized`. */
  async allowlistRemove(account: string, options?: Abortable): Promise<Submitted> {
    return this.#calls.submit("allowlist_remove", { address: toAddress(account, "account") }, nothing, options);
  }

  /** Registers an X25519 public key for the sender. Throws `actor/account-key-limit-reached`. */
  async registerAccountKey(
    publicKey: string | Uint8Array,
    options?: Abortable,
  ): Promise<AccountKeyRegistration & Submitted> {
    const args = { account: this.#calls.sender, scheme: "X25519", publicKey: toKey(publicKey, "publicKey") };
    return this.#calls.submit("register_account_key", args, records.registration, options);
  }

  /** Revokes a key of the sender, for all streams. Throws `actor/key-revoked` or `actor/invalid-account-key`. */
  async revokeAccountKey(accountKeyId: bigint, options?: Abortable): Promise<Submitted> {
    const args = { account: this.#calls.sender, accountKeyId: toU64(accountKeyId, "accountKeyId") };
    return this.#calls.submit("revoke_account_key", args, nothing, options);
  }

  /** Reads the active and revoked keys of an account, by default the sender. */
  async accountKeys(account?: string, options?: Abortable): Promise<AccountKeyRegistration[]> {
    const args = { account: this.#calls.account(account) };
    return this.#calls.read("get_account_keys", args, field("keys", list(records.registration)), options);
  }

  /** Reads the CBY wei of an account, by default the sender. */
  async balance(account?: string, options?: Abortable): Promise<bigint> {
    const args = { account: this.#calls.account(account) };
    return this.#calls.read("get_balance", args, field("balance_cby", u64), options);
  }

  /** Reads the committee, by default the current one. Throws `actor/wrong-committee` if its key is not `committeeKey`. */
  async committee(committeeEpoch?: bigint, options?: Abortable): Promise<Committee> {
    const args = {
      committeeEpoch: ifGiven(committeeEpoch, "committeeEpoch", toU64),
      committeeOverrideHash: this.overrideHash,
    };
    const committee = await this.#calls.read("get_committee", args, records.committee, options);
    if (this.#committeeKey && bytesToHex(committee.mpk) !== bytesToHex(this.#committeeKey))
      throw actorError("actor/wrong-committee", `the node reports ${bytesToHex(committee.mpk)}`);
    return committee;
  }

  /**
   * Derives the content keys of a range of epochs, has `wrap` encrypt them, and registers them. It skips epochs that are
   * registered for the current committee, so call it regularly. Throws what `wrap` throws, `actor/unauthorized`,
   * `actor/not-subscriber-paid-stream`, `actor/committee-epoch-mismatch` or `actor/invalid-wrapped-dek-aad`.
   */
  registerContentKeys(of: ContentKeyOptions, options: Abortable = {}): Promise<Submitted> {
    return registerContentKeys(this, this.#calls, of, options);
  }

  /** Derives the key of the current epoch, for `seal` of a draft. Throws `actor/not-subscriber-paid-stream`. */
  async currentKey(streamSecret: Uint8Array, options?: Abortable): Promise<ContentKey> {
    const { chainId, keyEpoch } = paid(await this.head(options));
    const wasm = await this.#calls.wasm(options);
    return { keyEpoch, key: derive(wasm, { chainId, stream: this.#calls.stream, keyEpoch }, streamSecret) };
  }

  /** Reads the registered keys among 1 to 500 consecutive epochs. Throws `actor/limit-exceeded`. */
  async wrappedKeys(fromKeyEpoch: bigint, epochs: bigint | number, options?: Abortable): Promise<WrappedContentKey[]> {
    const args = {
      streamId: this.#calls.stream,
      fromKeyEpoch: toU64(fromKeyEpoch, "fromKeyEpoch"),
      limit: toU64(epochs, "epochs"),
    };
    return this.#calls.read("get_content_keys", args, field("keys", list(records.wrappedContentKey)), options);
  }

  /** Reads the last paid epoch of an account, by default the sender. Null if it never paid. */
  async activeUntil(account?: string, options?: Abortable): Promise<bigint | null> {
    const args = { streamId: this.#calls.stream, account: this.#calls.account(account) };
    return this.#calls.read("get_access", args, field("active_until_key_epoch", nullable(u64)), options);
  }

  /**
   * Computes the price of a purchase, without a transaction. Throws `actor/not-subscriber-paid-stream`,
   * `actor/invalid-target-key-epoch`, `actor/acquire-range-too-large` or `actor/min-purchase-not-met`.
   */
  async quote(of: QuoteOptions = {}, options?: Abortable): Promise<Quote> {
    const beneficiaryAccount = bytesToHex(this.#calls.account(toOptions(of).beneficiary, "beneficiary"));
    const head = paid(await this.head(options));
    return { beneficiaryAccount, ...price(head, await this.activeUntil(beneficiaryAccount, options), of) };
  }

  /**
   * Pays for the unpaid epochs up to `targetKeyEpoch`, and requests their keys. Repeating it charges nothing.
   * The sender pays, and `beneficiary` defaults to the sender. `FeedAccess.buy` also checks the price against a quote.
   *
   * Nothing is charged when it throws `actor/insufficient-cby-balance`, `actor/epochs-not-wrapped`,
   * `actor/committee-epoch-mismatch`, `actor/invalid-target-key-epoch`, `actor/acquire-range-too-large`,
   * `actor/min-purchase-not-met`, `actor/invalid-account-key`, `actor/key-revoked` or `actor/not-subscriber-paid-stream`.
   */
  async acquireEpochAccess(
    of: { targetKeyEpoch: bigint; accountKeyId: bigint; beneficiary?: string },
    options?: Abortable,
  ): Promise<KeyAccessReceipt & Submitted> {
    const args = {
      streamId: this.#calls.stream,
      beneficiaryAccount: this.#calls.account(toOptions(of).beneficiary, "beneficiary"),
      payerAccount: this.#calls.sender,
      targetKeyEpoch: toU64(of.targetKeyEpoch, "targetKeyEpoch"),
      accountKeyId: toU64(of.accountKeyId, "accountKeyId"),
    };
    return this.#calls.submit("acquire_epoch_access", args, records.receipt, options);
  }

  /** Reads the latest request for an epoch's key, with its sealed partials. Null if there is none. */
  async sealRequest(
    of: { keyEpoch: bigint; accountKeyId: bigint; account?: string },
    options?: Abortable,
  ): Promise<SealRequest | null> {
    const args = {
      streamId: this.#calls.stream,
      account: this.#calls.account(toOptions(of).account),
      accountKeyId: toU64(of.accountKeyId, "accountKeyId"),
      keyEpoch: toU64(of.keyEpoch, "keyEpoch"),
    };
    return this.#calls.read("get_seal_request", args, field("request", nullable(records.sealRequest)), options);
  }

  /** Returns the sender's access to this stream, with keys delivered to `key`. It makes no call. */
  access(key: MemberKey): FeedAccess {
    return new FeedAccess(this, this.#calls, key);
  }
}
