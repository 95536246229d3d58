import { abortable } from "../../common/abort.js";
import { invalid, toLimit, toU64 } from "../../common/arguments.js";
import type { PruneOptions } from "../../runtime/retention.js";
import { retention } from "../../runtime/retention.js";
import type { Supervisor } from "../../runtime/supervisor.js";
import { loadCalls } from "../messages/conversation/actions.js";
import { documentReceipt } from "./document-items.js";
import type { ErasureOrderItem } from "../erasure-types.js";
import { unpack } from "../item-page.js";
import { notePositions } from "../messages/message.js";
import { readPlaces } from "../messages/message-stretch.js";
import type { StreamMethods } from "../worker/methods.js";
import { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import { allowProxy } from "../../common/proxy.js";
import { ItemIterator } from "../../runtime/items.js";
import type { ReadPlan } from "../reader-types.js";
import { type Reading, steppedSource } from "./stepped-source.js";
import type { Pager } from "./pager.js";
import type { ClientPort } from "./port.js";
import type { Session } from "./session.js";
import { signDraft } from "../snapshots.js";
import type { ExpectedGeneration, Hydrated, SnapshotGeneration, SnapshotPart, SnapshotSigner } from "../snapshots.js";
import type { Boundary, Item, Recording, SubscriptionSpec } from "../types.js";

/** A page of more items means a catch-up, so the iterator reads ahead. */
const BACKLOG_ITEMS = 256;

/** What a subscription needs of its client. */
export interface SubscriptionOwner {
  spec: SubscriptionSpec;
  worker: Supervisor;
  session: Session;
  acceptGap(subscription: Subscription, key: string, signal?: AbortSignal): Promise<void>;
}

/** How much a recording holds at most, unless said otherwise. */
const RECORDING_BYTES = 64 * 1024 * 1024;

/**
 * A subscription: iterate it. Iterators are independent of each other; each one holds the subscription open while it lasts. Every method throws the
 * reason of its `signal` once that is aborted.
 */
export class Subscription implements AsyncIterable<Item> {
  readonly #source: Pager;
  readonly #owner: SubscriptionOwner;
  readonly #worker: Supervisor<StreamMethods>;
  readonly #after: bigint | number;
  readonly #signal: AbortSignal | undefined;

  /** @internal Use `Remuda.subscribe`. */
  constructor(
    source: Pager,
    owner: SubscriptionOwner,
    after: bigint | number,
    signal: AbortSignal | undefined,
  ) {
    allowProxy(this);
    this.#source = source;
    this.#owner = owner;
    this.#worker = owner.worker as Supervisor<StreamMethods>;
    this.#after = after;
    this.#signal = signal;
  }

  /** @internal */
  get spec(): SubscriptionSpec {
    return this.#source.spec;
  }

  [Symbol.asyncIterator](): ItemIterator {
    return this.iterate({});
  }

  /** @internal An iterator of a part of the items. */
  iterate(reading: Reading): ItemIterator {
    return new ItemIterator(steppedSource(this.#source, reading), this.#after, this.#signal, BACKLOG_ITEMS);
  }

  /** @internal As `loadEarlier`, before the start of such an iterator. */
  loadBeforeStart(count: number, plan: ReadPlan, signal: AbortSignal | undefined): Promise<Item[]> {
    return this.#held(signal, (key) => this.#source.loadEarlier(key, count, undefined, signal, plan));
  }

  /** What iterating gives, as a stream: it reads from the database as it is read. */
  readable(): ReadableStream<Item> {
    return this[Symbol.asyncIterator]().readable();
  }

  /**
   * Resolves to `count` records before the oldest item that this object has given, oldest first. Fewer mean that the retained history starts there,
   * or that the client is not connected and no more are stored. Stored items are used first. Others are fetched, verified and stored.
   * With `before`, an item number, it gives the records before that item instead.
   *
   * Throws `client/range-read` or `client/no-session` when the provider refuses or cannot be reached, `client/unexplained-gap` when it withholds records,
   * `client/no-range-reads` when the provider has none, a `verify/…` or `protocol/…` code for a false page, or a `store/…` code.
   */
  loadEarlier(count: number, { before, signal }: { before?: bigint; signal?: AbortSignal } = {}): Promise<Item[]> {
    return this.#held(signal, (key) => this.#source.loadEarlier(key, count, before, signal));
  }

  /**
   * The positions of the records that an order of this subscription has erased. Records that the device does not store are fetched,
   * and left out if they have expired. Throws the errors of `loadEarlier`.
   */
  erasedPositions(order: ErasureOrderItem, { signal }: { signal?: AbortSignal } = {}): Promise<string[]> {
    const { spec, session, worker } = this.#owner;
    const port = worker as ClientPort;
    const noneIfGone = (error: RemudaError): Item[] => {
      if (!hasCode(error, ["client/no-range-reads", "client/items-gone"])) throw error;
      return [];
    };
    return this.#held(signal, async (key) =>
      (await loadCalls()).findErased(order, {
        storedBefore: (number) => this.storedBefore(number),
        fetchAt: (place) => readPlaces({ port, session }, spec, [place, place], signal).catch(noneIfGone),
        loadBefore: (number, count) => this.#source.loadEarlier(key, count, number, signal).catch(noneIfGone),
      }),
    );
  }

  /**
   * @internal `caughtUp` for a list of items. It first gives `prepend` the records that the start of `from: { last }` lacks.
   * An iterator cannot give them, because `after` does not take their item numbers.
   */
  fillList(prepend: (earlier: Item[]) => void | Promise<void>, signal: AbortSignal): Promise<boolean> {
    return this.#held(signal, async (key) => {
      const fill = async (): Promise<void> => {
        const earlier = await this.#source.loadShortfall(key, signal);
        if (earlier.length > 0) await prepend(earlier);
      };
      // Stored records show without a connection.
      await fill();
      const isCaughtUp = await this.#source.caughtUp(key, signal);
      await fill();
      return isCaughtUp;
    });
  }

  /** @internal The stored items before a number, back to one record. It opens no subscription. */
  async storedBefore(number: bigint): Promise<Item[]> {
    const key = await this.key();
    const shift = await this.#source.numbers(key).shift();
    const { page } = await this.#worker.call("readBefore", [key, shift.lower(number), 1]);
    return this.#source.client.receive(page, shift);
  }

  /**
   * Resolves to true once the subscription has stored all that the provider had when it opened. It waits while offline.
   * Resolves to false if the provider has no range reads and so cannot tell. Throws the failure that ends the subscription, or `client/closed`.
   */
  caughtUp({ signal }: { signal?: AbortSignal } = {}): Promise<boolean> {
    return this.#held(signal, (key) => this.#source.caughtUp(key, signal));
  }

  /**
   * The key that identifies this subscription in `status` and in events. It is the same in every tab.
   * Throws `client/closed`, `client/invalid-argument`, `misuse/argument`, or the reason of `signal`.
   */
  key(options: { signal?: AbortSignal } = {}): Promise<string> {
    return this.#worker.call("key", [this.#owner.spec], options.signal);
  }

  /**
   * The durable position, from the database; null when nothing is stored. Throws `RemudaError`: `client/closed`,
   * `client/invalid-argument`, or a `store/…` code.
   */
  async boundary({ signal }: { signal?: AbortSignal } = {}): Promise<Boundary | null> {
    return this.#raised(await this.#worker.call("boundary", [await this.#key(signal)], signal));
  }

  /**
   * Verifies snapshots by every check of CIP-39 §15, and has the position begin behind them, in one transaction: a `snapshot` item names them, and
   * what follows is complete from there. Hydrate from `contents`, then iterate with `after: lastItem`. To begin a new database with snapshots, call
   * this before anything iterates: what was verified already is never taken back.
   *
   * Throws:
   * - An `admission/…`, `verify/…` or `decode/…` code if a snapshot is refused.
   * - `client/snapshot-rollback` if the position is already at or after the snapshots.
   * - `client/hydrating`, a `store/…` code, or the error of a failed chain read.
   * - `client/owner-unreachable`, `client/owner-lost` or `client/trap` if the tab or worker that holds the connection
   *   fails.
   * - `client/invalid-argument`, `client/closed`, or the reason of `signal`.
   *
   * A refusal changes nothing. A new database then does not start elsewhere by itself.
   * Its subscription has failed, and resumes at the next `subscribe` or `hydrate`.
   */
  async hydrate(generation: ExpectedGeneration, options: { signal?: AbortSignal } = {}): Promise<Hydrated> {
    const { from } = this.#source.spec;
    if (from) throw invalid("from", "absent for `hydrate`", from);
    const hydrated = await this.#worker.call("hydrate", [this.#owner.spec, generation], options.signal);
    await this.#owner.session.numbering?.of(await this.key(), this.spec).reset();
    return this.#raised(hydrated);
  }

  /**
   * Publishes snapshots of a replica that holds exactly the items through `lastItem`: their manifests are bound to the receipt there, and signed.
   * Keep the replica to what this subscription brings, so that nothing provisional is ever in a snapshot. Store `bytes` first, and promote the
   * generation only once all of it is stored.
   *
   * Throws:
   * - `client/snapshot-place` if no recent receipt ends with `lastItem`, because it is within a batch or too old.
   * - `client/snapshot-scope`.
   * - `client/owner-unreachable`, `client/owner-lost` or `client/trap` if the tab or worker that holds the connection
   *   fails.
   * - `client/invalid-argument`, `client/closed`, or the reason of `signal`.
   */
  async publishSnapshots(
    lastItem: bigint,
    parts: readonly SnapshotPart[],
    signer: SnapshotSigner,
    { signal }: { signal?: AbortSignal } = {},
  ): Promise<SnapshotGeneration> {
    const item = toU64(lastItem, "lastItem");
    const receipt = documentReceipt(this.#worker, item);
    const draft = receipt
      ? this.#worker.call("draftSnapshotsAt", [receipt, [...parts]], signal)
      : this.#held(signal, (key) => this.#worker.call("draftSnapshots", [key, this.#lowered(item), [...parts]], signal));
    return signDraft(await draft, parts, signer);
  }

  /**
   * Goes on from the signed floor that this subscription failed behind: a `gap` item says what is missing, and what follows is complete from there.
   * If a snapshot is available, call `hydrate` instead.
   *
   * Throws:
   * - `client/no-floor` if the subscription did not fail behind a floor.
   * - `client/owner-unreachable`, `client/owner-lost` or `client/trap` if the tab or worker that holds the connection
   *   fails.
   * - `client/invalid-argument`, `client/closed`, or the reason of `signal`.
   */
  acceptGap({ signal }: { signal?: AbortSignal } = {}): Promise<void> {
    return this.#held(signal, (key) => this.#owner.acceptGap(this, key, signal));
  }

  /**
   * Records what this subscription is sent from here on, until the function that it resolves to is called: that ends the recording and gives it.
   * The subscription starts again at its durable position, also one that has failed: a `failure` that is told from here on is of what is recorded. A
   * client makes one recording at a time: a second one takes the place of the first.
   *
   * Throws:
   * - `client/owner-unreachable`, `client/owner-lost` or `client/trap` if the tab or worker that holds the connection
   *   fails.
   * - `client/invalid-argument`, `client/closed`, or the reason of `signal`.
   *
   * The returned function throws `client/no-recording` if the connection moved to another tab during the recording.
   */
  async record({ maxBytes = RECORDING_BYTES, signal }: { maxBytes?: number; signal?: AbortSignal } = {}): Promise<() => Promise<Recording>> {
    // Unlike `acquire`, this wait for the worker ends with the signal.
    await this.#key(signal);
    const key = await this.#source.holding.acquire();
    try {
      await this.#worker.call("startRecording", [key, toLimit(maxBytes)], signal);
    } catch (thrown) {
      this.#source.holding.release(key);
      throw thrown;
    }
    let isHeld = true;
    return async () => {
      try {
        const recording = await this.#worker.call("stopRecording", []);
        if (!recording) throw RemudaError.client("client/no-recording");
        return recording;
      } finally {
        if (isHeld) this.#source.holding.release(key);
        isHeld = false;
      }
    };
  }

  /**
   * Reads about `maxBytes` of stored items after the item number `after`, ascending. The list is empty if there are
   * none.
   * Throws `client/closed`, `client/invalid-argument`, `misuse/argument`, a `store/…` code, or the reason of `signal`.
   */
  async read(after: bigint | number, maxBytes: number, { signal }: { signal?: AbortSignal } = {}): Promise<Item[]> {
    const [key, item, limit] = [await this.#key(signal), toU64(after, "after"), toLimit(maxBytes)];
    const { session } = this.#owner;
    const carried = session.numbering?.of(key, this.spec);
    const items = carried ? abortable({ signal }, () => carried.read(item, limit)) : this.#worker.call("read", [key, item, limit], signal).then(unpack);
    return notePositions(await items, session);
  }

  /**
   * Deletes the oldest stored items and resolves to their count. The position, unsent appends and the items of other subscriptions stay.
   * An iterator that had not reached the deleted items throws `client/items-pruned`.
   * Throws `client/closed`, `client/invalid-argument`, `misuse/argument`, a `store/…` code, or the reason of `signal`.
   */
  async prune(options: PruneOptions): Promise<number> {
    const [key, limits] = [await this.#key(options?.signal), retention(options)];
    const carried = this.#owner.session.numbering?.of(key, this.spec);
    const through = carried && options.through !== undefined ? toU64(options.through, "through") : undefined;
    const count = await this.#worker.call("prune", [key, through === undefined ? limits : { ...limits, through: this.#lowered(through) }], options?.signal);
    await carried?.pruned(count, through);
    return Number(count);
  }

  /**
   * Deletes this subscription's stored items and position.
   * Throws `client/subscription-in-use` while any tab iterates it. Also throws `client/closed`,
   * `client/invalid-argument`, `misuse/argument`, a `store/…` code, or the reason of `signal`.
   */
  async remove({ signal }: { signal?: AbortSignal } = {}): Promise<void> {
    const key = await this.#key(signal);
    await this.#worker.call("remove", [key], signal);
    await this.#owner.session.numbering?.of(key, this.spec).reset();
  }

  #raised<T extends { lastItem: bigint } | null>(value: T): T {
    return this.#owner.session.numbering?.raised(value) ?? value;
  }

  #lowered(item: bigint): bigint {
    return this.#owner.session.numbering?.lowered(item) ?? item;
  }

  #key(signal: AbortSignal | undefined): Promise<string> {
    return this.key(signal && { signal });
  }

  /** Holds the subscription open for one question. */
  #held<T>(signal: AbortSignal | undefined, ask: (key: string) => Promise<T>): Promise<T> {
    return abortable({ signal }, async () => {
      const key = await this.#source.holding.acquire();
      return abortable({ signal }, () => ask(key)).finally(() => this.#source.holding.release(key));
    });
  }
}
