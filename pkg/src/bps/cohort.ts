import type { CohortStanding, PublisherOptions, PublisherStatus, SubscriberOptions, SubscriberStatus, Update } from "./types.js";
import type { Abortable } from "../common/abort.js";
import { invalid, toLimit, toOptions, toPayload, toU64 } from "../common/arguments.js";
import { tokenFunction } from "../common/authorization.js";
import type { ItemIterator } from "../runtime/items.js";
import { Source, commonOptions } from "../runtime/source.js";
import { userOfToken } from "../runtime/source-user.js";
import type { Profile } from "../common/profile.js";
import type { SourceEvents } from "../runtime/source.js";
import type { PruneOptions, Usage } from "../runtime/retention.js";
import { retention } from "../runtime/retention.js";
import type { Spawn, Supervisor } from "../runtime/supervisor.js";
import { spawnWorker } from "../feeds/spawn.js";
import type { PublisherMethods, SubscriberMethods } from "../feeds/bps-methods.js";
import type { CommonStatus, ItemsOptions } from "../runtime/source-types.js";

class CohortSource<Status extends CommonStatus> extends Source<Status, SourceEvents<Status>> {
  /** Where it durably stands. Throws `RemudaError`: `client/closed`, a `store/…` code. */
  standing(options: Abortable = {}): Promise<CohortStanding> {
    return (this.supervisor as Supervisor<SubscriberMethods>).call("standing", [], options.signal);
  }
}

/**
 * The updates of a cohort, received, verified and kept by a worker. Made by `openSubscriber`. It connects again by itself, except when
 * its broker broke a rule or refused it: then it stays `failed`.
 */
export class Subscriber extends CohortSource<SubscriberStatus> {
  readonly #worker = this.supervisor as Supervisor<SubscriberMethods>;

  /** @internal Use `openSubscriber`. */
  static async open(options: SubscriberOptions, spawn: Spawn = spawnWorker, folder?: Profile): Promise<Subscriber> {
    const { topic, owner, broker, bridgeRevision, identity, cursor } = toOptions(options);
    const common = commonOptions(options, "ws", folder);
    const signedIn = folder ? { ...options, user: common.user } : await userOfToken(common, options);
    const authorization = tokenFunction(signedIn);
    const opening = { kind: "Subscriber", ...common, user: signedIn.user, topic, owner, broker, bridgeRevision, identity, cursor, hasToken: Boolean(authorization) };
    return new Subscriber(spawn, opening, { ...(authorization && { authorization }) }).start(options);
  }

  /**
   * Verified updates in order, each stored with the cursor before it is handed out, gaps reported with the update behind them.
   *
   * Iterating ends when the subscriber is closed. It throws, from `next`: `RemudaError` with the code that stopped it, after the last
   * stored update; or the reason of `signal`.
   */
  updates(options: ItemsOptions = {}): ItemIterator<Update> {
    return this.iterate(options, (after, maxBytes) => this.read(after, maxBytes));
  }

  /** Stored updates after an item, about `maxBytes` of them. Throws `RemudaError`: `client/closed`, a `store/…` code. */
  async read(after: bigint | number, maxBytes: number, options: Abortable = {}): Promise<Update[]> {
    return this.#worker.call("read", [toU64(after, "after"), toLimit(maxBytes)], options.signal);
  }

  /**
   * Deletes the oldest stored items and resolves to their count. The position stays.
   * Throws `misuse/argument` without a limit, `client/closed`, a `store/…` code, or the reason of `signal`.
   */
  async prune(options: Omit<PruneOptions, "olderThanMs">): Promise<number> {
    return this.#worker.call("prune", [retention(options)], options?.signal);
  }

  /**
   * Deletes the stored items and the position, and closes the subscriber.
   * Throws `client/subscription-in-use` while another tab has it open. Also throws `client/closed`, a `store/…` code,
   * or the reason of `signal`.
   */
  async remove(options: Abortable = {}): Promise<void> {
    await this.#worker.call("remove", [], options.signal);
    await this.close();
  }

  /**
   * Counts the stored items and their bytes.
   * Throws `client/closed`, a `store/…` code, or the reason of `signal`.
   */
  usage(options: Abortable = {}): Promise<Usage> {
    return this.#worker.call("usage", [], options.signal);
  }
}

/**
 * The author's side of a cohort, run by a worker. Made by `openPublisher`. An index is durable as used before its frame is sent, so none
 * is sent twice, whatever ends the page; publish from one database only.
 */
export class Publisher extends CohortSource<PublisherStatus> {
  readonly #worker = this.supervisor as Supervisor<PublisherMethods>;
  #owner = "";

  /** @internal Use `openPublisher`. */
  static async open(options: PublisherOptions, spawn: Spawn = spawnWorker): Promise<Publisher> {
    const { topic, broker, bridgeRevision, key, nextIndex } = toOptions(options);
    // The value may be a secret, so only its type is shown.
    if (!(key instanceof Uint8Array) && typeof key?.signer !== "function") throw invalid("key", "a Uint8Array of 32 bytes, or `{ owner, signer }`", `this ${typeof key}`);
    const [named, methods] = key instanceof Uint8Array ? [{ secretKey: key }, {}] : [{ owner: key.owner }, { sign: key.signer }];
    const authorization = tokenFunction(options);
    // The next index belongs to the key, not to a user. Losing it at sign-out would sign one index twice.
    const opening = { kind: "Publisher", ...commonOptions(options, "ws"), user: null, userSession: undefined, topic, broker, bridgeRevision, nextIndex, ...named, hasToken: Boolean(authorization) };
    const publisher = await new Publisher(spawn, opening, { ...methods, ...(authorization && { authorization }) }).start(options);
    publisher.#owner = await publisher.#worker.call("owner", []).catch((thrown) => publisher.close().then(() => Promise.reject(thrown)));
    return publisher;
  }

  /** The address that it signs as. */
  get owner(): string {
    return this.#owner;
  }

  /**
   * Publishes an update of at most 4,096 bytes; resolves with its index once it is sent. Nothing tells whether it arrived. In a tab that
   * is a `follower` the owner publishes it.
   *
   * Throws `RemudaError`: a `publish/…` code when it is not taken, `close/requested` or `client/closed` when this ends before, a `store/…`
   * code when its index cannot be made durable, `close/signer` when the signer fails three times in a row.
   */
  async publish(payload: Uint8Array, options: Abortable = {}): Promise<bigint> {
    return this.#worker.call("publish", [toPayload(payload, "payload")], options.signal);
  }
}
