import type { Abortable } from "../../common/abort.js";
import { abortable } from "../../common/abort.js";
import { invalid, toOptions, toU64 } from "../../common/arguments.js";
import { onOnline } from "../../common/backoff.js";
import type { RemudaError } from "../../common/error.js";
import { bytesToHex } from "../../common/hex.js";
import { TypedEventTarget } from "../../common/typed-event-target.js";
import type { MemberKey } from "../../keys/agreement.js";
import type { Feed } from "../feed.js";
import type { FeedActor } from "./actor.js";
import type { Calls } from "./calls.js";
import { toFixed } from "./codec.js";
import { Delivery } from "./delivery.js";
import { actorError } from "./error.js";
import type { KeyAccessReceipt, Quote, Submitted } from "./types.js";
import type { KeySource } from "./unlocker.js";
import { Unlocker } from "./unlocker.js";

/** The events of a {@link FeedAccess}, by name. */
export interface AccessEvents {
  /** An unlocked feed got the key of an epoch. */
  key: CustomEvent<{ keyEpoch: bigint }>;
  /** An unlocked feed lacks a key. It skips the epoch after `actor/epoch-passed`, and otherwise keeps trying. */
  failure: CustomEvent<{ keyEpoch: bigint; error: RemudaError }>;
  /** A member's partial did not open or verify, and was skipped. `index` is the member's position, from 1. */
  "bad-partial": CustomEvent<{ keyEpoch: bigint; index: number }>;
}

/**
 * One account's access to a paid feed: purchases and key delivery. Get one from `FeedActor.access`.
 * Only `buy` pays. Methods can also throw the errors that every call of a `FeedActor` has.
 */
export class FeedAccess extends TypedEventTarget<AccessEvents> {
  readonly #actor: FeedActor;
  readonly #account: string;
  readonly #delivery: Delivery;
  /** Ends the pauses between attempts. */
  readonly #paused = new Set<() => void>();

  /** @internal Use `FeedActor.access`. */
  constructor(actor: FeedActor, calls: Calls, key: MemberKey) {
    super();
    const privateKey = toOptions(toOptions(key, "key").privateKey, "key.privateKey");
    const pair = { privateKey, publicKey: toFixed(key.publicKey, "key.publicKey", 32) };
    this.#actor = actor;
    this.#account = bytesToHex(calls.sender);
    this.#delivery = new Delivery(actor, calls, pair, (keyEpoch, index) =>
      this.#emit("bad-partial", { keyEpoch, index }),
    );
  }

  /**
   * Returns the id of the account key, for example for a sponsor. It registers the key if necessary.
   * Throws `actor/wrong-account-key`, `actor/key-revoked` or `actor/account-key-limit-reached`.
   */
  register(options: Abortable = {}): Promise<bigint> {
    return abortable(options, () => this.#delivery.register());
  }

  /**
   * Buys the epochs of a quote, and registers the account key if necessary. Buying a quote again charges nothing.
   *
   * After `actor/submit-failed`, buy the same quote again. Nothing is charged after `actor/price-changed`,
   * `actor/insufficient-cby-balance`, `actor/epochs-not-wrapped`, `actor/committee-epoch-mismatch`,
   * `actor/invalid-target-key-epoch`, `actor/min-purchase-not-met`, `actor/wrong-account-key` or `actor/key-revoked`.
   */
  async buy(quote: Quote, options: Abortable = {}): Promise<KeyAccessReceipt & Submitted> {
    const targetKeyEpoch = toU64(toOptions(quote, "quote").toKeyEpoch, "quote.toKeyEpoch");
    if (typeof quote.totalAmountCby !== "bigint") throw invalid("quote", "a result of `quote`", quote);
    if (quote.beneficiaryAccount !== this.#account)
      throw invalid(
        "quote.beneficiaryAccount",
        "the sender; a sponsor calls `acquireEpochAccess`",
        quote.beneficiaryAccount,
      );
    const accountKeyId = await this.register(options);
    const { totalAmountCby } = await this.#actor.quote({ targetKeyEpoch }, options);
    if (totalAmountCby > quote.totalAmountCby)
      throw actorError("actor/price-changed", `${totalAmountCby} instead of ${quote.totalAmountCby}`);
    const receipt = await this.#actor.acquireEpochAccess({ targetKeyEpoch, accountKeyId }, options);
    for (const resume of [...this.#paused]) resume();
    return receipt;
  }

  /**
   * Opens, verifies and combines the committee's partials, and unwraps the key of an epoch. It does not wait for partials.
   * For a paid epoch it replaces a request that is missing, expired or of an older generation. That transaction is free.
   *
   * Throws `actor/epoch-unpaid`, `actor/too-few-partials`, `actor/epoch-passed`, `actor/committee-epoch-mismatch`,
   * `actor/wrong-account-key`, `actor/key-revoked`, `actor/wrong-committee`, or a `watchtower/…` code for a bad wrapped key.
   */
  async contentKey(keyEpoch: bigint, options: Abortable = {}): Promise<Uint8Array> {
    return this.#delivery.contentKey(toU64(keyEpoch, "keyEpoch"), options);
  }

  /**
   * Gives a feed of this stream each key that it waits for, until the feed is closed or `signal` aborts. It buys nothing.
   * Its keys reach every open tab. Problems are reported as `failure` events.
   */
  unlock(feed: Feed, options: Abortable = {}): void {
    if (typeof feed?.skipEpoch !== "function") throw invalid("feed", "a result of `await openFeed`", feed);
    const source: KeySource = {
      contentKey: (keyEpoch, signal) => this.contentKey(keyEpoch, { signal }),
      report: (keyEpoch, error) =>
        error ? this.#emit("failure", { keyEpoch, error }) : this.#emit("key", { keyEpoch }),
      pause: (ms, signal) => this.#pause(ms, signal),
    };
    new Unlocker(feed, source).start(options.signal);
  }

  #emit<Name extends keyof AccessEvents>(type: Name, detail: AccessEvents[Name]["detail"]): void {
    this.dispatchEvent(new CustomEvent(type, { detail }));
  }

  #pause(ms: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const resume = (): void => {
        clearTimeout(timer);
        stopListening();
        this.#paused.delete(resume);
        signal.removeEventListener("abort", resume);
        resolve();
      };
      const timer = setTimeout(resume, signal.aborted ? 0 : ms);
      const stopListening = onOnline(resume);
      this.#paused.add(resume);
      signal.addEventListener("abort", resume);
    });
  }
}
